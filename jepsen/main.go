// Command jepsen runs workloads on clusters of real processes under faults, and checks what their clients saw.
//
//	go run ./jepsen --workloads transactions,compaction --faults all --for 10m DIR
//
// DIR must not exist yet. It is left with the history, the faults, the nodes' logs and data, and the binary; with
// several workloads, in a directory for each. The exit code is 1 if a check fails, is inconclusive or had too little to
// check. README.md lists the workloads and the faults.
package main

import (
	"context"
	"io"

	"github.com/cpnode/cpnode/jepsen/brokers"
	"github.com/cpnode/cpnode/jepsen/compaction"
	"github.com/cpnode/cpnode/jepsen/general"
	"github.com/cpnode/cpnode/jepsen/groups"
	"github.com/cpnode/cpnode/jepsen/migration"
	"github.com/cpnode/cpnode/jepsen/progress"
	"github.com/cpnode/cpnode/jepsen/recovery"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/jepsen/schemas"
	"github.com/cpnode/cpnode/jepsen/shares"
	"github.com/cpnode/cpnode/jepsen/tables"
	"github.com/cpnode/cpnode/jepsen/transactions"
	"github.com/cpnode/cpnode/test/framework/command"
)

// workloads are all; the first is the default. The faults that can meet each of them are nemesis.Kinds.
var workloads = []runner.Workload{
	general.Workload,
	transactions.Workload,
	compaction.Workload,
	groups.Workload,
	shares.Workload,
	brokers.Leaders,
	brokers.Coordinator,
	brokers.Objects,
	brokers.Small,
	brokers.Scaling,
	brokers.ScalingQuick,
	recovery.Workload,
	recovery.Mirror,
	migration.Workload,
	schemas.Workload,
	tables.Workload,
	tables.Upserts,
	progress.Workload,
}

func main() { command.Main("jepsen", start) }

func start(ctx context.Context, args []string, out io.Writer) error {
	return runner.Run(ctx, workloads, args, out)
}

// Package bench is `cpnode bench`, which runs the benchmark.
package bench

import (
	"errors"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/bench/suite"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
)

// Command returns `cpnode bench`.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use: "bench [--quick]", Short: "Benchmark the control plane and the Kafka port",
		Long: `The plane suite runs nodes in this process, on real files and loopback sockets. It
measures commits, reads and maintenance against baselines from the same run: the disk,
Raft with a no-op state machine, and plain bbolt. It takes about 15 minutes and a few
GiB of disk, or 90 seconds with --quick. With --peer etcd and --peer-binary, the
suite instead compares three cpnode processes with three etcd processes.

The kafka suite runs three broker processes on a simulated bucket with S3's latency,
and measures produce and fetch latency, throughput and requests to the bucket.`,
		Example: "  cpnode bench --quick\n  cpnode bench --work commit,find --nodes 3 --duration 4s -o json\n" +
			"  cpnode bench --markdown report.md\n  cpnode bench --peer etcd --peer-binary ./etcdpeer\n" +
			"  cpnode bench --suite kafka --only tail --quick",
	}
	b := suite.Benchmark{Default: suite.Plane}
	b.AddFlags(c.Flags())
	format := output.AddFlag(c)
	cli.ShowOnlyFlags(c, "suite", "quick", "work", "only", "nodes", "duration", "peer", "markdown", "output")
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		if b.Self, err = os.Executable(); err != nil {
			return err
		}
		if err := b.Resolve(args); err != nil {
			return cli.Usagef("%v", err)
		}
		show := output.ProgressOn(c.ErrOrStderr())
		report, err := b.Run(c.Context(), func(step string) { show(strings.TrimSpace(step)) })
		switch {
		case report == nil:
			return err
		case *format == output.JSON:
			return errors.Join(err, output.Indented(c.OutOrStdout()).Encode(report))
		}
		return errors.Join(err, report.WriteTable(c.OutOrStdout()))
	}
	return c
}

package main

import (
	"github.com/cpnode/cpnode/jepsen/shares/verify"
	"github.com/cpnode/cpnode/test/framework/mutation"
)

var shareBugs = []mutation.Row{
	{"shares: answer before the write", "broker/internal/share/acknowledge.go",
		"		if a.write == nil {\n", "		if a.write == nil || gone != nil {\n", shares("held-write", verify.DeliveredAgain)},
	{"shares: holder epoch ignored", "ops/shares_put_partitions.go",
		"case p.HolderEpoch != row.HolderEpoch:", "case p.HolderEpoch < 0:", shares("reset", verify.FencedWrite)},
	{"shares: late write applied", "ops/shares_put_partitions.go",
		"p.Sequence != row.Sequence+1 || p.StartOffset < max(0, row.StartOffset) ||", "p.StartOffset < 0 ||",
		shares("late-writes", verify.RowWentBack)},
	{"shares: start passes an unfinished record", "broker/internal/share/window.go",
		"case last < 0 && r.state.isFinished():", "case last < 0 && r.state >= released:", shares("rejoin", verify.Unfinished)},
	{"shares: gap fills the window", "broker/internal/share/window.go",
		"if w.runs[i].state != skipped {", "if w.runs[i].state <= skipped {", shares("gap", verify.WindowFull)},
	{"shares: reset unnoticed", "broker/internal/share/check.go",
		"		h.verify(h.ctx, claims)\n", "", shares("reset", verify.ResetUnnoticed)},
	{"shares: zone kept", "broker/share_metadata.go",
		"			p.Leader = holder.ID\n", "", shares("rejoin", verify.Stalled)},
	{"simulated: a new holder forgets dead letters", "broker/internal/share/window.go",
		"		case r.Finished:\n", "		case r.Finished || r.DeadLetter != 0:\n",
		tool{simulator, []string{"--brokers", "--with", "share-groups", "--seed", "1", "--for", "10m", "--tries", "0"},
			// If all deliveries of a record were lost, its letter is the only way in which it arrives.
			"finished without its dead letter|a record was never delivered"}},
}

// shares finds a bug with one fault of that workload.
func shares(fault, says string) tool { return workload("shares", fault, says) }

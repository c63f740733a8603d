package main

import (
	"context"
	"fmt"
	"os"

	"github.com/cpnode/cpnode/test/framework/mutation"
	"github.com/cpnode/cpnode/test/framework/overlay"
)

// also makes a second change before a tool runs, for a bug that two checks keep out.
type also struct {
	change overlay.Change
	by     mutation.Catcher
}

func (a also) String() string { return fmt.Sprint(a.by) }

// Catch implements mutation.Catcher.
func (a also) Catch(ctx context.Context, dir, below string) (caught bool, said string, err error) {
	own, err := os.MkdirTemp(dir, "also-")
	if err != nil {
		return false, "", err
	}
	both, err := overlay.Write(own, below, a.change)
	if err != nil {
		return false, "", err
	}
	return a.by.Catch(ctx, dir, both)
}

// withoutWritersCheck lets a batch into a shared commit although the control plane will refuse it.
func withoutWritersCheck(by tool) mutation.Catcher {
	return also{
		overlay.Change{
			File: "broker/internal/write/request.go", Old: "validateForCommit(b) != nil", New: "validateForCommit(b) != nil && b == nil",
		}, by,
	}
}

// withoutReadersFilter lets a response list aborted transactions whose marker is below the fetch offset.
func withoutReadersFilter(by tool) mutation.Catcher {
	return also{overlay.Change{File: "broker/internal/read/isolation.go", Old: " || a.LastOffset < p.offset })", New: " })"}, by}
}

// withoutStableListing lets find-batches list rows beyond the last stable offset. Brokers end a response there by themselves.
func withoutStableListing(by tool) mutation.Catcher {
	return also{overlay.Change{File: "ops/batches_find.go", Old: "end = a.LastStableOffset", New: "end = l.HighWatermark"}, by}
}

// withoutFirstSequenceCheck lets a producer begin in a partition with any sequence, as Apache Kafka does.
func withoutFirstSequenceCheck(by tool) mutation.Catcher {
	return also{overlay.Change{File: "broker/internal/write/commit.go", Old: "registered && isFirst", New: "(registered || isFirst)"}, by}
}

// withoutWatchedFencing keeps a broker from seeing its own fencing in the watch, after which it would give up its groups.
func withoutWatchedFencing(by mutation.Catcher) also {
	const file = "broker/internal/cluster/registry.go"
	return also{overlay.Change{File: file, Old: "\tif wasFenced {", New: "\tif wasFenced && epoch < 0 {"}, by}
}

package api

import (
	"context"
	"iter"

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// LogChanges names the partitions for which find-batches may return something new.
type LogChanges struct {
	// Index is the Raft index of a state that includes the changes. To read them at another node, pass it to MinIndex.
	Index uint64
	// Logs may name a partition more than once. The slice is reused for the next event.
	Logs []ops.LogRef
	// Reset says that any partition may have changed.
	Reset bool
}

// LogSource is the way in which a control plane reports changed partitions to a broker. Exactly one field is set.
type LogSource struct {
	// Watch is [Embedded.WatchLogs]. A node has the state, and reports the changes of all partitions.
	Watch func(context.Context) iter.Seq[LogChanges]
	// Follow is Remote.followLogs. A stateless broker subscribes to the partitions that it needs.
	Follow func(notify func(LogChanges)) *LogSubscription
}

// LogSource returns WatchLogs as the source of changed partitions.
func (e *Embedded) LogSource() LogSource { return LogSource{Watch: e.WatchLogs} }

// Stateless returns false, because a node has the state.
func (*Embedded) Stateless() bool { return false }

// WatchLogs follows the partitions of this node's state until ctx ends: commits, merges, moved log starts, created
// and deleted topics. Each event comes after stale reads see its changes. The first event is a reset; so is one after
// the state was replaced, or when the consumer has fallen far behind. A slow consumer delays nobody.
func (e *Embedded) WatchLogs(ctx context.Context) iter.Seq[LogChanges] {
	return func(yield func(LogChanges) bool) {
		var changes raftnode.LogChanges
		var logs []ops.LogRef
		for {
			changes = e.logChanges(changes)
			logs = logs[:0]
			for _, k := range changes.Logs {
				logs = append(logs, ops.LogRef{TopicID: k.Topic, Partition: k.Partition})
			}
			if !yield(LogChanges{Index: changes.Index, Logs: logs, Reset: changes.Reset}) || wake.Wait(ctx, changes.More) != nil {
				return
			}
		}
	}
}

// logChanges returns the changes after the last ones, whose slice it reuses. The zero value begins with a reset.
func (e *Embedded) logChanges(last raftnode.LogChanges) raftnode.LogChanges {
	return e.node.LogChanges(last.Position, last.Logs[:0])
}

// noteReader tells the node that a client reads its logs, so that the leader sends it commits at once. A client that polls then sees
// records as early as one that waits in WatchLogs.
func (e *Embedded) noteReader(req ops.Request) {
	switch req.(type) {
	case *ops.FindBatchesRequest, *ops.ListOffsetsRequest:
		e.node.NoteReader()
	}
}

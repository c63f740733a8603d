package raftnode

import (
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/fsm"
)

// timedFSM is the state machine as raft sees it. It adds timing metrics, because package fsm must not read a clock. It
// also holds back raft's calls while a damaged state is being replaced.
type timedFSM struct {
	*fsm.FSM
	node *Node
}

// ApplyBatch implements raft.BatchingFSM.
func (t *timedFSM) ApplyBatch(entries []*raft.Log) []any {
	if err := t.node.repair.awaitState(); err != nil {
		// The node is stopping, and this batch is not applied. raft may deliver more batches before it has shut down,
		// and the state may have arrived by then. End rejects those, because applying them after a gap would make this
		// replica diverge.
		t.End(entries[0].Index, err)
		results := make([]any, len(entries))
		for i, entry := range entries {
			results[i] = fsm.Result{Index: entry.Index, Err: err}
		}
		return results
	}
	if hook := t.node.config.Surroundings.Apply; hook != nil {
		hook(entries[len(entries)-1].AppendedAt)
	}
	start := time.Now()
	results := t.FSM.ApplyBatch(entries)
	t.node.trace.Applied(entries[len(entries)-1].Index, start)
	t.node.metrics.applySeconds.Observe(time.Since(start).Seconds())
	t.node.metrics.batchEntries.Observe(float64(len(entries)))
	return results
}

// Snapshot implements raft.FSM. It fails while the state is being replaced, because raft would compact the log on the
// basis of an empty state.
func (t *timedFSM) Snapshot() (raft.FSMSnapshot, error) {
	if err := t.node.repair.checkStateAvailable(); err != nil {
		return nil, err
	}
	s, err := t.FSM.Snapshot()
	return timedSnapshot{s, t.node.metrics}, err
}

// Restore implements raft.FSM. A snapshot from the leader also completes a repair that is in progress.
func (t *timedFSM) Restore(r io.ReadCloser) error {
	t.node.repair.restoreMu.Lock()
	defer t.node.repair.restoreMu.Unlock()
	start := time.Now()
	err := t.FSM.Restore(r)
	t.node.metrics.restoreTime.Observe(time.Since(start).Seconds())
	if err != nil {
		return err
	}
	return t.node.repair.finishRepair()
}

// timedSnapshot adds metrics to a snapshot's Persist.
type timedSnapshot struct {
	raft.FSMSnapshot
	metrics *metrics
}

// Persist implements raft.FSMSnapshot.
func (s timedSnapshot) Persist(sink raft.SnapshotSink) error {
	start := time.Now()
	if err := s.FSMSnapshot.Persist(sink); err != nil {
		s.metrics.persistFails.Inc()
		return err
	}
	s.metrics.persistTime.Observe(time.Since(start).Seconds())
	s.metrics.persistedAt.Set(unixSeconds(time.Now()))
	return nil
}

func unixSeconds(t time.Time) float64 { return float64(t.UnixMilli()) / 1000 }

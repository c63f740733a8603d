package raftnode

import (
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/fsm"
)

// timedFSM measures the state machine, which itself knows no clock.
type timedFSM struct {
	*fsm.FSM
	node *Node
}

// ApplyBatch implements raft.BatchingFSM.
func (t *timedFSM) ApplyBatch(entries []*raft.Log) []any {
	if err := t.node.repair.awaitState(); err != nil {
		// raft may bring more before it has ended, and the state may be there by then.
		t.End(entries[0].Index, err)
		answers := make([]any, len(entries))
		for i, entry := range entries {
			answers[i] = fsm.Result{Index: entry.Index, Err: err}
		}
		return answers
	}
	if late := t.node.config.Surroundings.Apply; late != nil {
		late(entries[len(entries)-1].AppendedAt)
	}
	start := time.Now()
	answers := t.FSM.ApplyBatch(entries)
	t.node.trace.Applied(entries[len(entries)-1].Index, start)
	t.node.metrics.applySeconds.Observe(time.Since(start).Seconds())
	t.node.metrics.batchEntries.Observe(float64(len(entries)))
	return answers
}

// Snapshot implements raft.FSM.
func (t *timedFSM) Snapshot() (raft.FSMSnapshot, error) {
	if err := t.node.repair.stateHere(); err != nil {
		return nil, err
	}
	s, err := t.FSM.Snapshot()
	return timedSnapshot{s, t.node.metrics}, err
}

// Restore implements raft.FSM.
func (t *timedFSM) Restore(r io.ReadCloser) error {
	t.node.repair.restoring.Lock()
	defer t.node.repair.restoring.Unlock()
	start := time.Now()
	err := t.FSM.Restore(r)
	t.node.metrics.restoreTime.Observe(time.Since(start).Seconds())
	if err != nil {
		return err
	}
	return t.node.repair.stateArrived()
}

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

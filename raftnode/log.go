package raftnode

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/cpnode/cpnode/fsm"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/raftnode/raftlog"
	"github.com/cpnode/cpnode/store"
)

// Where a node keeps the entries of raft's log.
const (
	LogStoreBoltDB = raftlog.BoltDB
	LogStoreWAL    = raftlog.WAL
)

// Errors of a raft log that a node must not use.
var (
	// ErrLogDamaged: the log holds what was not written, and the node must be rebuilt.
	ErrLogDamaged = raftlog.ErrDamaged
	// ErrLogLost: the log does not belong to the directory's state, or is gone.
	ErrLogLost = raftlog.ErrLost
	// ErrLocked: another process has the directory open.
	ErrLocked = raftlog.ErrLocked
)

// LogDisk keeps raft's entries and promises in place of files: see Surroundings.
type LogDisk = raftlog.Disk

// LogReport is what CheckLog found in a raft log.
type LogReport = raftlog.Report

// CheckLog is raftlog.Check.
func CheckLog(path string) (LogReport, error) { return raftlog.Check(path) }

// CheckLogInChild is raftlog.CheckInChild.
func CheckLogInChild(ctx context.Context, child store.Child, path string) (LogReport, error) {
	return raftlog.CheckInChild(ctx, child, path)
}

// slowFraction of LeaderSlowDisk is the time from which on a write counts as slow:
// with the default of five seconds half a second, which is one heartbeat timeout.
// Two seconds without writes are what another leader costs; ten writes in a row at
// that speed cost more. A healthy disk that now and then takes 200 ms is far below.
const slowFraction = 10

// openLog opens raft's log, where the directory or Surroundings have it.
func (n *Node) openLog(dir string) (err error) {
	o := raftlog.Options{
		Kind: n.config.RaftLogStore, Snapshots: n.snapshots, Timed: n.metrics.logTimed,
		Appended: n.trace.Stored, SlowWrite: n.config.LeaderSlowDisk / slowFraction,
		Starved:      n.health.retryOnNoSpace("the raft log", &n.health.space.log),
		BeforeAppend: n.config.beforeAppend, BeforeTerm: n.config.beforeTerm,
	}
	if wait := n.config.Surroundings.LogWrite; wait != nil {
		o.BeforeAppend = wait
		o.BeforeTerm = func(uint64) { wait() }
	}
	if open := n.config.Surroundings.Log; open != nil {
		disk, err := open()
		if err != nil {
			return err
		}
		n.log, err = raftlog.On(disk, o)
		return err
	}
	if n.log, err = raftlog.Open(filepath.Join(dir, datadir.LogFile), o); err != nil {
		return err
	}
	if kind := n.log.Kind(); kind != n.config.RaftLogStore {
		n.logger.Warn("the data directory keeps the raft log store it was created with", "store", kind, "configured", n.config.RaftLogStore)
	}
	return nil
}

// checkLog refuses a log that lacks entries which the state holds, or needs: a
// node that has lost what it promised must not vote. This also finds what the log itself
// cannot tell from a crash, such as a bbolt file that was opened by its older meta page.
func (n *Node) checkLog() error {
	first, err := n.log.FirstIndex()
	if err != nil {
		return err
	}
	if m := n.missing.Load(); m != nil && first == 1 {
		m.position = fsm.Position{} // the log is whole
	}
	at, err := n.snapshots.Position()
	if err != nil {
		return err
	}
	last, err := n.log.LastIndex()
	if err != nil {
		return err
	}
	const advice = "empty the data directory and restart the node: it rejoins as a learner"
	applied := n.fsm.Applied()
	end := max(last, at.Index, at.Received)
	switch {
	case end < applied:
		return fmt.Errorf("%w: it ends at %d, the state at %d; %s", ErrLogLost, end, applied, advice)
	case first > at.Index+1:
		return fmt.Errorf("%w: it begins at %d, the snapshot ends at %d; %s", ErrLogLost, first, at.Index, advice)
	case last == 0 && at.Index > 0 && n.log.Term() == 0:
		return fmt.Errorf("%w: it has no stored term or vote, the snapshot ends at %d; %s", ErrLogLost, at.Index, advice)
	case last == 0 && at.Index == 0 && n.log.Term() == 0 && n.identity.Load().Joined:
		return fmt.Errorf("%w: it is empty; %s", ErrLogLost, advice)
	}
	term, err := n.log.LastTerm()
	if err != nil {
		return err
	}
	if kept := n.log.Term(); term > kept {
		return fmt.Errorf("%w: its last entry is of term %d, but the stored current term is %d; %s", ErrLogLost, term, kept, advice)
	}
	return n.log.ScanGaps(n.fsm.Applied())
}

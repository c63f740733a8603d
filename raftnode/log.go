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

// These are the values of Config.RaftLogStore.
const (
	LogStoreBoltDB = raftlog.BoltDB
	LogStoreWAL    = raftlog.WAL
)

// Open returns these errors for a raft log that the node must not use.
var (
	// ErrLeaderBehind means that the leader's log contradicts entries that this node has committed.
	ErrLeaderBehind = raftlog.ErrLeaderBehind
	// ErrLogDamaged means that the log is corrupt, and the node must be rebuilt.
	ErrLogDamaged = raftlog.ErrDamaged
	// ErrLogLost means that the log is missing, or does not match the directory's state.
	ErrLogLost = raftlog.ErrLost
	// ErrLocked means that another process has the directory open.
	ErrLocked = raftlog.ErrLocked
)

// LogDisk stores raft's entries, term and vote in place of files: see Surroundings.
type LogDisk = raftlog.Disk

// LogReport is the result of CheckLogInChild.
type LogReport = raftlog.Report

// CheckLogInChild verifies the raft log of a stopped node in a child process: see [raftlog.CheckInChild].
func CheckLogInChild(ctx context.Context, child store.Child, path string) (LogReport, error) {
	return raftlog.CheckInChild(ctx, child, path)
}

// slowFraction determines when an append counts as slow: from LeaderSlowDisk/slowFraction on. By default that is half
// a second, or one heartbeat timeout.
//
// A change of leader costs two seconds without writes, and ten appends in a row at that speed cost more. A
// healthy disk that occasionally takes 200 ms stays far below it.
const slowFraction = 10

// openLog opens the raft log in dir, or on Surroundings.Log if that is set.
func (n *Node) openLog(dir string) (err error) {
	o := raftlog.Options{
		Kind: n.config.RaftLogStore, Snapshots: n.snapshots, KeepFrom: n.catchUps.oldestNeeded, Timed: n.metrics.observeLogCall,
		Appended: n.trace.Stored, SlowWrite: n.config.LeaderSlowDisk / slowFraction,
		Starved:      n.health.retryOnNoSpace("the raft log", &n.health.space.logBlocked),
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

// checkLog returns ErrLogLost if the log does not fit the state and the snapshot. It also detects losses that the log
// alone cannot distinguish from a crash, such as a bbolt file that was opened with its older meta page. Finally it lets
// the log index its no-op and barrier entries.
func (n *Node) checkLog() error {
	first, err := n.log.FirstIndex()
	if err != nil {
		return err
	}
	if m := n.missingState.Load(); m != nil && first == 1 {
		m.position = fsm.Position{} // the log is complete, so raft needs no snapshot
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
	// Raft's safety requires that a node never forgets an entry that it acknowledged or a vote that it gave. A node that
	// has forgotten either could vote twice in a term, or elect a leader that lacks committed entries. Each check below
	// is evidence of such a loss, so the node must rejoin as a new member.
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
		return fmt.Errorf("%w: its last entry has term %d, but the stored current term is %d; %s", ErrLogLost, term, kept, advice)
	}
	return n.log.ScanGaps(n.fsm.Applied())
}

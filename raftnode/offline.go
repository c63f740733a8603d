package raftnode

import (
	"context"
	"io"

	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/store"
)

// These errors describe a data directory that this node must not use.
var (
	// ErrNotDataDir means that the directory contains something other than a node's data.
	ErrNotDataDir = datadir.ErrNotDataDir
	// ErrOtherNode means that the directory belongs to a node with another ID.
	ErrOtherNode = datadir.ErrOtherNode
	// ErrOtherCluster means that the state file belongs to another cluster than the directory.
	ErrOtherCluster = datadir.ErrOtherCluster
)

// These are the result types of the functions below, which work on the directory of a stopped node.
type (
	// DirReport is the result of CheckDir.
	DirReport = datadir.Report
	// RecoverReport is the result of RecoverDir.
	RecoverReport = datadir.RecoverReport
	// RecoverMember is one member in a RecoverReport.
	RecoverMember = datadir.RecoverMember
	// RestoreReport is the result of RestoreDir.
	RestoreReport = datadir.RestoreReport
	// LogDump is the header of a dumped log.
	LogDump = datadir.LogDump
	// LogEntry is one entry of a dumped log.
	LogEntry = datadir.LogEntry
	// LogServer is one member in a dumped configuration entry.
	LogServer = datadir.LogServer
	// StateDump is the header of a dumped state.
	StateDump = datadir.StateDump
)

// CheckDir verifies the state and the log of a stopped node: see [datadir.Check].
func CheckDir(ctx context.Context, child store.Child, dir string) (DirReport, error) {
	return datadir.Check(ctx, child, dir)
}

// CompactDir rewrites the files of a stopped node without their free pages: see [datadir.Compact].
func CompactDir(ctx context.Context, child store.Child, dir string) (before, after int64, err error) {
	return datadir.Compact(ctx, child, dir)
}

// CopyState copies the state file of a stopped node to path: see [datadir.CopyState].
func CopyState(dir, path string) error { return datadir.CopyState(dir, path) }

// RecoverDir makes a stopped node the only voter of a new cluster, after a quorum is lost: see [datadir.Recover].
func RecoverDir(ctx context.Context, child store.Child, dir string, peers []Peer, dryRun bool) (RecoverReport, error) {
	return datadir.Recover(ctx, child, dir, peers, dryRun, datadir.GapOptions{})
}

// RestoreDir creates the data directory of a single-node cluster from a backup: see [datadir.Restore].
func RestoreDir(from io.Reader, dir string, self Peer) (RestoreReport, error) {
	return datadir.Restore(from, dir, self, datadir.GapOptions{})
}

// DumpLog passes each log entry of a stopped node to a callback: see [datadir.DumpLog].
func DumpLog(ctx context.Context, child store.Child, dir string, head func(LogDump) error, entry func(LogEntry) error) error {
	return datadir.DumpLog(ctx, child, dir, head, entry)
}

// DumpState passes each row of a stopped node's state to a callback: see [datadir.DumpState].
func DumpState(ctx context.Context, child store.Child, dir string, head func(StateDump) error, row func(store.Row) error) error {
	return datadir.DumpState(ctx, child, dir, head, row)
}

// DataDir returns the path of the node's data directory.
func (n *Node) DataDir() string { return n.config.DataDir }

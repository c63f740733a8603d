// Package raftlog stores raft's log entries and its stable state, which is the current term and the last vote. Both have
// checksums, so corruption is detected when they are read.
//
// A [Store] implements raft.LogStore and raft.StableStore. The stable state is in a bbolt file, raft.db. The entries are
// either there too or in segment files (package wal), depending on how the log was created. raft panics if it cannot
// read its log, so the store stops the node first: see [Store.HaltWith].
//
// [CheckInChild], [Read] and [Compact] work on the log of a stopped node.
package raftlog

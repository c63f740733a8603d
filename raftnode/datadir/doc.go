// Package datadir manages a node's data directory, and implements the maintenance commands for a stopped node.
//
// [Identity] is the content of node.json, which says which node and cluster the directory belongs to. [LockDir] locks
// the directory for one process. [Snapshots] is raft's snapshot store, based on the sync records of the state.
//
// [Check], [Compact], [DumpLog], [DumpState], [CopyState], [Recover] and [Restore] work without a running node.
package datadir

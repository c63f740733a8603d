// Package raftnode runs one node of a cluster: a hashicorp/raft instance, its log, the replicated state, and the
// connections to the other nodes.
//
// [Open] starts a [Node] on a data directory. [Node.Propose] replicates a write through the log. [Node.View] reads the
// state, either linearizably or as this node currently has it. [Node.Forward] sends a request to the leader.
//
// A node without peers is a cluster of its own. Nodes with peers form a cluster the first time that all of them are up,
// in whatever order they start. DESIGN.md describes how, and lists the locks, the goroutines and the kinds of
// connections on the raft port.
//
// A node stops when it finds a log entry or a page of the state that it cannot interpret. [Node.Err] then returns the
// cause, [Node.Stopped] is closed, and requests fail with NODE_CORRUPT. A node never continues with a state that may
// differ from that of the other nodes.
//
// # Terms
//
//	state          the replicated metadata, in package store
//	acknowledged   of an entry: executed by the state machine, and its result returned; package fsm calls it "answered"
//	held           of an acknowledged entry: in a store transaction that is still open; only with StateSyncAlways
//	frequent       of a write: on the data path, such as commit-file: see ops.Frequent
//	poll           the leader's periodic request for a member's report of its position and health
//	unfit          of a node: it reports a problem of its own that makes it a poor leader
//	commit notice  a message that tells a follower the commit index without waiting for the next entries
//	reader         a client that reads, or waits for, the partition logs in one node's state
//	walk           the update of all partitions of a broker over several entries, after it was fenced or unfenced
//	archive        the Raft log and the state as kept in the object store, from which the cluster can be restored
//	floor          the oldest log index to which the archive can restore
//	lineage        the row that records whether the state was restored, and who owns the archive: see store.Lineage
//	doubt          the record that a restore or recovery rolled the state back: see store.TierDoubt
package raftnode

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
package raftnode

// Package raftmetrics exports the internal metrics of hashicorp/raft to Prometheus.
//
// raft sends its measurements to one process-wide go-metrics sink, without identifying the raft instance. These metrics
// therefore belong to a process and not to a node. A program that runs one node calls [Register], as cpnode serve does.
// Nodes that share a process also share these metrics, whereas those of package raftnode are per node. A program that
// has its own go-metrics sink should not call Register, and then receives raft's measurements there.
//
// Names, labels and units are fixed by the table in table.go, so no value from run time becomes part of a name. Times
// are in seconds. A series is never removed. The label peer is a member's name.
package raftmetrics

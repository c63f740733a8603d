// Package server runs a complete cpnode node in the calling process: the Raft node, the control plane, the
// background workers, the HTTP API and the Kafka listeners. It is what `cpnode serve` runs.
//
//	config := server.DefaultConfig()
//	config.Node.NodeID, config.Node.DataDir = "a", "/var/lib/cpnode"
//	node, err := server.Start(ctx, config)
//	if err != nil {
//		return err
//	}
//	defer node.Close()
//	if err := node.WaitReady(ctx); err != nil {
//		return err
//	}
//	plane := node.Plane()
//
// [StartBroker] runs a Kafka broker without a node, as `cpnode broker` does.
//
// Parts are left out through [Config]: a listener with an empty address is not opened, and DisabledWorkers names the
// workers that do not run.
//
// A process may run several servers, so this package leaves alone what belongs to the process: signals, profiling,
// and the metrics of the Go runtime and of hashicorp/raft (see raftnode/raftmetrics).
package server

// Package sim runs a cluster in one process, on simulated time: the control plane alone, or nodes and brokers with Kafka clients.
// Their network, disks and bucket fail as a seed says. See DESIGN.md.
package sim

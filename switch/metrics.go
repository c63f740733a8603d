package switchover

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/ops"
)

// states lists the values of the "state" label of cpnode_switch_gate_partitions.
var states = []ops.PartitionState{
	ops.StateClassic, ops.StateSwitchPending, ops.StatePrefixWaitingForUpload, ops.StatePrefixInRemoteStorage, ops.StateBornDiskless,
}

// registerMetrics registers the gate's gauges. They are computed at collection time and take no log lock, so a scrape never
// waits for a disk. None has a label for each partition.
func (g *Gate) registerMetrics(registerer prometheus.Registerer) {
	if registerer == nil {
		return
	}
	gauge := func(name, help string, labels prometheus.Labels, read func() float64) {
		registerer.MustRegister(prometheus.NewGaugeFunc(
			prometheus.GaugeOpts{Name: "cpnode_switch_" + name, Help: help, ConstLabels: labels}, read))
	}
	gauge("deletions_queued", "Partitions whose local classic prefix is awaiting deletion on this broker.", nil,
		func() float64 { return float64(g.deletions.len()) })
	gauge("local_prefix_bytes", "Bytes of local segments that begin below a committed seal.", nil,
		func() float64 { return g.sumOverPartitions(func(p *partition) int64 { return p.prefixBytes.Load() }) })
	for _, state := range states {
		gauge("gate_partitions", "Partitions on this broker, by the location of their classic prefix.",
			prometheus.Labels{"state": string(state)},
			func() float64 {
				return g.sumOverPartitions(func(p *partition) int64 { return p.countIfInState(state) })
			})
	}
}

// sumOverPartitions returns the sum of a value over all partitions.
func (g *Gate) sumOverPartitions(of func(*partition) int64) float64 {
	n := int64(0)
	for _, p := range g.allPartitions() {
		n += of(p)
	}
	return float64(n)
}

// countIfInState returns 1 if the partition is in the given state, and 0 otherwise.
func (p *partition) countIfInState(state ops.PartitionState) int64 {
	if s := p.state.Load(); s != nil && *s == state {
		return 1
	}
	return 0
}

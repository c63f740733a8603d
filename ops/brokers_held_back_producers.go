package ops

import (
	"cmp"
	"slices"
)

// HeldBackProducer is a producer whose records a broker sends through the Raft log. Its limit on requests in flight, combined
// with the latency of the object store, would otherwise cap its throughput.
type HeldBackProducer struct {
	ClientID       string `json:"client_id" maxlen:"256"`
	Topic          string `json:"topic" maxlen:"256"`
	BytesPerSecond int64  `json:"bytes_per_second" min:"0" doc:"Over the last 10 s. Each byte is sent to every node."`
}

const (
	// MaxHeldBack is how many such producers a broker reports.
	MaxHeldBack = 10
	// MaxHeldBackName is the length at which their client ids and topic names are truncated.
	MaxHeldBackName = 256
	// BucketAdvice lists the client settings with which such a producer uses the object store instead.
	BucketAdvice = "batch.size=1048576, linger.ms=100 and a buffer.memory of 2 MiB for each partition"
)

// BusiestHeldBack sums the rates for each pair of client id and topic, and returns the MaxHeldBack highest in descending order.
func BusiestHeldBack(all []HeldBackProducer) (busiest []HeldBackProducer) {
	rates := map[HeldBackProducer]int64{}
	for _, p := range all {
		rates[HeldBackProducer{ClientID: p.ClientID, Topic: p.Topic}] += p.BytesPerSecond
	}
	for p, rate := range rates {
		busiest = append(busiest, HeldBackProducer{p.ClientID, p.Topic, rate})
	}
	slices.SortFunc(busiest, func(a, b HeldBackProducer) int {
		return cmp.Or(cmp.Compare(b.BytesPerSecond, a.BytesPerSecond), cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.Topic, b.Topic))
	})
	return busiest[:min(len(busiest), MaxHeldBack)]
}

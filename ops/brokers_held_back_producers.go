package ops

import (
	"cmp"
	"slices"
)

// HeldBackProducer is a producer whose records go through the log, because its requests in flight would hold it back on
// the object store.
type HeldBackProducer struct {
	ClientID       string `json:"client_id" maxlen:"256"`
	Topic          string `json:"topic" maxlen:"256"`
	BytesPerSecond int64  `json:"bytes_per_second" min:"0" doc:"Over the last 10 s. Each byte is sent to every node."`
}

const (
	// MaxHeldBack is how many such producers a broker reports.
	MaxHeldBack = 10
	// MaxHeldBackName is where their client ids and topics are cut.
	MaxHeldBackName = 256
	// BucketAdvice is the client settings that move one to the object store.
	BucketAdvice = "batch.size=1048576, linger.ms=100 and a buffer.memory of 2 MiB for each partition"
)

// BusiestHeldBack adds up the rates of each client and topic, and returns the MaxHeldBack highest.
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

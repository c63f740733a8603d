package cost

import (
	"cmp"
	"slices"

	"github.com/cpnode/cpnode/store"
)

// Each record batch is described in a commit, in the response to that commit, and in the Raft log entry that the leader replicates. So
// the cross-zone metadata grows with the number of batches, and not with their size.

// manyBatches is the rate from which a topic is listed for its batches. Its metadata then costs about $2 a month.
const manyBatches = 1000

// batchesRemedy is the advice for such a topic. A much lower value gains nothing for a producer with five requests in flight, because its
// records already accumulate during an upload.
const batchesRemedy = "Set `linger.ms=500` on the topic's producers if they can accept that delay, so that each batch holds more records."

// TopicBatches describes a topic with many record batches, and what their cross-zone metadata costs.
type TopicBatches struct {
	TopicName        string `json:"topic_name"`
	BatchesPerSecond int64  `json:"batches_per_second"`
	BatchBytes       int64  `json:"batch_bytes" doc:"The mean size of a batch."`
	Cents            int64  `json:"cents"`
	Remedy           string `json:"remedy"`
}

// metadataRate returns the bytes per second of metadata on a process's connections to the nodes of other zones.
func metadataRate(nodes []process, p process) float64 {
	if p.usage.Metadata == nil {
		return 0
	}
	var crossZone int64
	for id, bytes := range p.usage.Metadata.ByNode {
		node := slices.IndexFunc(nodes, func(n process) bool { return n.name == id })
		if node < 0 || p.isInOtherZone(nodes[node]) {
			crossZone += bytes
		}
	}
	return perSecond(crossZone, p.usage.Long.Ms)
}

// metadataOf returns a topic's share of the cross-zone metadata, in proportion to its batches.
func (r *rates) metadataOf(topic flow) float64 {
	return r.metadata * ratio(topic.batches, r.total.batches)
}

// topicsWithMostBatches returns up to limit topics with many batches, those with the most first. flows has the traffic of each topic.
func (c *Cluster) topicsWithMostBatches(r *rates, flows map[store.TopicID]flow, prices Prices, limit int) []TopicBatches {
	all := []TopicBatches{}
	for _, t := range c.Overview.Topics {
		own := flows[t.TopicID]
		if own.batches < manyBatches || r.metadata == 0 { // within one zone, batches cost nothing
			continue
		}
		all = append(all, TopicBatches{
			TopicName:        t.TopicName,
			BatchesPerSecond: roundToTwoDigits(own.batches),
			BatchBytes:       roundToTwoDigits(own.written / own.batches),
			Cents:            cents(prices.OfZones(r.metadataOf(own))),
			Remedy:           batchesRemedy,
		})
	}
	slices.SortStableFunc(all, func(a, b TopicBatches) int { return cmp.Compare(b.BatchesPerSecond, a.BatchesPerSecond) })
	return all[:min(len(all), limit)]
}

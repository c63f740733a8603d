package plane

import (
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/cpnode/cpnode/ops"
)

// stored is a cluster that holds many batches in one topic.
type stored struct {
	*cluster
	topic   topic
	batches int
	ends    []int64 // high watermark of each partition when it was loaded
}

// storedPerFile is the typical number of batches per file.
const storedPerFile = 10

// newStored loads batches over partitions.
func (r *runner) newStored(nodes, batches, partitions int) *stored {
	c := r.newCluster(nodes, r.options.stateSync())
	t := c.createTopic(partitions)
	c.load(t, batches, storedPerFile)
	return &stored{c, t, batches, c.endsOf(t)}
}

// endsOf are the high watermarks of a topic's partitions.
func (c *cluster) endsOf(t topic) (ends []int64) {
	q := &ops.GetLogInfoRequest{}
	for p := range t.partitions {
		q.Requests = append(q.Requests, ops.LogRef{TopicID: t.id, Partition: int32(p)})
	}
	for _, l := range ask[ops.GetLogInfoResponse](c, q).Responses {
		ends = append(ends, l.HighWatermark)
	}
	return ends
}

// many returns a state of Scale.Batches in up to 1,000 partitions. It is loaded on first use and shared between
// workloads.
func (r *runner) many(nodes int) *stored {
	if r.stored[nodes] == nil {
		batches := r.options.Scale.Batches
		r.step("load %d batches on %s", batches, nodesText(nodes))
		r.stored[nodes] = r.newStored(nodes, batches, storedPartitions(batches, 1000))
	}
	return r.stored[nodes]
}

// storedPartitions is most, or fewer if a partition would have too few batches for random reads of ten.
func storedPartitions(batches, most int) int { return max(10, min(most, batches/50)) }

// fetch is a find-batches request of rows batches in each of a number of distinct
// random partitions, from random batches on.
func (s *stored) fetch(partitions, rows int) *ops.FindBatchesRequest {
	q := &ops.FindBatchesRequest{FetchMaxBytes: math.MaxInt32, MaxBatchesPerPartition: int64(rows)}
	first, stride := rand.IntN(s.topic.partitions), s.topic.partitions/partitions
	for i := range partitions {
		p := (first + i*stride) % s.topic.partitions
		starts := s.ends[p]/recordsPerBatch - int64(rows) + 1
		q.Requests = append(q.Requests, ops.FindBatches{TopicID: s.topic.id, Partition: int32(p),
			StartingOffset: rand.Int64N(max(1, starts)) * recordsPerBatch, MaxPartitionFetchBytes: math.MaxInt32})
	}
	return q
}

// checkFetch verifies that all requested batches were found.
func checkFetch(answer *ops.FindBatchesResponse, rows int) error {
	for i := range answer.Responses {
		if a := &answer.Responses[i]; a.Error != ops.None || len(a.Batches) != rows {
			return fmt.Errorf("find-batches: partition %d: %s with %d batches of %d", a.Partition, a.Error, len(a.Batches), rows)
		}
	}
	return nil
}

package plane

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// deepPartitions are those of a topic whose first one holds all batches.
const deepPartitions = 10

// loadDeep commits count batches into partition 0 of a new topic.
func (c *cluster) loadDeep(count int) topic {
	t := c.createTopic(deepPartitions)
	c.load(topic{id: t.id, partitions: 1}, count, loadPerFile)
	return t
}

// loadPerFile batches a file is how states are loaded where it makes no difference.
const loadPerFile = 100

const listOffsetsTarget = 200 // microseconds

// listOffsets measures the search by timestamp in one long partition.
func (r *runner) listOffsets() {
	r.onClusters([]int{1}, func(c *cluster) {
		count := r.options.Scale.Batches
		r.step("list-offsets: load %d batches into one partition", count)
		t := c.loadDeep(count)
		s := r.measure(1, r.options.Duration, func(ctx context.Context, _ int) error {
			q := &ops.ListOffsetsRequest{Requests: []ops.ListOffset{{TopicID: t.id, Timestamp: firstTimestamp + rand.Int64N(int64(count))}}}
			answer, err := read[ops.ListOffsetsResponse](ctx, c, raftnode.Stale, q)
			if err == nil && answer.Responses[0].Offset < 0 {
				err = fmt.Errorf("list-offsets: %s at %d", answer.Responses[0].Error, answer.Responses[0].Offset)
			}
			return err
		})
		line := r.add("list-offsets", fmt.Sprintf("1 node, 1 client, by timestamp, partition of %d batches, stale", count), "calls/s", s.figures())
		line.within("p50 at most 200 us", line.P50, listOffsetsTarget)
	})
}

// smallTopics are what a large one's deletion is compared with.
const (
	smallTopics  = 30
	smallBatches = 10
)

// deleteTopic measures delete-topics of small topics and of one large one.
func (r *runner) deleteTopic() { r.onClusters(r.options.Nodes, r.deleteTopicOn) }

func (r *runner) deleteTopicOn(c *cluster) {
	count := r.options.Scale.Batches
	r.step("delete-topic: load %d batches on %s", count, nodesText(len(c.nodes)))
	large := c.loadDeep(count)
	small := make([]topic, smallTopics)
	for i := range small {
		small[i] = c.createTopic(deepPartitions)
		c.load(small[i], smallBatches, smallBatches)
	}
	var few, one sample
	for _, t := range small {
		r.timed(&few, func() { c.deleteTopic(t) })
	}
	r.timed(&one, func() { c.deleteTopic(large) })
	line := r.add("delete-topic", fmt.Sprintf("%s, 10 partitions, %d batches", nodesText(len(c.nodes)), count), "topics/s", one.figures())
	line.against(fmt.Sprintf("%d topics of %d batches", smallTopics, smallBatches), few.figures())
	line.atMost("no slower than the slowest small one", line.P50/line.Floor.Max, 1)
}

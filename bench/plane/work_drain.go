package plane

import (
	"context"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Limits per call, equal to the workers' defaults.
const (
	purgeCap = 20_000
	trimCap  = 2_000
)

// drain is one way to remove all batches of a topic. It passes each kind of call through repeat, which times it and
// makes it until no more is left.
type drain func(c *cluster, t topic, repeat func(removal))

// removal is one call of a drain.
type removal func() (deleted int64, more bool)

func (r *runner) purge() { r.drainAll("purge", purgeTopic) }

func (r *runner) prune() { r.drainAll("prune", trimTopic(pruneOnce)) }

func (r *runner) retention() { r.drainAll("retention", trimTopic(retainOnce)) }

// drainAll measures the drain on each cluster size, of files that hold nothing
// else and, where the scale says so, of files shared over many partitions.
func (r *runner) drainAll(work string, d drain) {
	for _, nodes := range r.options.Nodes {
		r.onClusters([]int{nodes}, func(c *cluster) { r.drainOn(c, work, d, ownPartitions) })
		if r.options.Scale.Wide {
			r.onClusters([]int{nodes}, func(c *cluster) { r.drainOn(c, work, d, sharedPartitions) })
		}
	}
}

const (
	ownPartitions    = 10
	sharedPartitions = 1000
)

// drainRun holds the latencies of a drain, and those of a concurrent committer before and during it.
type drainRun struct {
	calls        sample
	deleted      int64
	idle, during sample
}

func (r *runner) drainOn(c *cluster, work string, d drain, partitions int) {
	whose := "own files"
	if partitions != ownPartitions {
		whose = "shared files"
	}
	setup := fmt.Sprintf("%s, %d batches, %d partitions, %s", nodesText(len(c.nodes)), r.options.Scale.Drained, partitions, whose)
	r.step("%s: %s", work, setup)
	t := c.createTopic(partitions)
	c.load(t, r.options.Scale.Drained, loadPerFile)
	beside := c.createTopic(100)
	before := r.bareDrain(partitions)
	run := r.drainBeside(c, d, t, beside)
	after := r.bareDrain(partitions)
	floor := join(before, after)
	line := r.add(work, setup, "batches/s", perSecond(run.calls, int(run.deleted)))
	line.against("bare bbolt deletes", Figures{Rate: 2 * float64(r.options.Scale.Drained) / floor.took.Seconds()})
	line.Note = fmt.Sprintf("%.3g s in %d calls, bare bbolt %.3g s", run.calls.took.Seconds(), len(run.calls.latencies), floor.took.Seconds()/2)
	if partitions == ownPartitions {
		factor := map[int]float64{1: 3, 3: 6}[len(c.nodes)]
		line.atMost(fmt.Sprintf("at most %gx the time of bare deletes", factor), 1/line.Floor.RateRatio, factor)
	}
	r.stallLine(work, run)
}

// stallLine reports the drain's effect on the concurrent committer.
func (r *runner) stallLine(work string, run drainRun) {
	line := r.add(work, "  a commit beside it", "files/s", run.during.figures()).against("idle", run.idle.figures())
	line.atMost("p99 at most 2x idle", line.P99/line.Floor.P99, 2)
	bound := max(4*line.Floor.P999, microseconds(50*time.Millisecond))
	line.within(fmt.Sprintf("max at most %s", latency(bound)), line.Max, bound)
	if len(run.during.latencies) < 1000 {
		line.Note = fmt.Sprintf("%d commits during, %d idle: too few for a p99.9", len(run.during.latencies), len(run.idle.latencies))
	}
}

// bareDrain deletes the same rows from plain bbolt, in durable transactions of the same size.
func (r *runner) bareDrain(partitions int) (s sample) {
	r.withBareRows(partitions, r.options.Scale.Drained/partitions, func(b *bareRows) {
		r.timed(&s, func() { r.check(b.drain(int(ops.DefaultSettings().PurgeRows))) })
	})
	return s
}

// drainBeside drains t while one client commits to another topic.
func (r *runner) drainBeside(c *cluster, d drain, t, beside topic) (run drainRun) {
	commit := c.commits(beside, 1)
	run.idle = r.measure(1, r.options.Duration, commit)
	repeat := func(remove removal) {
		for more := true; more && !r.failed(); {
			var deleted int64
			r.timed(&run.calls, func() { deleted, more = remove() })
			run.deleted += deleted
		}
	}
	run.during = r.during(1, commit, func(context.Context) {
		began := time.Now()
		d(c, t, repeat)
		run.calls.took = time.Since(began)
	})
	r.expect(run.deleted == int64(r.options.Scale.Drained), "%d batches removed of %d", run.deleted, r.options.Scale.Drained)
	return run
}

func (c *cluster) deleteTopic(t topic) {
	logs := change[ops.DeleteTopicsResponse](c, &ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{t.id}}).LogsDeleted
	c.expect(logs == int64(t.partitions), "delete-topics: %d logs deleted of %d", logs, t.partitions)
}

// purgeTopic deletes the topic and purges until nothing is left.
func purgeTopic(c *cluster, t topic, repeat func(removal)) {
	c.deleteTopic(t)
	repeat(func() (int64, bool) {
		answer := change[ops.PurgeDeletedLogsResponse](c, &ops.PurgeDeletedLogsRequest{MaxBatches: purgeCap})
		return answer.BatchesDeleted, answer.MoreRemain
	})
}

// trimOnce removes up to trimCap batches of a partition that ends at end.
type trimOnce func(c *cluster, log ops.LogRef, end int64) (deleted int64, more bool)

// trimTopic calls once for each partition in turn until nothing is left of it.
func trimTopic(once trimOnce) drain {
	return func(c *cluster, t topic, repeat func(removal)) {
		for p, end := range c.endsOf(t) {
			repeat(func() (int64, bool) { return once(c, ops.LogRef{TopicID: t.id, Partition: int32(p)}, end) })
		}
	}
}

func pruneOnce(c *cluster, log ops.LogRef, end int64) (int64, bool) {
	answer := change[ops.PruneDisklessLogsResponse](c, &ops.PruneDisklessLogsRequest{MaxBatches: trimCap,
		Requests: []ops.PruneLog{{TopicID: log.TopicID, Partition: log.Partition, HighestRemoteOffset: end - 1}}})
	if c.failed() {
		return 0, false
	}
	a := &answer.Responses[0]
	c.expect(a.Error == ops.None, "item answered %s", a.Error)
	return a.BatchesDeleted, a.MoreRemain
}

func retainOnce(c *cluster, log ops.LogRef, _ int64) (int64, bool) {
	answer := change[ops.EnforceRetentionResponse](c, &ops.EnforceRetentionRequest{MaxBatchesPerRequest: trimCap,
		Requests: []ops.EnforceRetention{{TopicID: log.TopicID, Partition: log.Partition, RetentionBytes: 0, RetentionMs: -1}}})
	if c.failed() {
		return 0, false
	}
	a := &answer.Responses[0]
	c.expect(a.Error == ops.None, "item answered %s", a.Error)
	return a.BatchesDeleted, a.BatchesDeleted == trimCap
}

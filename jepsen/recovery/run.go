package recovery

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/test/framework/must"
)

// scenario is one run.
type scenario struct {
	*runner.Testbed
	bucket   *bucket
	acks     *ledger
	consumer *consumer
	current  *generation
	all      []*generation
	restores int
	inPasses int    // restores to a point inside a compaction pass
	moved    uint64 // rows, by reclaiming
}

func run(ctx context.Context, t *runner.Testbed) {
	s := &scenario{Testbed: t, bucket: openBucket(ctx, t), acks: &ledger{items: map[item]span{}}}
	defer s.bucket.releaseTraps()
	defer s.stopAll()
	s.begin(ctx)
	defer s.consumer.stop()
	s.InjectAll(ctx, s)
	s.Say("%d restores, %d of them inside a compaction pass; at least %d rows were moved; the consumer was told of %d truncations",
		s.restores, s.inPasses, s.moved, s.consumer.stop())
}

func (s *scenario) stopAll() {
	for _, g := range s.all {
		g.stop()
	}
}

func (s *scenario) begin(ctx context.Context) {
	g := s.newGeneration()
	must.Do(g.Start(ctx))
	g.id = g.status(ctx).ClusterID
	createTopics(ctx, g)
	g.load = startLoad(ctx, g, s.acks)
	s.current, s.consumer = g, startConsumer(g.KafkaAddrs())
}

// awaitDeletion keeps a fault from meeting a cluster that has not yet deleted or compacted anything.
func (s *scenario) awaitDeletion(ctx context.Context) {
	must.Await(ctx, "objects to be deleted", func() bool { return s.current.metric(ctx, "cpnode_file_cleaner_objects_deleted_total") > 0 })
	must.Await(ctx, "a compaction pass", func() bool { return s.current.metric(ctx, "cpnode_compactor_records_removed_total") > 0 })
}

// loseDisks is how most faults end.
func (s *scenario) loseDisks(ctx context.Context) {
	lostAt := s.destroy(ctx)
	next := s.newGeneration()
	must.Do(s.restore(ctx, next))
	next.grow(ctx)
	s.goOnWith(ctx, next, lostAt)
}

// destroy deletes all disks under load, and checks what is left in the bucket.
func (s *scenario) destroy(ctx context.Context) (at time.Time) {
	s.current.load.advance(ctx, 20+s.Random.Uint64N(40))
	at = time.Now()
	s.current.destroy()
	s.consumer.cutOff()
	s.checkWindow(ctx, at)
	return at
}

// goOnWith checks a restored cluster, and moves the clients to it. The objective counts from lostAt, unless that is zero.
func (s *scenario) goOnWith(ctx context.Context, next *generation, lostAt time.Time) {
	s.restores++
	if next.insidePass {
		s.inPasses++
	}
	s.checkOwner(ctx, next)
	s.checkLosses(ctx, next, lostAt)
	inherited := unmerged(ctx, next)
	s.current, next.load = next, startLoad(ctx, next, s.acks)
	s.checkMerged(ctx)
	s.consumer.follow(ctx, next, s.acks)
	s.Say("  %d unmerged objects of earlier clusters were merged or expired; the running consumer skipped nothing", inherited)
}

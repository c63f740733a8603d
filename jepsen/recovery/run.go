package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"time"

	"github.com/cpnode/cpnode/internal/localcluster"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/test/must"
)

// scenario is one run.
type scenario struct {
	options
	out      io.Writer
	began    time.Time
	random   *rand.Rand
	bucket   *bucket
	acks     *ledger
	consumer *consumer
	current  *generation
	all      []*generation
	inPasses int    // restores to a point inside a compaction pass
	moved    uint64 // rows, by reclaiming
}

// run leaves no process behind.
func run(ctx context.Context, o options, out io.Writer) {
	s := &scenario{options: o, out: out, random: rand.New(rand.NewPCG(o.seed, 0)), acks: &ledger{items: map[item]span{}}}
	s.binary = filepath.Join(o.dir, "cpnode")
	must.Do(localcluster.Provide(ctx, o.binary, s.binary, "-tags", cluster.FaultsTag))
	s.began, s.bucket = time.Now(), openBucket(ctx, o.store, o.dir)
	defer s.bucket.close()
	defer func() {
		for _, g := range s.all {
			g.stop()
		}
	}()
	s.say("seed %d, store %s, under %s", o.seed, o.store, o.dir)
	s.begin(ctx)
	defer s.consumer.stop()
	restores := 0
	for order := []int(nil); s.goesOn(restores); restores, order = restores+1, order[1:] {
		if len(order) == 0 {
			order = s.random.Perm(len(o.faults))
		}
		f := o.faults[order[0]]
		s.say("fault %s", f.name)
		must.In("fault "+f.name, func() {
			s.awaitDeletion(ctx)
			s.awaitReclaiming(ctx)
			f.run(s, ctx)
		})
	}
	s.say("no violation in %d restores, %d of them inside a compaction pass; at least %d rows were moved; "+
		"the consumer was told of %d truncations", restores, s.inPasses, s.moved, s.consumer.stop())
}

func (s *scenario) goesOn(restores int) bool {
	if s.lasts > 0 {
		return restores == 0 || time.Since(s.began) < s.lasts
	}
	return restores < s.rounds*len(s.faults)
}

func (s *scenario) say(format string, args ...any) {
	fmt.Fprintf(s.out, "%6.1fs  %s\n", time.Since(s.began).Seconds(), fmt.Sprintf(format, args...))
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
	s.current.load.advance(ctx, 20+s.random.Uint64N(40))
	at = time.Now()
	s.current.destroy()
	s.consumer.cutOff()
	s.checkWindow(ctx, at)
	return at
}

// goOnWith checks a restored cluster, and moves the clients to it. The objective counts from lostAt, unless that is zero.
func (s *scenario) goOnWith(ctx context.Context, next *generation, lostAt time.Time) {
	if next.insidePass {
		s.inPasses++
	}
	s.checkOwner(ctx, next)
	s.checkLosses(ctx, next, lostAt)
	inherited := unmerged(ctx, next)
	s.current, next.load = next, startLoad(ctx, next, s.acks)
	s.checkMerged(ctx)
	s.consumer.follow(ctx, next, s.acks)
	s.say("  %d unmerged objects of earlier clusters were merged or expired; the running consumer skipped nothing", inherited)
}

package kafka

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
)

// defaultTableLag is the default of table.max.lag.ms.
const defaultTableLag = 5 * time.Minute

// companyPlan has the sizes and the times of the work.
//
// A table commits after nine tenths of its lag, so the counted period of nine minutes has two commits of each table. The node leaves
// while the tables make the first of those, and returns while they make the second.
type companyPlan struct {
	rate                   float64 // MB/s of bulk records
	quiet, upserts, groups int     // the upsert topics are among the quiet ones
	keys                   int64   // that each producer writes in turn to an upsert or a compacted topic
	counted                time.Duration
	// minute is the unit of all other times. It is shorter than a real one if the counted period is below nine minutes.
	minute time.Duration
	drain  time.Duration // broker.drain.ms
	// lagMinutes is table.max.lag.ms.
	lagMinutes time.Duration
}

func planCompany(r *run) companyPlan {
	const countedMinutes, defaultDrain = 9, 7 * time.Second
	counted := r.length(countedMinutes*time.Minute, 12*time.Second)
	return companyPlan{
		rate:    size(r, billRate, 3),
		quiet:   size(r, 100, 10),
		upserts: size(r, 20, 2),
		groups:  size(r, 200, 20),
		keys:    size[int64](r, 100, 5),
		counted: counted,
		minute:  min(counted/countedMinutes, time.Minute).Truncate(time.Millisecond),
		drain:   size(r, defaultDrain, time.Second),

		lagMinutes: defaultTableLag / time.Minute,
	}
}

func (p companyPlan) warmUp() time.Duration { return 2 * p.minute }

// firstRecordOf spreads the starts of the quiet topics over most of the warm-up, so that their tables are not due together.
func (p companyPlan) firstRecordOf(topic int) time.Duration {
	return p.warmUp() * 5 / 6 * time.Duration(topic) / time.Duration(p.quiet)
}

// leavesAfter is the time from the start of the counted period until the node is stopped.
func (p companyPlan) leavesAfter() time.Duration { return 3 * p.minute }

func (p companyPlan) absence() time.Duration { return 5 * p.minute }

func (p companyPlan) tableLag() time.Duration { return p.lagMinutes * p.minute }

// companyRun is the work on one cluster.
type companyRun struct {
	*peer
	companyPlan
	companyTopics
	companyFigures
	withTables bool
	plane      *api.Client
	clock      companyClock
	// beside, if set, runs from the end of the warm-up until running ends.
	beside func(ctx, running context.Context) error
}

// companyFigures are the results of one cluster. Each field has one writer, and is read when the load has ended.
type companyFigures struct {
	// These counts all start with the counted period. They end with the period, when the node is stopped, and when it is started again.
	counts, beforeAbsence, untilReturn billCounts

	bucketBytes     int64 // stored at the end of the counted period
	nodes           nodeUsage
	awayID          string
	produce, commit sharedLatencies
	transactions    transactionTally
	lag             tableLags
	placement       quietPlacement
}

// company runs everything at once on two clusters in turn, of which only the first has tables.
func company(ctx context.Context, r *run) error {
	plan := planCompany(r)
	if err := r.makeRoomForCompany(plan); err != nil {
		return err
	}
	with := &companyRun{companyPlan: plan, withTables: true}
	without := &companyRun{companyPlan: plan}
	r.setting("`client.subnet.zone.map`; a producer in each zone, which batches as Java's does; JSON records")
	for _, c := range []*companyRun{with, without} {
		if err := r.onNodes(ctx, c.prepare, c.runOn); err != nil {
			return fmt.Errorf("%s: %w", c.variant(), err)
		}
		c.report(r)
	}
	compareCompanies(r, with, without)
	return nil
}

func (c *companyRun) prepare(p *peer) {
	inSubnets(p)
	p.cluster.DrainTime = c.drain
}

func (c *companyRun) variant() string {
	if c.withTables {
		return "with tables"
	}
	return "without tables"
}

func (c *companyRun) runOn(ctx context.Context, p *peer) (err error) {
	c.peer = p
	if c.plane, err = p.cluster.Client(); err != nil {
		return err
	}
	defer c.plane.Close()
	if err := c.createTopics(ctx); err != nil {
		return err
	}
	groups, err := c.startGroups(ctx)
	if err != nil {
		return err
	}
	defer groups.close()
	if err := c.countUnderLoad(ctx); err != nil {
		return err
	}
	checks, ctx := errgroup.WithContext(ctx)
	checks.Go(func() error { return groups.awaitCommits(ctx) })
	if c.withTables {
		checks.Go(func() error { return c.awaitTables(ctx) })
	}
	return checks.Wait()
}

// countUnderLoad returns when the counted period is over and all records are acknowledged.
func (c *companyRun) countUnderLoad(ctx context.Context) error {
	producers, err := c.newProducers()
	if err != nil {
		return err
	}
	tasks, ctx := errgroup.WithContext(ctx)
	// The end of running stops new work. Requests that have begun use ctx, so that they complete.
	running, stop := context.WithCancel(ctx)
	defer stop()
	for _, p := range producers {
		tasks.Go(func() error { return p.produce(ctx, running) })
		tasks.Go(func() error { return p.transact(ctx, running) })
	}
	if c.withTables {
		tasks.Go(func() error { return c.watchLag(ctx, running) })
	}
	tasks.Go(func() error { return c.watchPlacement(ctx, running) })
	tasks.Go(func() error {
		defer stop()
		stopWatching := c.nodes.watch(ctx, c.cluster.Nodes)
		defer stopWatching()
		if err := sleep.For(ctx, c.warmUp()); err != nil {
			return err
		}
		if c.beside != nil {
			tasks.Go(func() error { return c.beside(ctx, running) })
		}
		return c.countPeriod(ctx)
	})
	return tasks.Wait()
}

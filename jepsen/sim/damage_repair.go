package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/spoil"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/must"
)

// repairMode is how a cluster finds and repairs corrupt objects.
type repairMode int

const (
	// byCommand means that the scrub runs, and the leader has no copy.
	byCommand repairMode = iota
	// afterScrub and afterRead mean that the leader has the mirror's copy, with the scrub on and off.
	afterScrub
	afterRead
)

func (c *cluster) repairMode() repairMode {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.repair
}

func (m *machine) applyRepair(c *server.Config) {
	mode := m.cluster.repairMode()
	if mode != afterRead {
		c.ScrubPeriod = scrubPeriod
	}
	if mode != byCommand && m.isNode {
		readOnly := objectstore.Intercept(m.cluster.copied.NewPath().NewClient(nil),
			func(_ context.Context, kind objectstore.Request, do func() error) error {
				if kind == objectstore.RequestPut || kind == objectstore.RequestDelete {
					m.cluster.fail("%s has sent a %s request to the copy", m.name, kind)
				}
				return do()
			})
		c.RepairCopy = spoil.FlipFirstDownloads(readOnly, m.cluster.scenario.Seed)
	}
}

// setRepairMode restarts all processes with another configuration. That also empties their caches. The leader gets the copy only now,
// because other phases of a seed need objects that stay lost.
func (l *mixedLoad) setRepairMode(ctx context.Context, mode repairMode) {
	if l.repairMode() == mode {
		return
	}
	l.mu.Lock()
	l.repair = mode
	l.mu.Unlock()
	l.say("the processes restart with repair mode %d", mode)
	l.restart(ctx, l.inUse()...)
}

func (l *mixedLoad) restart(ctx context.Context, machines ...*machine) {
	for _, m := range machines {
		m.up().crash(false)
	}
	must.Sleep(ctx, look)
	within(ctx, mendWithin, "the cluster does not serve after a restart", l.allReady)
}

// awaitAutomaticRepair runs no command. The leader changes meanwhile in half of the seeds.
func (d *damage) awaitAutomaticRepair(ctx context.Context, mode repairMode) {
	inBucket := slices.DeleteFunc(slices.Clone(d.victims), func(v spoil.Victim) bool { return v.IsInCopy })
	stores := d.stores()
	d.bucket.OnChange(func(key string) {
		at := slices.IndexFunc(inBucket, func(v spoil.Victim) bool { return v.Key == key })
		switch {
		case at < 0 || d.bucket.WasDeleted(key):
		case !stores.IsIntact(context.Background(), inBucket[at]):
			d.fail("%s: %s", spoil.BadRepair, key)
		default:
			d.reachRepair(key, mode)
		}
	})
	defer d.bucket.OnChange(nil)

	if mode == afterScrub && d.random.IntN(2) == 0 {
		d.corruptCopyForAWhile(ctx, inBucket)
	}
	if mode == afterRead {
		d.clients.BeforeLoss(ctx, d.site())
		must.Sleep(ctx, repairedFor)
	}
	for range d.random.IntN(2) * (1 + d.random.IntN(2)) {
		must.Sleep(ctx, ms(d.random.Int64N(10_000)))
		d.changeLeader(ctx)
	}
	if mode == afterRead {
		// This demands every record. A batch that the compactor could not read is compacted only by the next pass, which needs new records.
		d.clients.FinishBeforeCleanup()
	}
	within(ctx, scrubPeriod+time.Minute+d.diagnosisTime(), spoil.NotRepaired+" without a command", func() {
		must.Sleep(ctx, time.Second) // each look reads the metadata of all tables
		left := d.stores().Unmended(ctx, d.victims, false)
		if mode == afterRead { // no consumer has needed the corrupt bytes of these
			d.report(ctx, left...)
		}
		must.Hold(len(left) == 0, "%v", left)
	})
}

// corruptCopyForAWhile makes the leader meet an object that is corrupt in both stores. It must wait until the copy is intact.
func (d *damage) corruptCopyForAWhile(ctx context.Context, inBucket []spoil.Victim) {
	if len(inBucket) == 0 || !ops.IsBrokerKey(inBucket[0].Key) {
		return
	}
	copied := inBucket[0]
	copied.IsInCopy = true
	copied.How = spoil.Flipped
	d.say("%s too", copied)
	d.stores().Spoil(ctx, d.random, copied)
	d.report(ctx, inBucket[0])
	must.Sleep(ctx, 6*time.Second)
	d.stores().Restore(ctx, copied)
}

func (d *damage) reachRepair(key string, mode repairMode) {
	if mode == afterRead {
		d.reach(repairedOnRead)
	} else {
		d.reach(repairedByLeader)
	}
	if symptom := d.symptoms[key]; symptom != "" {
		d.reach(repairedSymptom(symptom))
	}
}

func (d *damage) changeLeader(ctx context.Context) {
	leader := d.leader()
	if leader == nil {
		return
	}
	if len(d.stores().Unmended(ctx, d.victims, false)) > 0 {
		d.reach(repairedByNextLeader)
	}
	d.say("the leader %s is killed", leader.name)
	d.restart(ctx, leader)
}

// report does what a broker does when it cannot read objects. The leader ignores a key that it has just examined.
func (l *mixedLoad) report(ctx context.Context, victims ...spoil.Victim) {
	request := &api.ReportObjectsRequest{}
	for _, v := range victims {
		request.ObjectKeys = append(request.ObjectKeys, v.Key)
	}
	within(ctx, settleWithin, "objects cannot be reported", func() { must.Get(l.plane().ReportObjects(ctx, request)) })
}

// undoneWithin is how soon the leader must delete an object again if its upload has arrived after the deletion.
const undoneWithin = 5 * time.Second

// raceRepairWithDeletion is called before all topics are deleted. It corrupts an object, and delays its repair until the cluster has
// deleted it: either the download from the copy, or the upload. The result is called after the deletion.
func (l *mixedLoad) raceRepairWithDeletion(ctx context.Context) (check func()) {
	if l.repairMode() == byCommand {
		return func() {}
	}
	random := rand.New(rand.NewPCG(l.scenario.Seed, 11))
	l.awaitCopy(ctx, l.copied)
	victims := l.stores().Choose(ctx, random)
	if len(victims) == 0 || !ops.IsBrokerKey(victims[0].Key) {
		return func() {}
	}
	v := victims[0]
	v.How = spoil.Flipped
	v.IsInCopy = false
	var release func()
	if random.IntN(2) == 0 {
		l.say("%s, and its download from the copy is delayed", v)
		release = l.copied.Hold(objectstore.RequestGet, v.Key)
	} else {
		l.say("%s, and its upload is delayed", v)
		release = l.bucket.Hold(objectstore.RequestPut, v.Key)
	}
	var checks sync.WaitGroup
	l.bucket.OnChange(func(key string) {
		if key != v.Key || !l.bucket.WasDeleted(key) {
			return
		}
		release()
		checks.Go(func() {
			if sleep.For(ctx, undoneWithin) == nil && !l.bucket.WasDeleted(key) {
				l.fail("%s: %s", spoil.Recreated, key)
			}
		})
	})
	l.stores().Spoil(ctx, random, v)
	l.report(ctx, v)
	must.Sleep(ctx, 2*time.Second)
	if len(l.status(ctx).Objects.Lost) > 0 {
		l.reach(repairOvertaken)
	}
	return func() {
		must.Sleep(ctx, undoneWithin)
		l.bucket.OnChange(nil)
		checks.Wait()
	}
}

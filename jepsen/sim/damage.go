package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/jepsen/sim/mix"
	"github.com/cpnode/cpnode/jepsen/sim/simbucket"
	"github.com/cpnode/cpnode/jepsen/spoil"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/scrub"
	"github.com/cpnode/cpnode/tables"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	// scrubPeriod leaves time for the hundreds of small objects of a seed, each of which takes a GET.
	scrubPeriod = 30 * time.Second
	// repairedFor is how long the clients work after a repair.
	repairedFor = 2 * time.Second
)

// symptomsOfCorruption are how real stores fail the download of a corrupt object.
var symptomsOfCorruption = []simbucket.Symptom{simbucket.CutsShort, simbucket.SlowsDown, simbucket.Hangs}

// damage is the phase of a seed in which objects are corrupted and repaired.
type damage struct {
	*mixedLoad
	random    *rand.Rand
	clusterID string
	victims   []spoil.Victim
	symptoms  map[string]simbucket.Symptom // of the victims whose downloads fail
}

// damageAndRepair corrupts objects and files of tables in the bucket and in the copy. Each store must then be repaired from the other:
// the bucket by the leader or by the command, and the copy by the mirror.
func (l *mixedLoad) damageAndRepair(ctx context.Context) {
	d := &damage{mixedLoad: l, random: rand.New(rand.NewPCG(l.scenario.Seed, 8)), symptoms: map[string]simbucket.Symptom{}}
	l.awaitCopy(ctx, l.mirror.target)
	within(ctx, settleWithin, "the scrub is not on time", func() {
		status := d.status(ctx)
		d.checkNothingIsListed(status)
		must.Hold(status.Scrub.LagMs == 0 && status.Scrub.Problem == "", "%+v", status.Scrub)
	})
	d.clusterID = l.nodes[0].up().node.Status().ClusterID
	mode := oneOf(d.random, afterScrub, byCommand, afterRead)
	l.setRepairMode(ctx, mode)
	if d.random.IntN(3) == 0 {
		d.failWholeStore(ctx)
	}
	if d.random.IntN(3) == 0 {
		d.withholdObject(ctx)
	}

	d.corrupt(ctx, mode)
	if mode == byCommand {
		d.repairByCommand(ctx)
	} else {
		d.awaitAutomaticRepair(ctx, mode)
	}
	left := d.stores().Unmended(ctx, d.victims, false)
	must.Hold(len(left) == 0, "%s after a repair: %v", spoil.NotRepaired, left)
	d.checkNoDamageInStatus(ctx)
	reading := l.mirror.config(ctx)
	reading.Once = true
	reading.ReadData = true
	must.Get(archive.Mirror(ctx, reading))
	left = d.stores().Unmended(ctx, d.victims, true)
	must.Hold(len(left) == 0, "%s after the mirror has read its copy: %v", spoil.NotRepaired, left)

	l.clients.Resume(ctx, l.site())
	must.Sleep(ctx, repairedFor)
	l.clients.Finish()
	if l.scenario.Mix.Has(mix.GiveUp) { // its objects must stay lost
		l.setRepairMode(ctx, byCommand)
	}
}

// plane forwards requests to the leader. It is valid until the first node restarts.
func (l *mixedLoad) plane() *api.Embedded { return l.nodes[0].up().plane }

func (l *mixedLoad) stores() spoil.Stores {
	return spoil.Stores{Plane: l.plane(), Source: l.bucket.Objects(), Copy: l.copied.Objects()}
}

func (l *mixedLoad) status(ctx context.Context) (status *api.ClusterStatusResponse) {
	l.atLeader(ctx, func(ctx context.Context, leader *process) {
		status = must.Get(leader.plane.ClusterStatus(ctx, &api.ClusterStatusRequest{}))
	})
	return status
}

func (d *damage) checkNothingIsListed(status *api.ClusterStatusResponse) {
	if len(status.Objects.Lost) > 0 || status.Scrub.Damaged > 0 {
		d.fail("the status lists intact objects as lost: %v", status.Objects.Lost)
	}
}

// corrupt chooses the victims. The store returns the corrupt bytes of some, and fails the downloads of the others.
func (d *damage) corrupt(ctx context.Context, mode repairMode) {
	stores := d.stores()
	d.victims = stores.Choose(ctx, d.random)
	if mode == afterRead { // the clients read the files of tables past the cluster, which then cannot notice corruption
		d.victims = slices.DeleteFunc(d.victims, func(v spoil.Victim) bool { return !v.IsInCopy && !ops.IsBrokerKey(v.Key) })
	}
	d.stopDrills()
	mayHang := d.random.IntN(3) == 0 // a hang takes a minute, so a seed has one at most
	for i := range d.victims {
		v := &d.victims[i]
		if d.random.IntN(2) == 0 {
			d.say("%s", v)
			stores.Spoil(ctx, d.random, *v)
			continue
		}
		defect := simbucket.Defect{Symptom: oneOf(d.random, simbucket.CutsShort, simbucket.SlowsDown)}
		if mayHang {
			defect.Symptom = simbucket.Hangs
			mayHang = false
		}
		v.How = spoil.Flipped
		position := stores.Spoil(ctx, d.random, *v)
		defect.From = oneOf(d.random, 0, position)
		defect.To = oneOf(d.random, position+1, v.Size())
		d.say("%s, and its download has the defect %+v", v, defect)
		d.symptoms[v.Key] = defect.Symptom
		if v.IsInCopy {
			d.copied.SetDefect(v.Key, defect)
		} else {
			d.bucket.SetDefect(v.Key, defect)
		}
	}
}

// diagnosisTime is how long the leader may take to tell all unreadable victims from an outage.
func (d *damage) diagnosisTime() (total time.Duration) {
	for _, symptom := range d.symptoms {
		total += 5 * time.Second
		if symptom == simbucket.Hangs {
			total += 90 * time.Second
		}
	}
	return total
}

// repairByCommand demands that the scrub finds the victims in the bucket within its period.
func (d *damage) repairByCommand(ctx context.Context) {
	must.Sleep(ctx, scrubPeriod)
	within(ctx, d.diagnosisTime(), spoil.NotFound, func() {
		unfound := d.stores().Unfound(ctx, d.victims, d.clusterID)
		if len(unfound) > 0 {
			must.Sleep(ctx, time.Second) // each look reads the metadata of all tables
		}
		must.Hold(len(unfound) == 0, "%v", unfound)
	})
	for _, outcome := range d.runRepair(ctx) {
		must.Hold(outcome.IsRepaired, "%s: %s: %s", spoil.NotRepaired, outcome.Damage, outcome.Obstacle)
		d.reach(repaired)
	}
}

// runRepair does what cpnode archive repair does.
func (d *damage) runRepair(ctx context.Context) []scrub.Outcome {
	cluster := scrub.Cluster{
		Plane: d.plane(), Place: walk.Place{Objects: d.bucket.NewPath().NewClient(nil)},
		Tables: walk.Tables{EachFile: tables.EachSizedFile, CheckFile: tables.CheckFile},
	}
	copied := spoil.FlipFirstDownloads(d.copied.NewPath().NewClient(nil), d.scenario.Seed)
	repair := scrub.Repair{Survey: &scrub.Survey{Cluster: cluster, ClusterID: d.clusterID}, Copy: walk.Place{Objects: copied}}
	return must.Get(repair.Run(ctx))
}

func (d *damage) checkNoDamageInStatus(ctx context.Context) {
	must.Get(d.plane().RunWorker(ctx, &api.RunWorkerRequest{Worker: "table-sweeper"}))
	must.Get(d.plane().RunWorker(ctx, &api.RunWorkerRequest{Worker: "repairer"}))
	status := d.status(ctx)
	must.Hold(len(status.Objects.Lost) == 0 && status.Scrub.Damaged == 0, "the status still lists objects after a repair: %v",
		status.Objects.Lost)
}

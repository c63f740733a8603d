package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/jepsen/sim/simbucket"
	"github.com/cpnode/cpnode/jepsen/spoil"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/scrub"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	// The clients work for workBeforeLoss, so that workers and tables have a backlog, and for workAfterLoss once the records are given up.
	workBeforeLoss = 2500 * time.Millisecond
	workAfterLoss  = time.Second
	// maxWorkDuringLoss ends the writers if failing downloads hold up the command. The slowest consumers could not read a longer log.
	maxWorkDuringLoss = 20 * time.Second
	// maxNoticeDelay is how long consumers and workers may meet the corrupt objects before the operator acts.
	maxNoticeDelay = 2 * time.Second
	// maxUnreadable bounds the objects whose downloads fail. If all objects of a cluster did, that would count as an outage.
	maxUnreadable = 3
)

// operator corrupts objects that have no copy, and does what cpnode files give-up does.
type operator struct {
	*mixedLoad
	random    *rand.Rand
	bucket    *simbucket.Bucket
	plane     *api.Embedded
	clusterID string
	victims   map[string]*spoil.DataObject
	// reported has the ranges that successful runs have given up.
	reported       []api.RecordRange
	disturbedMoves int
}

// loseAndGiveUp gives up objects while the clients work. Afterwards they must find everything but the records that the command has
// reported, and it may report only records that were destroyed.
func (l *mixedLoad) loseAndGiveUp(ctx context.Context) {
	l.stopDrills() // earlier restore points refer to the lost objects
	o := &operator{mixedLoad: l, random: rand.New(rand.NewPCG(l.scenario.Seed, 10)), bucket: l.nodes[0].bucket.Load().Bucket()}
	within(ctx, settleWithin, "nobody leads", func() {
		l.atLeader(ctx, func(_ context.Context, leader *process) { o.clusterID = leader.node.Status().ClusterID })
	})
	o.plane = l.nodes[0].up().plane
	o.victims = map[string]*spoil.DataObject{}
	endOfWork := time.AfterFunc(maxWorkDuringLoss, l.clients.BeforeLoss(ctx, l.site()))
	defer endOfWork.Stop()
	must.Sleep(ctx, workBeforeLoss)
	l.clients.NoteTableOffsets(ctx)
	for range newestLosses {
		o.giveUpNewest(ctx)
	}
	intact := o.corruptSome(ctx)
	if len(intact) > 0 {
		o.giveUpIntact(ctx, intact[0].Key)
	}
	must.Sleep(ctx, ms(o.random.Int64N(maxNoticeDelay.Milliseconds())))
	keys := oneOf(o.random, nil, slices.Sorted(maps.Keys(o.victims)))
	within(ctx, settleWithin, "lost records cannot be given up", func() { o.giveUpAll(ctx, keys) })
	index := l.nodes[0].head(ctx).AppliedIndex
	if !endOfWork.Stop() {
		// The writers must run again: without new records, a pass that could not read a batch is repeated only after an hour.
		l.clients.FinishBeforeCleanup()
		l.clients.BeforeLoss(ctx, l.site())
		must.Sleep(ctx, workBeforeLoss)
	}
	must.Sleep(ctx, workAfterLoss)
	l.clients.Finish()
	l.clients.CheckGivenUp(ctx, l.site(), o.reported)
	o.checkState(ctx, index)
}

// corruptSome corrupts a few objects, or half of all, and returns the others.
func (o *operator) corruptSome(ctx context.Context) (intact []*spoil.DataObject) {
	var all []*spoil.DataObject
	mayLose := o.clients.MayLose(ctx)
	files := o.uploadedFiles(ctx)
	must.Sleep(ctx, time.Second) // until the newest objects have all of their rows
	for _, f := range files {
		rows := must.Get(o.plane.FindBatchesInFile(ctx, &ops.FindBatchesInFileRequest{FileID: f.FileID})).Batches
		if object := spoil.OpenDataObject(ctx, o.bucket.Objects(), f.ObjectKey, rows); object != nil && mayLose(rows) {
			all = append(all, object)
		}
	}
	o.random.Shuffle(len(all), func(a, b int) { all[a], all[b] = all[b], all[a] })
	const few, most = 6, 30
	count := min(len(all), oneOf(o.random, few, min(len(all)/2+1, most)))
	unreadable := 0
	for _, victim := range all[:count] {
		victim.Corrupt(ctx, o.random)
		o.victims[victim.Key] = victim
		o.say("%s is %s", victim.Key, victim.How)
		if position, isChanged := victim.ChangedByte(); isChanged && unreadable < maxUnreadable && o.random.IntN(2) == 0 {
			unreadable++
			symptom := oneOf(o.random, simbucket.CutsShort, simbucket.SlowsDown)
			o.bucket.SetDefect(victim.Key, simbucket.Defect{Symptom: symptom, From: position, To: position + 1})
			o.say("downloads of that byte fail")
		}
	}
	return all[count:]
}

func (o *operator) uploadedFiles(ctx context.Context) (all []ops.FileInfo) {
	request := &ops.ListFilesRequest{State: "uploaded"}
	for more := true; more; more = request.After != "" {
		page := must.Get(o.plane.ListFiles(ctx, request))
		all = append(all, page.Files...)
		request.After = page.Next
	}
	return all
}

// command returns the two halves of the command, for one way to reach the bucket.
func (o *operator) command(objects objectstore.Store) (*scrub.Survey, *scrub.GiveUp) {
	cluster := scrub.Cluster{Plane: o.plane, Place: walk.Place{Objects: objects}}
	return &scrub.Survey{Cluster: cluster, ClusterID: o.clusterID}, &scrub.GiveUp{Cluster: cluster, Mover: o.plane, ClusterID: o.clusterID}
}

// giveUpAll runs the command once, and fails unless it finds nothing left to do. Without keys, it surveys all objects.
func (o *operator) giveUpAll(ctx context.Context, keys []string) {
	survey, giveUp := o.command(o.bucket.NewPath().NewClient(nil))
	survey.ReadsAll = true
	survey.Keys = keys
	findings := must.Get(survey.RunOnObjects(ctx))
	var errs []error
	for _, f := range findings {
		giveUp.Force = false
		loss, err := giveUp.Plan(ctx, f)
		if o.bucket.DefectOf(f.ObjectKey).Symptom != "" {
			if loss != nil {
				o.fail("the records of an unreadable object would be given up without --force: %s", f.ObjectKey)
			}
			giveUp.Force = true
			loss, err = giveUp.Plan(ctx, f)
		}
		if loss != nil && err == nil {
			err = o.carryOut(ctx, giveUp, loss)
		}
		if err == nil {
			o.checkNothingLeft(ctx, f.ObjectKey)
		}
		errs = append(errs, err)
	}
	must.Do(errors.Join(errs...))
	must.Hold(len(findings) == 0, "the survey still finds %v", findings)
}

// carryOut checks a plan, and confirms it. Some objects come back, or lose more records, while the operator reads the plan.
func (o *operator) carryOut(ctx context.Context, giveUp *scrub.GiveUp, loss *scrub.Loss) error {
	victim := o.victims[loss.ObjectKey]
	for _, r := range loss.Records {
		if victim == nil || !victim.HasLost(r) {
			o.fail("intact records would be given up: %s, in %s", r, loss.ObjectKey)
		}
	}
	switch n := o.random.IntN(10); {
	case victim == nil:
	case n == 0:
		victim.Restore(ctx)
		o.bucket.SetDefect(victim.Key, simbucket.Defect{})
		_, err := giveUp.Run(ctx, loss) // the ledger demands all of its records
		return err
	case n == 1:
		victim.Delete(ctx)
		o.bucket.SetDefect(victim.Key, simbucket.Defect{})
	}
	o.clients.GiveUp(loss.Records)
	mover := &racingMover{Mover: o.plane, operator: o}
	giveUp.Mover = mover
	isGivenUp, err := giveUp.Run(ctx, loss)
	giveUp.Mover = o.plane
	if isGivenUp && err == nil {
		o.checkGivenUp(ctx, loss, mover.moved)
	}
	if isGivenUp {
		o.say("records are given up: %v", loss.Records)
		o.reach(givenUp)
	}
	if isGivenUp && loss.Kind == string(walk.Unreadable) {
		o.reach(unreadableGivenUp)
	}
	return err
}

// giveUpIntact runs the command on a store that misreports an intact object. It must not plan a loss.
func (o *operator) giveUpIntact(ctx context.Context, key string) {
	objects := misreporting{Store: o.bucket.NewPath().NewClient(nil), key: key, isListed: o.random.IntN(2) == 0}
	archived := &objectstore.Error{Cause: objectstore.CauseArchived, Err: errors.New("InvalidObjectState")}
	objects.err = oneOf[error](o.random, objectstore.ErrNotFound, objectstore.ErrNotFound, archived)
	survey, giveUp := o.command(objects)
	giveUp.Force = o.random.IntN(2) == 0 // it does not override these checks
	survey.Keys = []string{key}
	findings, _ := survey.RunOnObjects(ctx) // an error is a correct outcome
	for _, f := range findings {
		if loss, err := giveUp.Plan(ctx, f); loss != nil && err == nil {
			o.fail("intact records would be given up: %v, in %s, whose download fails with %q", loss.Records, key, objects.err)
		}
	}
}

// misreporting is a store that fails to return one object, as a lagging replica or an archive storage class does.
type misreporting struct {
	objectstore.Store
	key      string
	err      error
	isListed bool
}

func (s misreporting) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if key == s.key {
		return nil, fmt.Errorf("%q: %w", key, s.err)
	}
	return s.Store.Get(ctx, key)
}

func (s misreporting) List(ctx context.Context, prefix, after string, fn func(objectstore.Object) bool) error {
	return s.Store.List(ctx, prefix, after, func(o objectstore.Object) bool { return (o.Key == s.key && !s.isListed) || fn(o) })
}

// checkState demands that the state refers to no corrupt object, and that the archive and the mirror have continued beyond a log index.
func (o *operator) checkState(ctx context.Context, index uint64) {
	for _, f := range o.uploadedFiles(ctx) {
		if victim := o.victims[f.ObjectKey]; victim != nil && victim.How != "" {
			o.fail("the state still refers to an object that was %s: %s", victim.How, victim.Key)
		}
	}
	within(ctx, settleWithin, "the archive stops after records were given up", func() {
		must.Hold(newestEntry(ctx, o.bucket) >= index, "it lacks entry %d", index)
	})
	d := &drills{cluster: o.cluster, bucket: o.bucket, newest: map[string]uint64{}}
	must.In("a restore after records were given up", func() { d.drill(ctx, o.bucket.Objects(), false) })
	if o.mirror != nil && o.lostCluster() == "" {
		o.awaitCopy(ctx, o.mirror.target)
	}
}

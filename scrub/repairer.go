package scrub

import (
	"context"
	"errors"
	"maps"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/internal/storeio/suspect"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/worker"
)

const (
	// pruneInterval is how often findings are removed from the list if their records have been deleted.
	pruneInterval = time.Minute
	// A listed object is reviewed (examined again) after a pause doubling from firstReview to lastReview. Pauses are longer for a large
	// object, so that an unresolved finding causes downloads of only about reviewBytesPerSecond.
	firstReview, lastReview = 5 * time.Second, 5 * time.Minute
	reviewBytesPerSecond    = 32 << 10
	// pausePerExamination is the shortest pause before a review, as a multiple of the duration of the last examination. An object whose
	// downloads hang takes most of a minute to examine, and no other object is examined or repaired during that time.
	pausePerExamination = 4
	// maxAttempts limits how often a reported object is examined without a result, for example during an outage of the store.
	maxAttempts = 3
	// repairsShownFor is how long the status shows a repair.
	repairsShownFor = 7 * 24 * time.Hour
)

// errNotOwner stops the scrub in a cluster that does not own the prefix. The owner deletes objects that this cluster's state still refers
// to, so missing objects are expected.
var errNotOwner = errors.New("this cluster does not own its object store prefix, so it does not scrub it")

// RepairerConfig configures a Repairer.
type RepairerConfig struct {
	// Cluster is used for reads. Target is the same place, wrapped in the safeguards for writes.
	Cluster
	Target walk.Place
	// Copy is a mirror's copy of the bucket, or nil. The repairer only reads and lists objects there.
	Copy      objectstore.Store
	ClusterID func() string
	// FindObject looks up an object in the state, even if the object is marked for deletion. isKnown is false once the object has been
	// deleted.
	FindObject func(ctx context.Context, key string) (_ walk.Need, isKnown bool, _ error)
	// MayBeDeleted reports whether the file cleaner has deleted an object, or may be deleting the object now.
	MayBeDeleted func(ctx context.Context, key string) (bool, error)
	// OwnsPrefix reports whether the cluster owns the prefix in the object store. Otherwise the repairer does nothing.
	OwnsPrefix func() bool
	// CheckStore returns an error while the configured store may not be the cluster's store. A missing object proves nothing then.
	CheckStore func(context.Context) error
	// OnRepair is called after each repair. OnTableFilesIntact is called after table files were repaired or found intact again. Neither
	// function may block.
	OnRepair           func(api.Damage)
	OnTableFilesIntact func()
	Deps               worker.Deps
}

// Repairer is the worker on the leader that maintains the list of missing and corrupt objects, and repairs the objects from a mirror copy,
// one at a time.
type Repairer struct {
	RepairerConfig
	worker   *worker.Worker
	list     list
	suspects *suspect.Queue
	repaired prometheus.Counter

	copyProblem atomic.Pointer[string]
	// lookUps is a semaphore of size one, which LookUpCopy holds while an object is in memory.
	lookUps chan struct{}

	// Only cycles use these fields, and cycles never overlap.
	reviews             map[string]review // by object key; a listed object without an entry is due now
	attempts            map[string]int    // failed examinations of reported objects, by key
	pruneAt, checkAt    time.Time         // when to prune the list, and when to check the copy; zero before the first time
	isCopyCheckDue      bool              // the next step checks the copy, regardless of checkAt
	nextExaminationAt   time.Time         // when the rate limit allows the next examination
	search              search
	hasJustReviewed     bool // the search takes the next turn
	repairCount         int
	hasIntactTableFiles bool // the next step must call OnTableFilesIntact
}

// review schedules the next examination of a listed object.
type review struct {
	dueAt time.Time
	count int // the number of reviews scheduled so far, which determines the pause
}

// NewRepairer returns a repairer that does nothing until Run or RunOnce is called.
func NewRepairer(c RepairerConfig) *Repairer {
	m := worker.Metrics{Prefix: "repairer", Registerer: c.Deps.Registerer}
	r := &Repairer{
		RepairerConfig: c, worker: worker.New("repairer", m, c.Deps), suspects: suspect.NewQueue(), lookUps: make(chan struct{}, 1),
		reviews: map[string]review{}, attempts: map[string]int{},
	}
	// These fields of the embedded Cluster are set only for the leader's repairer, and not for commands.
	r.omitsDroppedTables = true
	r.listed = &r.list
	r.lastTable = &atomic.Pointer[tableFiles]{}
	r.registerMetrics(m)
	return r
}

// Report queues objects for examination. It is safe for concurrent use.
func (r *Repairer) Report(keys []string) {
	for _, key := range keys {
		r.suspects.Add(key)
	}
}

// Run examines and repairs objects until ctx is canceled. Each cycle waits for a report or the next due task, and then performs one task
// (step).
func (r *Repairer) Run(ctx context.Context) {
	r.reset(ctx)
	defer r.reset(ctx)
	var idle time.Duration
	r.worker.Repeat(ctx, func() (time.Duration, error) {
		r.awaitWork(ctx, idle)
		idle = 0
		err := r.cycle(ctx, func() (err error) {
			idle, err = r.step(ctx)
			return err
		})
		// While another cluster owns the object store prefix, missing objects are expected. Drop the list, and check again later.
		if errors.Is(err, errNotOwner) {
			r.reset(ctx)
			return firstReview, nil
		}
		return 0, err
	})
}

// reset clears the in-memory state from this node's term as leader. worker.Once acts as a lock here, so reset never overlaps a call of
// RunOnce or an examination for the scrub, even after ctx is canceled.
func (r *Repairer) reset(ctx context.Context) {
	_ = r.worker.Once(context.WithoutCancel(ctx), func(context.Context) error {
		r.list.forget()
		r.copyProblem.Store(nil)
		clear(r.reviews)
		clear(r.attempts)
		r.search = search{}
		r.pruneAt = time.Time{}
		r.checkAt = time.Time{}
		r.isCopyCheckDue = false
		return nil
	})
}

// awaitWork waits until the queue of reported objects signals work, the timeout expires, or ctx is canceled.
func (r *Repairer) awaitWork(ctx context.Context, timeout time.Duration) {
	timer := r.worker.Clock.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-r.suspects.Ready():
	case <-timer.Chan():
	case <-ctx.Done():
	}
}

// RunOnce immediately examines all listed objects again, for example after a manual repair.
func (r *Repairer) RunOnce(ctx context.Context) (api.ObjectsStatus, error) {
	err := r.cycle(ctx, func() error {
		r.checkCopy(ctx)
		err := r.prune(ctx)
		for _, f := range r.list.snapshot().Findings {
			if err == nil {
				err = r.examine(ctx, f.Need())
			}
		}
		return err
	})
	// Wake Run, because the times of the next review and the next save may have changed.
	r.suspects.Wake()
	return r.Status(), err
}

// cycle loads the list if necessary, calls do, and then saves the list if a save is due. Cycles never overlap. cycle returns errNotOwner
// unless the cluster owns the object store prefix.
func (r *Repairer) cycle(ctx context.Context, do func() error) error {
	if !r.OwnsPrefix() {
		return errNotOwner
	}
	return r.worker.Once(ctx, func(ctx context.Context) error {
		if err := r.load(ctx); err != nil {
			return err
		}
		err := do()
		r.saveIfDue(ctx)
		return err
	})
}

// load reads the stored checkpoint, once per term of leadership. An error is returned if the cluster does not own the prefix, or if
// CheckStore finds that the configured store may not be the cluster's store.
func (r *Repairer) load(ctx context.Context) error {
	if !r.OwnsPrefix() {
		return errNotOwner
	}
	if err := r.CheckStore(ctx); err != nil {
		return err
	}
	return r.list.load(func() (checkpoint, error) { return readCheckpoint(ctx, r.Place.Objects, r.ClusterID()) })
}

// saveIfDue saves the checkpoint if a save is due. An error is only logged, so that repairs continue even if the store rejects the
// checkpoint.
func (r *Repairer) saveIfDue(ctx context.Context) {
	now := r.worker.Clock.Now()
	if dueAt, isDue := r.list.saveDueAt(); !isDue || now.Before(dueAt) {
		return
	}
	err := r.list.save(ctx, now, func(ctx context.Context, n *checkpoint) error { return n.put(ctx, r.Target.Objects, r.ClusterID()) })
	if err != nil && ctx.Err() == nil {
		r.worker.Logger.Warn("the next leader may not get the list of lost objects, and may repeat a part of the scrub", "error", err)
	}
}

// step performs one task, the first that is due among these: removing findings that the state no longer needs, checking the mirror copy,
// examining a reported object, and reviewing a listed object or continuing the search. If no task is due, step returns the time until the
// next task.
func (r *Repairer) step(ctx context.Context) (idle time.Duration, _ error) {
	if r.hasIntactTableFiles { // a repaired manifest may reveal other lost files
		r.hasIntactTableFiles = false
		r.OnTableFilesIntact()
	}
	now := r.worker.Clock.Now()
	if !now.Before(r.pruneAt) {
		r.pruneAt = now.Add(pruneInterval)
		return 0, r.prune(ctx)
	}
	isCheckDue := r.isCopyCheckDue || !now.Before(r.checkAt)
	if r.Copy != nil && isCheckDue {
		r.checkCopy(ctx)
		return 0, nil
	}
	if keys := r.suspects.Take(1); len(keys) > 0 { // a consumer may be waiting for this object
		return 0, r.examineReported(ctx, keys[0])
	}
	idle = r.pruneAt.Sub(now)
	searchAt, hasSearch := r.searchDueAt()
	if hasSearch {
		idle = min(idle, searchAt.Sub(now))
	}
	isSearchDue := hasSearch && !now.Before(searchAt)
	// A search can take hours, and reviews can be due all the time, so the two take turns.
	defersReviews := isSearchDue && r.hasJustReviewed
	for _, f := range r.list.snapshot().Findings {
		dueAt := r.reviews[f.ObjectKey].dueAt
		if !now.Before(dueAt) && !defersReviews {
			r.hasJustReviewed = true
			return 0, r.examine(ctx, f.Need())
		}
		idle = min(idle, dueAt.Sub(now))
	}
	if isSearchDue {
		r.hasJustReviewed = false
		return 0, r.continueSearch(ctx)
	}
	if saveAt, isDue := r.list.saveDueAt(); isDue {
		idle = min(idle, saveAt.Sub(now))
	}
	return idle, nil
}

// prune removes from the list the objects to which the state no longer refers.
func (r *Repairer) prune(ctx context.Context) error {
	listed := r.list.snapshot().Findings
	needed, err := r.stillNeeded(ctx, listed)
	if err != nil {
		return err
	}
	for _, f := range listed {
		if indexOf(needed, f.ObjectKey) < 0 {
			r.list.remove(f.ObjectKey)
		}
	}
	maps.DeleteFunc(r.reviews, func(key string, _ review) bool { return indexOf(needed, key) < 0 })
	return nil
}

// examineReported examines an object that a broker could not read, and queues the object again after an error, for up to maxAttempts
// attempts. An object already listed waits for the scheduled review instead, because a blocked consumer causes repeated reports.
func (r *Repairer) examineReported(ctx context.Context, key string) error {
	attempt := r.attempts[key] + 1
	delete(r.attempts, key)
	if _, isListed := r.list.find(key); isListed {
		return nil
	}
	n, isNeeded, err := r.findNeed(ctx, key)
	if isNeeded {
		err = r.examine(ctx, n)
	}
	if err != nil && attempt < maxAttempts && r.suspects.PutBack(key) {
		r.attempts[key] = attempt
	}
	return err
}

// findNeed returns the data object or table file with the given key. isNeeded is false if the state does not refer to the key.
func (r *Repairer) findNeed(ctx context.Context, key string) (_ walk.Need, isNeeded bool, _ error) {
	if folderOf(key) != "" {
		return r.findTableFile(ctx, key)
	}
	n, isKnown, err := r.FindObject(ctx, key)
	if !isKnown || err != nil {
		return n, false, err
	}
	isNeeded, err = r.needsObject(ctx, n.FileID)
	return n, isNeeded, err
}

// scheduleReview sets the time of a listed object's next examination. The pause doubles each time. The upper limit is higher for a large
// object, to bound the rate of downloads. The pause is also longer after a slow examination, which began at the given time, so that the
// reviews of one object leave most of the time to other objects.
func (r *Repairer) scheduleReview(n walk.Need, began time.Time) {
	if _, isListed := r.list.find(n.Key); !isListed {
		delete(r.reviews, n.Key)
		return
	}
	pauses := backoff.Policy{First: firstReview, Max: max(lastReview, time.Duration(n.Size/reviewBytesPerSecond)*time.Second)}
	count := r.reviews[n.Key].count
	now := r.worker.Clock.Now()
	pause := min(max(pauses.Ceiling(count), pausePerExamination*now.Sub(began)), pauses.Max)
	r.reviews[n.Key] = review{dueAt: now.Add(pause), count: count + 1}
}

// Status returns the lost objects, the recent repairs and any problem with the mirror copy. The lists are empty unless this node is the
// leader. Status is safe for concurrent use.
func (r *Repairer) Status() api.ObjectsStatus {
	n := r.list.snapshot()
	status := api.ObjectsStatus{HasMore: n.HasMore, HasCopy: r.Copy != nil}
	if problem := r.copyProblem.Load(); problem != nil {
		status.CopyProblem = *problem
	}
	for _, f := range n.Findings {
		status.Lost = append(status.Lost, f.Damage)
	}
	for _, repair := range n.Repairs {
		if r.worker.Clock.Since(time.UnixMilli(repair.RepairedAt)) < repairsShownFor {
			status.Repairs = append(status.Repairs, repair)
		}
	}
	return status
}

package merge

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	// An object is left alone for settleAges times Config.MinAge after its first byte has died: merging, retention and
	// compaction each take the rows of one object within a short time. A row that expires within horizonAges is not copied.
	settleAges, horizonAges = 5, 10
	// expiryGrace is how long after that horizon a row is copied anyway, since its expiry was only an estimate.
	expiryGrace = 5 * time.Minute
	// retryDamagedAfter is how long an object with an unreadable row is skipped.
	retryDamagedAfter = time.Hour
	// maxDeferred bounds the objects that are remembered.
	maxDeferred = 100_000
	// indexRows is the size of one log entry that indexes files of earlier releases.
	indexRows = 2000
)

// reclaimer is what a Merger keeps between cycles for reclaiming.
type reclaimer struct {
	plane    ControlPlane
	after    [store.MostlyLive + 1]string // where each class goes on
	deferred map[int64]deferral           // by file id
}

// deferral is an object that was looked at and not emptied.
type deferral struct {
	until   time.Time
	damaged bool
}

// reclaim is one cycle's copying of live rows out of objects with dead bytes.
type reclaim struct {
	*cycle
	*reclaimer
	now       time.Time
	deadline  time.Time
	onRequest bool // no object is deferred, and there is no deadline

	storage store.ObjectBytes // less what the cycle has planned to free
	next    moveJob
}

// reclaimShare does this broker's part, and reports whether it has left any for lack of time.
func (c *cycle) reclaimShare(ctx context.Context, onRequest bool) (more bool, err error) {
	m := c.merger
	now := m.worker.Clock.Now()
	r := &reclaim{cycle: c, reclaimer: &m.reclaimer, now: now, deadline: now.Add(upperBudget), onRequest: onRequest}
	r.forgetDeferred()
	if onRequest {
		clear(r.after[:])
	}
	shard, shards := c.ring.shard(c.turn())
	for class := store.MostlyDead; class <= store.MostlyLive && err == nil; class++ {
		err = r.scanClass(ctx, ops.FindFilesToReclaimRequest{Class: int32(class), KeyPrefix: m.prefix(), Shard: shard, Shards: shards})
		more = more || r.after[class] != ""
	}
	if err == nil {
		err = r.runPlannedJob(ctx)
	}
	if err != nil || shard != 0 || r.storage.Unindexed == 0 {
		return more, err
	}
	return true, r.indexOldFiles(ctx)
}

func (r *reclaim) pastDeadline() bool {
	return !r.onRequest && r.merger.worker.Clock.Now().After(r.deadline)
}

// forgetDeferred drops the deferrals of objects that were not listed again for a day: those are deleted.
func (r *reclaim) forgetDeferred() {
	maps.DeleteFunc(r.deferred, func(_ int64, d deferral) bool { return r.now.Sub(d.until) > 24*time.Hour })
	if len(r.deferred) >= maxDeferred {
		clear(r.deferred)
	}
}

// indexOldFiles asks the control plane to count the live bytes of files from earlier releases, until the cycle's deadline.
func (r *reclaim) indexOldFiles(ctx context.Context) error {
	for {
		response, err := r.plane.IndexFiles(ctx, &ops.IndexFilesRequest{MaxRows: indexRows})
		if err != nil {
			return fmt.Errorf("indexing the files of earlier releases: %w", err)
		}
		if response.UnindexedFiles == 0 || r.pastDeadline() {
			return nil
		}
	}
}

// scanClass goes through the objects of one class, page by page.
func (r *reclaim) scanClass(ctx context.Context, request ops.FindFilesToReclaimRequest) error {
	class := store.DeadClass(request.Class)
	after := &r.after[request.Class]
	for {
		request.After = *after
		request.DeadBefore = max(r.settledBefore(class), r.erasedBefore())
		if request.DeadBefore <= 0 {
			*after = ""
			return nil
		}
		page, err := r.plane.FindFilesToReclaim(ctx, &request, r.merger.readOptions()...)
		if err != nil {
			return fmt.Errorf("looking for objects to reclaim: %w", err)
		}
		if r.storage == (store.ObjectBytes{}) {
			r.storage = page.Storage
		}
		for i := range page.Files {
			f := &page.Files[i]
			if f.DeadSince < max(r.settledBefore(class), r.erasedBefore()) {
				err = r.planFile(ctx, f)
			}
			if err != nil {
				return err
			}
			if r.pastDeadline() && i+1 < len(page.Files) {
				*after = ops.PositionAfter(f)
				return nil
			}
		}
		*after = page.Next
		if page.Next == "" || r.pastDeadline() {
			return nil
		}
	}
}

// settledBefore is the time before which the objects of a class must have had dead bytes to be copied for space; 0 if none
// is. A mostly dead object frees more than it costs. A sparse one costs up to four times that, and so waits until all dead
// bytes come near a quarter of the live ones.
func (r *reclaim) settledBefore(class store.DeadClass) int64 {
	m := r.merger
	switch {
	case class == store.MostlyLive, class == store.Sparse && r.storage.Dead <= r.storage.Live/5+m.sizes.window/4:
		return 0
	case r.onRequest:
		return r.now.UnixMilli() + 1
	}
	return r.now.UnixMilli() - settleAges*m.config.MinAge.Milliseconds() + 1
}

// erasedBefore is the same for Config.MaxDeadAge, half of which is left for copying and deleting.
func (r *reclaim) erasedBefore() int64 {
	if age := r.merger.config.DeadAgeBound(); age > 0 {
		return r.now.Add(-age / 2).UnixMilli()
	}
	return 0
}

// planFile plans to move those rows of an object that are not about to leave it anyway.
func (r *reclaim) planFile(ctx context.Context, f *ops.FileToReclaim) error {
	m := r.merger
	p := r.skipPolicyFor(f)
	if p.skipAll {
		return nil
	}
	response, err := r.plane.FindBatchesInFile(ctx, &ops.FindBatchesInFileRequest{FileID: f.FileID}, m.readOptions()...)
	if err != nil {
		return fmt.Errorf("looking for batches to move: %w", err)
	}
	// The other brokers free as much meanwhile.
	r.storage.Dead -= min(max(f.Size-f.LiveBytes, 0), maxFileSize) * int64(len(r.ring.nodes))
	for i := range response.Batches {
		b := &response.Batches[i]
		if (b.ExpiresAt != 0 && b.ExpiresAt < p.expiryBefore) || (b.Unmerged && !b.Trashed && p.awaitsMerging) {
			r.deferred[f.FileID] = deferral{until: time.UnixMilli(r.horizon()).Add(expiryGrace)}
			continue
		}
		if err := r.add(ctx, f, b); err != nil {
			return err
		}
	}
	return nil
}

// horizon is up to when the end of a row is worth waiting for, in Unix ms.
func (r *reclaim) horizon() int64 {
	return r.now.UnixMilli() + horizonAges*r.merger.config.MinAge.Milliseconds() + 1
}

// skipPolicy selects the rows of an object that reclaiming leaves to retention and merging.
type skipPolicy struct {
	skipAll       bool  // all are
	expiryBefore  int64 // those that expire before this
	awaitsMerging bool  // those of level 0
}

// skipPolicyFor returns the policy for an object. Rows are no longer skipped after one deferral, or from five eighths of
// Config.MaxDeadAge on.
func (r *reclaim) skipPolicyFor(f *ops.FileToReclaim) skipPolicy {
	m := r.merger
	last, waited := r.deferred[f.FileID]
	resting := waited && r.now.Before(last.until) && !r.onRequest
	age := m.config.DeadAgeBound()
	if age > 0 && !(resting && last.damaged) && r.now.UnixMilli()-f.DeadSince >= (age/8*5).Milliseconds() {
		return skipPolicy{}
	}
	if resting || !waited || r.now.Before(last.until) {
		return skipPolicy{skipAll: resting, expiryBefore: r.horizon(), awaitsMerging: true}
	}
	// Moving the rows of a merger that is behind would only hold it up.
	return skipPolicy{awaitsMerging: m.Lag() > takeoverDelay}
}

package archive

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/internal/base/longlock"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// Each node compares the cluster's log with the archive once after the node's start, and proposes no write of a client before that. A
// follower compares too, so that a later leader change does not wait for the bucket. Only the leader acts on a mismatch, because a
// follower's log may have entries that were never committed. A follower that finds a mismatch just keeps its writes waiting.

const (
	// startWait is how long a node waits for a bucket that fails or is silent. The node then serves, because small writes need no bucket.
	startWait = 3 * time.Second
	// startPoll is how often a starting node checks whether it has caught up with a leader.
	startPoll = 10 * time.Millisecond
	// maxStartPause limits the pause between two comparisons of a follower, which doubles each time.
	maxStartPause = 30 * time.Second
)

var (
	// errNoQuorum marks a failure to read the committed log, as opposed to a failure of the bucket.
	errNoQuorum = errors.New("the committed log cannot be read")
	errEnded    = errors.New("the archive has the marker of an ended cluster")
)

// startCheck is the state of a node's first comparison with the archive.
type startCheck struct {
	mu           longlock.Mutex // held during a comparison
	isDone       bool
	failingSince time.Time // when the first of the consecutive attempts that failed at the bucket began
	// If writes were admitted before the comparison, every entry from before admittedMs (Unix ms) has at most admittedIndex.
	admittedIndex uint64
	admittedMs    int64
	// hasMismatch means that this node has found a mismatch as a follower.
	hasMismatch atomic.Bool
}

// HasCompared reports whether the comparison at the node's start has a result, or no longer waits for the bucket.
func (a *Archiver) HasCompared() bool { return a.node.AdmitsWrites() || a.start.hasMismatch.Load() }

// CompareAsFollower runs the comparison at the node's start while another node leads, and returns once this node admits writes. On the
// leader, Run does the comparison.
func (a *Archiver) CompareAsFollower(ctx context.Context) {
	for pause := retryPause / 4; !a.node.AdmitsWrites() && ctx.Err() == nil; {
		if a.node.Ready() != nil || a.node.Leading() {
			sleep.For(ctx, startPoll)
			continue
		}
		err := a.compareOnce(ctx, a.isAheadOfFollower, func(_ context.Context, mismatch error) error {
			a.start.hasMismatch.Store(true)
			pause = min(2*pause, maxStartPause)
			return mismatch
		})
		if err != nil {
			sleep.For(ctx, pause)
		}
	}
}

// isAheadOfFollower reports whether this node's state fails to reach an archived index in time. The leader archives only committed entries,
// so a follower that is not rolled back soon has the index.
func (a *Archiver) isAheadOfFollower(ctx context.Context, index uint64) (bool, error) {
	_, err := a.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale, MinIndex: index}, func(*store.ReadTx) error { return nil })
	return err != nil, nil
}

// compareAtStart runs the comparison at the node's start on the leader, unless the comparison is done. After a mismatch, the cluster is
// read-only or ended before any write is admitted.
func (t *term) compareAtStart(ctx context.Context) error {
	return t.compareOnce(ctx, t.isAhead, func(ctx context.Context, mismatch error) error {
		if errors.Is(mismatch, errEnded) {
			return t.lookForEnd(ctx)
		}
		t.node.MarkForked()
		return nil
	})
}

// aheadFunc reports whether an archived index is beyond the cluster's committed log.
type aheadFunc func(ctx context.Context, index uint64) (bool, error)

// compareOnce makes one attempt at the comparison, unless the comparison is done. Writes are admitted if the log matches the archive, if
// onMismatch has handled errForked or errEnded, or if the bucket has failed for startWait. In the last case the comparison remains due.
func (a *Archiver) compareOnce(ctx context.Context, isAhead aheadFunc, onMismatch func(context.Context, error) error) error {
	s := &a.start
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isDone {
		return nil
	}
	if s.failingSince.IsZero() {
		s.failingSince = time.Now()
	}
	err := a.compareWithArchive(ctx, isAhead)
	switch {
	case errors.Is(err, errForked), errors.Is(err, errEnded):
		s.failingSince = time.Time{}
		err = onMismatch(ctx, err)
	case errors.Is(err, errNoQuorum), ctx.Err() != nil:
		s.failingSince = time.Time{}
	case err != nil && time.Since(s.failingSince) >= startWait && !a.node.AdmitsWrites():
		a.logger.Warn("accepting writes before the comparison with the archive, because the object store is unavailable", "error", err)
		a.admitEarly(ctx)
	}
	if err == nil {
		s.isDone = true
		a.node.AdmitWrites()
	}
	return err
}

// admitEarly admits writes before the comparison, and first records how far the state reaches. By the time of the comparison, the log may
// have passed the archive's last entry and have been compacted, so that the entries themselves prove nothing.
func (a *Archiver) admitEarly(ctx context.Context) {
	before := a.node.Now().Add(-startWait) // allows for entries in flight, and for the clocks of other nodes
	fresh := raftnode.ReadOptions{Level: raftnode.Stale, MaxStaleness: time.Second}
	if read, err := a.node.View(ctx, fresh, func(*store.ReadTx) error { return nil }); err == nil {
		a.start.admittedIndex, a.start.admittedMs = read.AppliedIndex, before.UnixMilli()
	}
	a.node.AdmitWrites()
}

// wasAheadAtAdmission reports whether an archive was already beyond the state when admitEarly ran.
func (s *startCheck) wasAheadAtAdmission(c *layout.Catalog) bool {
	return c.Tail() > s.admittedIndex && c.NewestTime() < s.admittedMs
}

// compareWithArchive returns errForked if the cluster's archive has entries that the committed log is missing, and errEnded if another
// cluster has replaced this cluster. The state's own lineage may be outdated too, so the archive is read even if the state has no claim.
func (a *Archiver) compareWithArchive(ctx context.Context, isAhead aheadFunc) error {
	lineage := a.node.Lineage()
	hasNoArchive := lineage.Claim == 0 && !a.config.Enable
	if hasNoArchive || ops.NotOwner(lineage) != nil {
		return nil
	}
	ctx, bucket, stop := a.impatientBucket(ctx)
	defer stop()
	c, err := bucket.Catalog(ctx, a.node.Status().ClusterID)
	switch {
	case err != nil:
		return err
	case c.Ended:
		return errEnded
	case c.Tail() == 0, c.Abandoned && lineage.Archive == store.ArchiveAbandoned:
		return nil
	}
	ahead, err := isAhead(ctx, c.Tail())
	if err != nil {
		return fmt.Errorf("%w: %w", errNoQuorum, err)
	}
	if ahead {
		return errForked
	}
	found, err := a.compareEnd(ctx, c)
	isFork := found == otherHistory || found == unknownHistory && a.start.wasAheadAtAdmission(c)
	if err == nil && isFork {
		return errForked
	}
	return err
}

// impatientBucket returns a context that ends once the bucket has been silent for startWait, if writes are still waiting. A long listing
// may take more time, as long as its pages keep arriving.
func (a *Archiver) impatientBucket(ctx context.Context) (_ context.Context, _ layout.Bucket, stop func()) {
	if a.node.AdmitsWrites() {
		return ctx, a.bucket, func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	silence := time.AfterFunc(startWait, cancel)
	return ctx, layout.Bucket{Objects: watchedListings{a.bucket.Objects, silence}}, func() {
		silence.Stop()
		cancel()
	}
}

// watchedListings restarts a timer for each listed object.
type watchedListings struct {
	objectstore.Store
	silence *time.Timer
}

// List implements objectstore.Store.
func (w watchedListings) List(ctx context.Context, prefix, after string, fn func(objectstore.Object) bool) error {
	return w.Store.List(ctx, prefix, after, func(o objectstore.Object) bool {
		w.silence.Reset(startWait)
		return fn(o)
	})
}

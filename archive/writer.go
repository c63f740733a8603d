package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/archive/internal/layout"
)

const (
	// defaultListInterval is Config.ListInterval where that is 0.
	defaultListInterval = time.Hour
	// maxSegmentWeight is the most that a segment counts towards the next base. The rest is inline records, which are
	// quick to replay, and would cause a base every few seconds.
	maxSegmentWeight = 2 << 20
	// maxBasePause bounds the pause after a failed base, which doubles: each attempt reads the whole state.
	maxBasePause = 5 * time.Minute
)

// writer uploads segments and bases for the owner of the prefix.
type writer struct {
	*term
	owner    layout.Owner
	catalog  *layout.Catalog
	listedAt time.Time
	listDue  bool   // before ListInterval has passed
	end      uint64 // catalog.end()
	// unverified is the highest index of what appeared in the archive and could not be compared with the log.
	unverified uint64

	removedEnded bool // the archives of earlier owners are gone
	scrubber     scrubber
	presence     *presenceCheck // in progress, or nil
	presenceAt   time.Time      // when the last one began

	next    uint64           // the index to read next
	queued  []encodedSegment // full segments before pending, which are not archived yet
	pending layout.PendingSegment
	putBy   time.Time // when pending is due, if it has changes
	backlog bool      // more is committed than fitted into pending

	baseDue   bool
	baseDueAt int64       // by Config.MaxBaseAge, in Unix ms; 0 means never
	base      *baseUpload // in progress, or nil
	baseErr   error       // of the last attempt
	baseAfter time.Time
	basePause time.Duration
}

// baseUpload is a base that is written in the background.
type baseUpload struct {
	cancel context.CancelFunc
	done   chan struct{}
	nonce  string
	base   layout.Base
	err    error
}

// newWriter goes on where the archive ends, or at the committed index if it is empty.
func newWriter(ctx context.Context, t *term, owner layout.Owner) (*writer, error) {
	w := &writer{term: t, owner: owner}
	if err := w.list(ctx); err != nil {
		return nil, err
	}
	if isMirrored, err := t.bucket.IsMirrored(ctx, owner); isMirrored || err != nil {
		return nil, cmp.Or(err, errors.New("the leader's object store is a mirror's copy: check its object.store.* settings"))
	}
	if err := w.checkTail(ctx); err != nil {
		return nil, err
	}
	committed, err := t.node.Committed(ctx)
	if err != nil {
		return nil, err
	}
	tail := w.catalog.SettledTail()
	w.next = cmp.Or(tail, committed.AppliedIndex) + 1
	// A base may be ahead of the segments. The entries between belong to the window too.
	if ranges := w.catalog.Ranges(); len(ranges) > 1 && ranges[len(ranges)-1].First == tail {
		if missing := ranges[len(ranges)-2].Last + 1; t.node.Entry(missing, new(raft.Log)) == nil {
			w.next = missing
		}
	}
	w.review()
	return w, w.upload(ctx, true) // what the previous leader left may be overdue
}

// list reads the catalog. A leader whose store lacks the cluster's claim must not write there: the floor would rise
// on the strength of an archive that no restore finds.
func (w *writer) list(ctx context.Context) error {
	owners, err := w.bucket.Owners(ctx)
	if err != nil {
		return err
	}
	if !slices.Contains(owners, w.owner) {
		return w.explainMissingClaim(owners)
	}
	c, err := w.bucket.Catalog(ctx, w.owner.ClusterID)
	if err == nil && w.catalog != nil {
		err = w.checkAdditions(ctx, c)
	}
	if err != nil {
		return err
	}
	w.catalog, w.listedAt, w.listDue, w.scrubber.due = c, time.Now(), false, true
	return nil
}

func (w *writer) explainMissingClaim(owners []layout.Owner) error {
	if slices.ContainsFunc(owners, func(o layout.Owner) bool { return o.ClusterID == w.owner.ClusterID }) {
		return fmt.Errorf("the leader's object store lacks this cluster's claim, %s, but has an earlier one: "+
			"if the cluster has claimed another prefix by mistake, run cpnode archive claim here", w.owner.Key())
	}
	return fmt.Errorf("the leader's object store lacks this cluster's claim, %s: "+
		"check its object.store.* settings, or run cpnode archive claim if the object was deleted", w.owner.Key())
}

func (w *writer) step(ctx context.Context, now bool) error {
	w.stepPresence()
	var listErr error
	if w.listDue || time.Since(w.listedAt) >= cmp.Or(w.config.ListInterval, defaultListInterval) {
		listErr = w.list(ctx)
		if err := w.recordFork(ctx); err != nil {
			return err
		}
		w.review()
	}
	w.finishBase()
	w.stepScrub(ctx, now)
	err := w.upload(ctx, now)
	aged := w.baseDueAt > 0 && w.node.Now().UnixMilli() >= w.baseDueAt
	if (w.baseDue || aged) && w.base == nil && err == nil && time.Now().After(w.baseAfter) {
		w.startBase()
	}
	if listErr != nil { // a restore begins with the same listing
		w.health.fallBehind()
	} else if w.holds(w.next-1) && !w.backlog {
		w.health.catchUp()
	}
	if w.base != nil {
		return cmp.Or(err, listErr, w.scrubber.err, w.copyErr())
	}
	return cmp.Or(err, listErr, w.scrubber.err, w.baseErr, w.copyErr())
}

// uploaded is the last entry before which none waits for its upload.
func (w *writer) uploaded() uint64 {
	if len(w.queued) > 0 {
		return w.queued[0].First - 1
	}
	return cmp.Or(w.pending.First, w.next) - 1
}

// hasChanges reports whether entries that are worth a put wait for their upload.
func (w *writer) hasChanges() bool { return len(w.queued) > 0 || w.pending.Changes }

// holds reports whether all changes up to an index can be restored.
func (w *writer) holds(index uint64) bool {
	return w.scrubber.sound() && w.end > 0 && (w.end >= index || w.end >= w.uploaded() && w.next > index && !w.hasChanges())
}

// review derives from the catalog how far it can be restored, and whether a base is due.
func (w *writer) review() {
	w.end = w.catalog.End()
	newest, _ := w.catalog.NewestBase(func(layout.Base) bool { return true })
	since, size := w.catalog.Chain(newest.Index), int64(0)
	for _, s := range since {
		size += min(s.Size, maxSegmentWeight)
	}
	hole := w.end == 0 || w.end < w.uploaded() || w.scrubber.baseFrom > 0
	w.baseDue = hole || size > max(newest.Size, w.config.BaseBytes) || len(since) >= w.config.BaseSegments
	// Inline records in a base leave the state by a later change, so a base without segments after it holds none. An idle
	// cluster therefore stops putting bases.
	w.baseDueAt = 0
	if w.config.MaxBaseAge > 0 && len(since) > 0 {
		w.baseDueAt = newest.TimeMs + w.config.MaxBaseAge.Milliseconds()
	}
	if hole {
		w.health.fallBehind()
	}
	w.health.archived(w.end)
}

func (w *writer) startBase() {
	ctx, cancel := context.WithCancel(w.ctx)
	u := &baseUpload{cancel: cancel, done: make(chan struct{}), nonce: layout.NewNonce()}
	w.base = u
	go func() {
		defer close(u.done)
		defer cancel()
		backup, err := w.node.Backup()
		if u.err = err; err != nil {
			return
		}
		defer backup.Release()
		m := layout.NewManifest(w.node.Status().Peers)
		m.Entry = w.fingerprintAt(backup.Index())
		to := layout.Base{Index: backup.Index(), TimeMs: w.node.Now().UnixMilli(), Nonce: u.nonce}
		u.base, u.err = w.bucket.WriteBase(ctx, w.at, to, backup, m)
	}()
}

// finishBase takes the result of a base whose upload has ended.
func (w *writer) finishBase() {
	u := w.base
	if u == nil || !isClosed(u.done) {
		return
	}
	if w.base, w.baseErr = nil, u.err; u.base.Nonce != "" {
		w.catalog.AddBase(u.base) // the parts of a failed one are removed with the other old ones
	}
	if u.err != nil {
		w.basePause = min(max(2*w.basePause, retryPause), maxBasePause)
		w.baseAfter = time.Now().Add(w.basePause)
		return
	}
	w.basePause = 0
	if u.base.Index >= w.scrubber.baseFrom {
		w.scrubber.baseFrom = 0
	}
	w.metrics.bases.Inc()
	w.metrics.bytes.Add(float64(u.base.Size))
	w.logger.Info("archived a base", "index", u.base.Index, "bytes", u.base.Size)
	w.review()
}

// awaited is closed when the background work ends without which the archive cannot be restored up to its tail, or is
// not known to be. It is nil if there is none.
func (w *writer) awaited() <-chan struct{} {
	switch s := &w.scrubber; {
	case s.running != nil && !s.finished:
		return s.running.done
	case w.base != nil && (w.end < max(w.uploaded(), 1) || s.baseFrom > 0):
		return w.base.done
	}
	return nil
}

// cancel ends the background work, and waits for it.
func (w *writer) cancel() {
	if s := w.scrubber.running; s != nil {
		s.cancel()
		<-s.done
	}
	if c := w.presence; c != nil {
		c.cancel()
		<-c.done
	}
	if w.base != nil {
		w.base.cancel()
		<-w.base.done
	}
}

// close uploads what the leader has collected, so that it does not wait for the next one.
func (w *writer) close(ctx context.Context) {
	w.cancel()
	if err := w.upload(ctx, true); err != nil && w.hasChanges() {
		w.logger.Warn("the last changes were not archived before stepping down; the next leader does it", "error", err)
	}
}

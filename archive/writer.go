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
	// defaultListInterval applies if Config.ListInterval is 0.
	defaultListInterval = time.Hour
	// maxSegmentWeight is the maximum size with which a segment counts toward the next base. Any excess consists of inline records,
	// which are quick to replay, and would otherwise cause a base every few seconds.
	maxSegmentWeight = 2 << 20
	// maxBasePause limits the pause after a failed base upload. The pause doubles each time, because every attempt reads the whole
	// state.
	maxBasePause = 5 * time.Minute
)

// writer uploads segments and bases for the owner of the prefix.
type writer struct {
	*term
	owner    layout.Owner
	catalog  *layout.Catalog
	listedAt time.Time
	listDue  bool   // list the archive at the next step, even if ListInterval has not passed
	end      uint64 // the newest restorable index, cached from catalog.End
	// unverified is the highest index of any segment or base that appeared unexpectedly and could not be compared with the Raft log.
	unverified uint64
	forked     bool // the archive belongs to a different history than the Raft log

	removedEnded bool // the archives of earlier owners have been deleted
	scrubber     scrubber
	presence     *presenceCheck // in progress, or nil
	presenceAt   time.Time      // when the last presence check began

	next    uint64           // the next log index to read
	queued  []encodedSegment // full segments that precede pending and are not archived yet
	pending layout.PendingSegment
	putBy   time.Time // when pending is due, if it has changes
	readAt  time.Time // when the Raft log was last read
	backlog bool      // more entries are committed than fit into pending

	baseDue   bool
	baseDueAt int64       // when Config.MaxBaseAge makes a base due, in Unix ms; 0 means never
	base      *baseUpload // in progress, or nil
	baseErr   error       // the error of the last base upload
	baseAfter time.Time   // the earliest time to retry a failed base upload
	basePause time.Duration
}

// baseUpload is the background upload of a base.
type baseUpload struct {
	cancel context.CancelFunc
	done   chan struct{}
	nonce  string
	base   layout.Base
	err    error
}

// newWriter lists and checks the archive, and returns a writer that continues after the archive's last entry (the tail). If the archive is
// empty, the writer starts after the committed index.
func newWriter(ctx context.Context, t *term, owner layout.Owner) (*writer, error) {
	w := &writer{term: t, owner: owner, readAt: time.Now()}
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
	// SettledTail ignores segments that arrived ahead of an unfinished parallel upload, so this writer fills that gap.
	tail := w.catalog.SettledTail()
	w.next = cmp.Or(tail, committed.AppliedIndex) + 1
	// If the archive ends with a base, there may be a gap between the last segment and the base. The entries in the gap also belong to the
	// window, so start at the gap if Raft still has the entries.
	if ranges := w.catalog.Ranges(); len(ranges) > 1 && ranges[len(ranges)-1].First == tail {
		if missing := ranges[len(ranges)-2].Last + 1; t.node.Entry(missing, new(raft.Log)) == nil {
			w.next = missing
		}
	}
	w.updateRestorable()
	return w, w.upload(ctx, true) // entries left by the previous leader may be overdue
}

// list reloads the catalog from the bucket, checks any unexpected segments and bases for a fork, and makes a scrub due. list fails if the
// store does not contain the cluster's claim. The leader must not write to such a store, because the floor would rise on the basis of an
// archive that no restore can find.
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

// explainMissingClaim returns the error for a store whose claims, given in owners, do not include this cluster's current claim.
func (w *writer) explainMissingClaim(owners []layout.Owner) error {
	if slices.ContainsFunc(owners, func(o layout.Owner) bool { return o.ClusterID == w.owner.ClusterID }) {
		return fmt.Errorf("the leader's object store is missing this cluster's claim, %s, but has an earlier one: "+
			"if the cluster has claimed another prefix by mistake, run cpnode archive claim here", w.owner.Key())
	}
	return fmt.Errorf("the leader's object store is missing this cluster's claim, %s: "+
		"check its object.store.* settings, or run cpnode archive claim if the object was deleted, "+
		"with --force if the whole bucket was emptied", w.owner.Key())
}

// step lists the archive when due, advances the background work (presence check, base upload and scrub), uploads segments, and starts a
// base when due. step also records whether the archive has caught up with the Raft log. If now is set, the upload and the scrub do not wait
// for their intervals.
func (w *writer) step(ctx context.Context, now bool) error {
	w.stepPresence()
	var listErr error
	if w.listDue || time.Since(w.listedAt) >= cmp.Or(w.config.ListInterval, defaultListInterval) {
		listErr = w.list(ctx)
		if err := w.forkErr(); err != nil {
			return err
		}
		w.updateRestorable()
	}
	w.finishBase()
	w.stepScrub(ctx, now)
	err := w.upload(ctx, now)
	// baseDueAt is when the newest base exceeds Config.MaxBaseAge, and baseAfter is the end of the pause after a failed base upload.
	aged := w.baseDueAt > 0 && w.node.Now().UnixMilli() >= w.baseDueAt
	if (w.baseDue || aged) && w.base == nil && err == nil && time.Now().After(w.baseAfter) {
		w.startBase()
	}
	if listErr != nil { // a restore would fail too, because it begins with the same listing
		w.health.fallBehind()
	} else if w.canRestore(w.next-1) && !w.backlog {
		w.health.catchUp()
	}
	if w.base != nil {
		// A base upload is in progress, so omit the error of the previous base upload.
		return cmp.Or(err, listErr, w.scrubber.err, w.copyErr())
	}
	return cmp.Or(err, listErr, w.scrubber.err, w.baseErr, w.copyErr())
}

// uploaded returns the highest index up to which no entry is waiting for upload. Unlike the newest restorable index (w.end), the result can
// be beyond a gap in the archive, for example after Raft has dropped entries that were not archived.
func (w *writer) uploaded() uint64 {
	if len(w.queued) > 0 {
		return w.queued[0].First - 1
	}
	return cmp.Or(w.pending.First, w.next) - 1
}

// hasChanges reports whether any entries that justify a PUT are waiting for upload.
func (w *writer) hasChanges() bool { return len(w.queued) > 0 || w.pending.Changes }

// canRestore reports whether all changes up to an index can be restored. The archive need not reach the index if the entries in between
// have been read and change nothing that a restore brings back. For example, the log of an idle cluster may end with Raft's internal
// entries, which cause no upload. The result is false until the scrub has verified the archive.
func (w *writer) canRestore(index uint64) bool {
	return w.scrubber.isVerified() && w.end > 0 && (w.end >= index || w.end >= w.uploaded() && w.next > index && !w.hasChanges())
}

// updateRestorable recomputes from the catalog the newest restorable index, and whether a base is due.
func (w *writer) updateRestorable() {
	w.end = w.catalog.End()
	newest, _ := w.catalog.NewestBase(func(layout.Base) bool { return true })
	since, size := w.catalog.Chain(newest.Index), int64(0)
	for _, s := range since {
		size += min(s.Size, maxSegmentWeight)
	}
	// Only a new base helps if nothing is restorable, if uploaded entries follow a gap, or if the scrub has found irreparable corruption.
	hole := w.end == 0 || w.end < w.uploaded() || w.scrubber.baseFrom > 0
	// A base is also due once the segments after the newest base are too large or too many.
	w.baseDue = hole || size > max(newest.Size, w.config.BaseBytes) || len(since) >= w.config.BaseSegments
	// MaxBaseAge exists so that old bases with inline records (records stored in the state) can be deleted. Inline records leave the state
	// only through a later change, so a base without later segments does not need replacing. An idle cluster therefore stops uploading
	// bases.
	w.baseDueAt = 0
	if w.config.MaxBaseAge > 0 && len(since) > 0 {
		w.baseDueAt = newest.TimeMs + w.config.MaxBaseAge.Milliseconds()
	}
	if hole {
		w.health.fallBehind()
	}
	w.health.archived(w.end)
}

// startBase takes a backup of the state, and uploads the backup as a base in the background.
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
		m := layout.NewManifest(w.node.Status().Peers, w.node.FeatureLevel())
		// A later leader compares this hash of the base's last log entry with its own log, to detect a fork.
		m.Entry = w.fingerprintAt(backup.Index())
		to := layout.Base{Index: backup.Index(), TimeMs: w.node.Now().UnixMilli(), Nonce: u.nonce}
		u.base, u.err = w.bucket.WriteBase(ctx, w.at, to, backup, m)
	}()
}

// finishBase collects the result of a finished base upload. After a failure, the next attempt is delayed.
func (w *writer) finishBase() {
	u := w.base
	if u == nil || !isClosed(u.done) {
		return
	}
	// The nonce is empty only if the backup failed, before any part was uploaded.
	if w.base, w.baseErr = nil, u.err; u.base.Nonce != "" {
		w.catalog.AddBase(u.base) // also after a failure, so that the parts are deleted with other old bases
	}
	if u.err != nil {
		w.basePause = min(max(2*w.basePause, retryPause), maxBasePause)
		w.baseAfter = time.Now().Add(w.basePause)
		return
	}
	w.basePause = 0
	// A base at or after baseFrom supersedes the corrupt objects that the scrub has found.
	if u.base.Index >= w.scrubber.baseFrom {
		w.scrubber.baseFrom = 0
	}
	w.metrics.bases.Inc()
	w.metrics.bytes.Add(float64(u.base.Size))
	w.logger.Info("archived a base", "index", u.base.Index, "bytes", u.base.Size)
	w.updateRestorable()
}

// awaited returns the done channel of the background work that RunOnce must wait for: the first scrub, or a base without which the newest
// entries cannot be restored. The result is nil if there is no such work.
func (w *writer) awaited() <-chan struct{} {
	switch s := &w.scrubber; {
	case s.running != nil && !s.finished:
		return s.running.done
	// The base is needed if the newest restorable index (w.end) is 0 or is below the uploaded entries, or if the base supersedes corrupt
	// objects (baseFrom).
	case w.base != nil && (w.end < max(w.uploaded(), 1) || s.baseFrom > 0):
		return w.base.done
	}
	return nil
}

// cancel stops any scrub, presence check and base upload in the background, and waits for each to end.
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

// close stops the background work, and uploads the collected entries so that they do not have to wait for the next leader.
func (w *writer) close(ctx context.Context) {
	w.cancel()
	if err := w.upload(ctx, true); err != nil && w.hasChanges() {
		w.logger.Warn("the last changes were not archived before stepping down; the next leader will archive them", "error", err)
	}
}

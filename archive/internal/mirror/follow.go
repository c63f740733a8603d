package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/archive/internal/replay"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/store"
)

// A batch is limited to batchSegments segments, and ends once the segments total batchBytes.
const (
	batchSegments = 64
	batchBytes    = 24 << 20
)

// batch is a group of segments that have been applied to the scratch state but are not yet in the copy, with the objects and table
// versions that the segments add.
type batch struct {
	// after is the index of the state before the segments.
	after    uint64
	segments []fetchedSegment
	objects  []walk.Need
	versions []walk.Version
	copied   *walk.Listing
	// recipes is empty unless the mirror rebuilds.
	recipes *recipes
}

type fetchedSegment struct {
	key     string
	content []byte
}

func (m *mirror) scratchPath() string { return m.dir.file(stateFile) }

// resume replays the copy's archive into the scratch state, to find where the copy ends. The objects of a state, except lost objects, are
// copied before the state is published, so the mirror is then in step. The note supplies the initial values of the lag and lost-object
// metrics. If the copy cannot be replayed, the mirror is behind.
func (m *mirror) resume(ctx context.Context) error {
	note, err := m.target.ReadNote(ctx)
	if err != nil {
		return err
	}
	if note.CaughtUpAt > 0 {
		m.metrics.caughtUpAt.Store(note.CaughtUpAt)
		m.metrics.lost.replace(losses{count: note.LostObjects})
	}
	from := replay.Source{Objects: m.Target}
	c, err := from.Catalog(ctx)
	if errors.Is(err, layout.ErrNoArchive) {
		m.enterBehind(nil)
		return nil
	}
	if err != nil {
		return err
	}
	m.scratch, err = replay.Open(ctx, from, c, m.scratchPath())
	if errors.Is(err, layout.ErrDamaged) {
		m.Logger.Error("the copy has no readable base, so the mirror will write a new base", "error", err)
		m.enterBehind(nil)
		return nil
	}
	if err != nil {
		return err
	}
	m.baseIndex = m.scratch.Point.BaseIndex
	if err := m.advanceInCopy(ctx, c); err != nil {
		m.Logger.Warn("the copy cannot be replayed to its end, so the mirror will write a new base", "error", err)
		return m.fallBehind()
	}
	m.Logger.Info("resuming the copy", "cluster", m.scratch.Point.ClusterID, "index", m.scratch.Point.Index)
	return m.enterInStep()
}

// advanceInCopy applies the copy's segments to the scratch state. A corrupt segment is first replaced from the source, because continuing
// from a new base instead would leave a gap in the copy's history.
func (m *mirror) advanceInCopy(ctx context.Context, c *layout.Catalog) error {
	err := m.scratch.Advance(ctx, c)
	if !layout.IsLost(err) {
		return err
	}
	if err := m.repairArchives(ctx); err != nil {
		return err
	}
	if c, err = m.target.Catalog(ctx, string(c.At)); err != nil {
		return err
	}
	return m.scratch.Advance(ctx, c)
}

// enterInStep switches to the state inStep, and treats all objects of the current scratch state as copied. From then on, m.refs reports
// only the objects and table versions that later segments add.
func (m *mirror) enterInStep() error {
	m.state = inStep
	m.backlog = backlog{}
	m.refs = &walk.References{}
	if err := m.scratch.State.View(m.refs.SkipAll); err != nil {
		return stop("the scratch state cannot be read: %w", err)
	}
	return nil
}

// follow copies the next batch of segments, or finishes m.pending, a batch already applied to the scratch state. follow returns early if
// the mirror falls behind meanwhile. Whenever the source has a new base, follow also writes a base to the copy, which limits the duration
// of a restore and allows the deletion of old bases and segments, which contain inline records.
func (m *mirror) follow(ctx context.Context) error {
	if m.pending == nil {
		if err := m.readBatch(ctx); err != nil || m.state != inStep {
			return err
		}
	}
	if m.pending != nil {
		if err := m.copyBatch(ctx, m.pending); err != nil || m.state != inStep {
			return err
		}
		m.pending = nil
	}
	// Write the base only once the copy has reached the index of the source's base.
	if index := m.upstream.newestBase().Index; m.baseIndex < index && index <= m.scratch.Point.Index {
		return m.publishBase(ctx)
	}
	return nil
}

// readBatch applies segments of the source to the scratch state, and makes the segments the pending batch, which remains to be copied.
// Meanwhile, the batch collects the added objects and table versions, and the recipes of merged objects.
func (m *mirror) readBatch(ctx context.Context) error {
	c := m.upstream.listed
	chain := c.Chain(m.scratch.Last)
	var wanted []layout.Wanted
	for size := int64(0); len(wanted) < min(len(chain), batchSegments) && size < batchBytes; {
		next := c.At.SegmentObject(chain[len(wanted)])
		wanted = append(wanted, next)
		size += next.Size
	}
	contents := m.source.Prefetch(ctx, wanted)
	defer contents.Close()
	b := &batch{after: m.scratch.Point.Index, copied: walk.NewListing(), recipes: newRecipes()}
	scratch := m.scratch
	// While a segment is applied, these callbacks add the new objects, table versions and recipes to the batch.
	scratch.Observe = func(tx *store.ReadTx) error { return m.refs.Added(tx, b) }
	if m.Rebuild {
		scratch.BeforeMerge = b.recipes.addMerge
	}
	defer func() {
		scratch.Observe = nil
		scratch.BeforeMerge = nil
	}()
	for i, w := range wanted {
		content, err := contents.Next()
		if err == nil {
			err = m.apply(chain[i], content)
		}
		if err != nil {
			return m.handleSegmentError(err)
		}
		b.segments = append(b.segments, fetchedSegment{w.Key, content})
		m.metrics.downloaded.Add(int64(len(content)))
		// Set pending after each segment, because the applied segments must be copied even if a later segment fails.
		m.pending = b
		if b.recipes.isFull() {
			break
		}
	}
	return nil
}

// handleSegmentError handles the error of reading a segment. If the segment is missing or corrupt and the source has a newer base, the
// mirror falls behind, to continue from the newer base. Otherwise the error is returned.
func (m *mirror) handleSegmentError(err error) error {
	if layout.IsLost(err) && m.upstream.newestBase().Index > m.scratch.Last {
		return m.fallBehind()
	}
	return err
}

// apply applies a segment to the scratch state. If the segment is corrupt, the scratch state is unchanged. After any other error, the
// scratch state is unusable: a full scratch directory resets the mirror, and the remaining errors stop the mirror.
func (m *mirror) apply(s layout.Segment, content []byte) error {
	err := m.scratch.ApplySegment(m.upstream.listed.At, s, content)
	switch {
	case err == nil || layout.IsLost(err):
		return err
	case errors.Is(err, replay.ErrDigest):
		return errOtherHistory(err)
	case store.NoSpace(err):
		m.forget()
		return fmt.Errorf("the scratch directory is full: %w", err)
	}
	return stop("the archive cannot be replayed: %w", err)
}

// errOtherHistory returns the error that stops the mirror after a digest mismatch, which shows that the source's Raft log has diverged from
// the log in the copy.
func errOtherHistory(err error) error {
	return stop("the source has another history than the copy (%w): %s", err, useAnotherTarget)
}

// AddObject implements walk.Collector. The object is only recorded here, and copyBatch copies the object later.
func (b *batch) AddObject(o walk.Need) error {
	b.objects = append(b.objects, o)
	return nil
}

func (b *batch) AddVersion(v walk.Version) error {
	b.versions = append(b.versions, v)
	return nil
}

// copyBatch copies the objects and table files of a batch, and then uploads the batch's segments in order.
//
// Invariant: a segment is uploaded only after the previous segment, and only when the copy has every object and table file that the
// segment's states refer to. So the copy can be restored wherever copyBatch is interrupted, and two mirrors only repeat each other's
// uploads.
func (m *mirror) copyBatch(ctx context.Context, b *batch) error {
	t := m.newTransfer(ctx, b.copied)
	m.addObjects(t, b)
	for _, v := range b.versions {
		_ = t.AddVersion(v) // finish returns the error
	}
	// errOutdated means that the source has already deleted objects of these segments, so the mirror must catch up from a newer state.
	lost, err := t.finish(m.scratch.Point.ClusterID, b.after)
	if errors.Is(err, errOutdated) {
		return m.fallBehind()
	}
	if err != nil {
		return err
	}
	m.metrics.lost.add(lost)
	m.retryQueue.add(lost)
	// If a segment upload fails below, the next call need not copy the objects again.
	b.objects = nil
	b.versions = nil
	if err := m.forgetMergedInputs(b); err != nil {
		return stop("the scratch state cannot be read: %w", err)
	}
	// Stop before writing to the archive if a cluster has claimed the target meanwhile, as after a failover.
	if _, err := m.ownClaims(ctx); err != nil {
		return err
	}
	for ; len(b.segments) > 0; b.segments = b.segments[1:] {
		s := b.segments[0]
		if err := m.putSegment(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// putSegment uploads a segment to the copy. A failed upload is not an error if the target already has the same bytes, from an earlier
// attempt or another mirror, because some stores refuse overwrites.
func (m *mirror) putSegment(ctx context.Context, s fetchedSegment) error {
	err := m.target.Put(ctx, s.key, s.content)
	if err == nil {
		m.metrics.count(int64(len(s.content)))
		return nil
	}
	present, readErr := m.target.Get(ctx, s.key, int64(len(s.content)))
	if readErr == nil && bytes.Equal(present, s.content) {
		return nil
	}
	return err
}

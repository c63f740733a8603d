package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/archive/walk"
)

// verifyAttempts is how often a segment or a base must fail verification to count as corrupt. A download can be corrupted in transit.
const verifyAttempts = 3

// repairArchives verifies all bases and segments of the copy. A corrupt segment is replaced from the source.
//
// A listing cannot reveal corruption, so cpnode archive status would show the states of a corrupt base or segment as restorable. Whatever
// cannot be replaced is therefore deleted.
//
// Invariant: such a deletion never hides that the copy's newest states are lost. So a base or segment is deleted only if its last entry, or
// a later entry, can be restored without it. Otherwise the error satisfies layout.IsLost, which makes the mirror write a new base, and a
// later call deletes the corrupt object.
func (m *sides) repairArchives(ctx context.Context) error {
	archives, err := m.listArchives(ctx)
	if err != nil {
		return err
	}
	var remaining error
	for i, c := range archives {
		r := &archiveRepair{sides: m, catalog: c}
		if err := r.run(ctx); err != nil {
			return err
		}
		if i == len(archives)-1 { // only the newest archive can get a new base
			remaining = r.remaining
		}
	}
	return remaining
}

// archiveRepair repairs the archive of one cluster in the copy.
type archiveRepair struct {
	*sides
	catalog *layout.Catalog
	// remaining is the corruption of an object that could be neither replaced nor deleted, or nil.
	remaining error
}

// corruptObject is a segment, or the manifest of a base, that cannot be replaced.
type corruptObject struct {
	key     string
	last    uint64 // the last entry that the segment or base contains
	problem error
}

func (r *archiveRepair) run(ctx context.Context) error {
	bases, err := r.verifyBases(ctx)
	if err != nil {
		return err
	}
	segments, err := r.replaceSegments(ctx)
	if err != nil {
		return err
	}
	// The catalog now has only intact bases and segments.
	ranges := r.catalog.Ranges()
	for _, o := range slices.Concat(bases, segments) {
		if len(ranges) == 0 || ranges[len(ranges)-1].Last < o.last {
			r.remaining = o.problem
			continue
		}
		r.Logger.Error("a part of the copy's archive is corrupt and cannot be replaced, so it is deleted; "+
			"cpnode archive status shows what can still be restored", "problem", o.problem)
		if _, err := r.target.DeleteUnretained(ctx, o.key); err != nil {
			return err
		}
	}
	return nil
}

// verifyBases reads the complete bases, and moves the corrupt bases from the catalog to the result. The mirror writes its own bases, so the
// source has no replacement.
func (r *archiveRepair) verifyBases(ctx context.Context) (corrupt []corruptObject, _ error) {
	at := r.catalog.At
	for _, b := range r.catalog.CompleteBases() {
		err := confirmCorruption(func() error {
			if _, err := r.target.ReadManifest(ctx, at, b); err != nil {
				return err
			}
			return r.target.ReadParts(ctx, at, b, layout.DiscardStream)
		})
		if err != nil && !layout.IsLost(err) {
			return nil, err
		}
		if err != nil {
			corrupt = append(corrupt, corruptObject{at.Manifest(b), b.Index, err})
			r.catalog.Bases = slices.DeleteFunc(r.catalog.Bases, func(other layout.Base) bool { return other.Nonce == b.Nonce })
		}
	}
	return corrupt, nil
}

// replaceSegments reads all segments, and replaces the corrupt segments from the source. Segments that cannot be replaced move from the
// catalog to the result.
func (r *archiveRepair) replaceSegments(ctx context.Context) (corrupt []corruptObject, _ error) {
	at, all := r.catalog.At, r.catalog.Segments
	wanted := make([]layout.Wanted, len(all))
	for i, s := range all {
		wanted[i] = at.SegmentObject(s)
	}
	contents := r.target.Prefetch(ctx, wanted)
	defer contents.Close()
	r.catalog.Segments = nil
	for _, s := range all {
		content, err := contents.Next()
		if err == nil {
			_, _, err = layout.OpenSegment(at, s, content)
		}
		if layout.IsLost(err) {
			err = r.replaceSegment(ctx, s)
		}
		switch {
		case layout.IsLost(err):
			corrupt = append(corrupt, corruptObject{at.Segment(s), s.Last, err})
		case err != nil:
			return nil, err
		default:
			r.catalog.Segments = append(r.catalog.Segments, s)
		}
	}
	return corrupt, nil
}

// replaceSegment uploads the source's segment over a corrupt segment of the copy. The copy already has the objects of the segment's states,
// because the corrupt segment was uploaded after them. The error satisfies layout.IsLost if neither store has the segment intact.
func (r *archiveRepair) replaceSegment(ctx context.Context, s layout.Segment) error {
	at := r.catalog.At
	_, problem := readSegment(ctx, r.target, at, s)
	// A segment that has disappeared since the listing is not copied again, because another mirror's sweep may have deleted the segment.
	if !errors.Is(problem, layout.ErrDamaged) {
		return problem
	}
	content, err := readSegment(ctx, r.source, at, s)
	if layout.IsLost(err) {
		return problem
	}
	if err != nil {
		return err
	}
	r.Logger.Error("a segment of the copy is corrupt, so it is copied again", "problem", problem)
	err = r.target.PutWithRetries(ctx, at.Segment(s), content)
	if walk.IsRetained(err) {
		return problem
	}
	if err == nil {
		r.metrics.downloaded.Add(int64(len(content)))
		r.metrics.count(int64(len(content)))
	}
	return err
}

// readSegment downloads and verifies a segment. The size is looked up, because a corrupt segment may be truncated, and a segment that the
// cluster has rewritten has another size than the original.
func readSegment(ctx context.Context, from layout.Bucket, at layout.Location, s layout.Segment) (content []byte, _ error) {
	err := confirmCorruption(func() error {
		o, err := from.Stat(ctx, at.Segment(s))
		// Some stores fail the look-up of a corrupt object.
		if problem := walk.Diagnose(ctx, from.Objects, at.Segment(s), err); problem.Kind == walk.Unreadable && !problem.IsInaccessible() {
			return fmt.Errorf("%s %w: %w", at.Segment(s), layout.ErrDamaged, err)
		}
		if err != nil {
			return err
		}
		if content, err = from.GetWithRetries(ctx, at.Segment(s), o.Size); err == nil {
			_, _, err = layout.OpenSegment(at, s, content)
		}
		return err
	})
	return content, err
}

// confirmCorruption repeats verify while it reports corruption, up to verifyAttempts times, and returns the last result.
func confirmCorruption(verify func() error) error {
	err := verify()
	for attempt := 1; attempt < verifyAttempts && errors.Is(err, layout.ErrDamaged); attempt++ {
		err = verify()
	}
	return err
}

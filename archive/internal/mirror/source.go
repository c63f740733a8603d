package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cpnode/cpnode/archive/internal/layout"
)

// upstream is the mirror's view of the source's archive. A poll lists only the newest segments, and a review lists the whole archive.
type upstream struct {
	// owner is the newest claim whose archive can be restored, and listed is the archive's catalog.
	owner  layout.Owner
	listed *layout.Catalog
	// earlierBase is the index of the source's newest base as of the previous review.
	earlierBase          uint64
	listedAt, reviewedAt time.Time
	// isReviewDue forces a review at the next step, even if the review interval has not passed.
	isReviewDue bool
	// hasStalled means that the cluster is writing data objects, but no segments.
	hasStalled bool
}

// reviewInterval returns the time between two reviews, which is ten polls. The same interval is the minimum time between two regular writes
// of the note, and the first pause before lost objects are retried.
func (m *mirror) reviewInterval() time.Duration { return 10 * m.Interval }

// pollSource updates the listing of the source, with a full review if a review is due or the mirror is behind. Otherwise only the new
// segments are listed.
func (m *mirror) pollSource(ctx context.Context) (err error) {
	began := time.Now()
	hasIntervalPassed := time.Since(m.upstream.reviewedAt) >= m.reviewInterval()
	if m.state == behind || m.upstream.isReviewDue || hasIntervalPassed {
		err = m.review(ctx)
		m.upstream.reviewedAt = began
		m.upstream.isReviewDue = false
	} else {
		err = m.source.ListNewSegments(ctx, m.upstream.listed)
	}
	m.upstream.listedAt = began
	return err
}

// review checks the claims in both stores to decide whether the mirror may continue, and then selects and lists the archive to follow.
func (m *mirror) review(ctx context.Context) error {
	copied, err := m.checkTarget(ctx)
	if err == nil {
		err = m.checkCopy(ctx)
	}
	if err != nil {
		return err
	}
	owners, err := m.source.Owners(ctx)
	if err != nil {
		return err
	}
	if len(owners) == 0 {
		return errors.New("no cluster has claimed the source: check its prefix; if it was emptied, restore from the copy")
	}
	// copied holds the target's claims. Follow only the cluster that the copy already has, or a later owner of the source.
	if len(copied) > 0 {
		cluster := copied[len(copied)-1].ClusterID
		at := slices.IndexFunc(owners, func(o layout.Owner) bool { return o.ClusterID == cluster })
		if at < 0 {
			return stop("the target is a copy of cluster %s, "+
				"but the source belongs to cluster %s and has no claim of the copied cluster: %s",
				cluster, owners[len(owners)-1].ClusterID, useAnotherTarget)
		}
		owners = owners[at:]
	}
	return m.choose(ctx, owners)
}

const useAnotherTarget = "the copy is unchanged; to mirror the source as it is now, use an empty prefix"

// choose selects the archive of the newest owner with a complete base, and records the choice in m.upstream. The mirror stops if the
// operator has abandoned the selected archive or a newer archive, or if such an archive is forked, which means that two copies of the
// cluster have run.
func (m *mirror) choose(ctx context.Context, owners []layout.Owner) error {
	for _, o := range slices.Backward(owners) {
		c, err := m.source.Catalog(ctx, o.ClusterID)
		switch {
		case err != nil:
			return err
		case c.Abandoned:
			return stop("cluster %s has abandoned its archive: run cpnode archive claim there, and start the mirror again", o.ClusterID)
		case c.Forked:
			return stop("two copies of the data directories of cluster %s have run: "+
				"resolve the fork, and then use an empty prefix", o.ClusterID)
		case len(c.CompleteBases()) > 0:
			// Remember the newest base of the previous review, for isLeftBehind.
			if m.upstream.listed != nil {
				m.upstream.earlierBase = m.upstream.newestBase().Index
			}
			m.upstream.owner = o
			m.upstream.listed = c
			return nil
		}
	}
	return fmt.Errorf("the archive of cluster %s at the source has no complete base", owners[len(owners)-1].ClusterID)
}

func (u *upstream) newestBase() layout.Base {
	b, _ := u.listed.NewestBase(func(layout.Base) bool { return true })
	return b
}

// isLeftBehind reports whether no chain of segments leads from the copy to the source's newest state. A base is often uploaded just before
// the segment with the base's last entry, so a base beyond the copy counts only if the previous review had already seen such a base
// (earlierBase), or if the floor has passed the copy.
func (m *mirror) isLeftBehind() bool {
	u := &m.upstream
	last := m.scratch.Last
	// Another cluster has taken over the source, as after a restore. That cluster has a separate archive, which begins with a base.
	if u.owner.ClusterID != m.scratch.Point.ClusterID {
		return true
	}
	hasNoSegments := m.pending == nil && len(u.listed.Chain(last)) == 0
	hasLaterBase := max(u.listed.Floor(), u.earlierBase) > last && u.newestBase().Index > last
	return hasNoSegments && hasLaterBase
}

// endsAt reports whether the source's archive ends exactly at the index last. last is the copy's last log index. An error means that the
// source has lost segments, so the mirror cannot catch up by copying segments.
func (u *upstream) endsAt(last uint64) (bool, error) {
	switch {
	case u.listed.Tail() < last:
		return false, fmt.Errorf("the source's archive ends at entry %d, before the copy's %d: it has lost segments", u.listed.Tail(), last)
	// More segments or a newer base remain to be copied.
	case len(u.listed.Chain(last)) > 0 || u.newestBase().Index > last:
		return false, nil
	// SettledTail ignores segments uploaded ahead of an unfinished upload, so this gap is a real loss.
	case u.listed.SettledTail() > last:
		return false, fmt.Errorf("the source's archive is missing the segment after entry %d, and has no newer base yet", last)
	}
	return true, nil
}

// hasLeftWindow reports whether the cluster may have deleted objects of the state at an index. The check is reliable because the cluster
// writes the floor before deleting.
func (m *sides) hasLeftWindow(ctx context.Context, cluster string, index uint64) (bool, error) {
	c, err := m.source.Catalog(ctx, cluster)
	return err == nil && (c.Abandoned || len(c.CompleteBases()) == 0 || c.Floor() > index), err
}

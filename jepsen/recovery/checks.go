package recovery

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/cmd/cpnode/restore"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Findings. Package seeded looks for these words.
const (
	objectGone    = "a needed object is gone"
	twoOwners     = "two owners"
	lossTooLarge  = "a loss beyond the objective"
	recordSkipped = "a record was skipped"
	notAPrefix    = "the restored state is no prefix of the log"
	wrongReplay   = "the archive does not replay to the cluster's state"
	shortWindow   = "the window cannot be restored"
	holeSkipped   = "a hole was skipped"
	floorTooHigh  = "the floor passed the restored entry"
	lastValueLost = "the last value of a key is lost"
	archiveEnded  = "a stale disk took over from a newer archive"
	notMerged     = "objects of earlier clusters are not merged"
	notReclaimed  = "nothing was reclaimed"
	abortedRead   = "an aborted record was read"
)

// randomPoints of each window are verified, beside its floor and its end.
const randomPoints = 3

func (s *scenario) verify(ctx context.Context, flags ...string) (restore.Verification, error) {
	return cluster.VerifyArchive(ctx, s.Binary(), slices.Concat(s.StoreFlags, flags)...)
}

// verifyPoint demands a sound state with all its objects at an index, and returns its digest.
func (s *scenario) verifyPoint(ctx context.Context, index uint64) string {
	v, err := s.verify(ctx, "--to", fmt.Sprint(index))
	must.Hold(err == nil, "%s: %w", wrongReplay, err)
	must.Hold(v.State.Err() == nil, "%s: at index %d: %w", wrongReplay, index, v.State.Err())
	must.Hold(v.Objects.Complete(), "%s: at index %d: %+v", objectGone, index, v.Objects)
	return v.Point.Digest
}

// checkWindow checks the archive of a cluster that was killed at a time.
func (s *scenario) checkWindow(ctx context.Context, killed time.Time) {
	g := s.current
	listed := s.bucket.archiveOf(ctx, g.id)
	must.Hold(len(listed.Ranges) > 0, "%s: %+v", shortWindow, listed)
	var points []sample
	for _, p := range g.load.sampled() {
		index := p.state.AppliedIndex
		if slices.ContainsFunc(listed.Ranges, func(r archive.Range) bool { return r.First <= index && index <= r.Last }) {
			points = append(points, p)
		} else if !g.disturbed && index <= listed.Tail { // an entry is stamped before it is committed, hence the margin
			must.Hold(killed.Sub(p.at) > window/2, "%s: index %d was %s old, and the archive has %v",
				shortWindow, index, killed.Sub(p.at), listed.Ranges)
		}
	}
	s.verifyPoint(ctx, listed.Ranges[0].First)
	s.verifyPoint(ctx, listed.Ranges[len(listed.Ranges)-1].Last)
	chosen := s.Random.Perm(len(points))[:min(randomPoints, len(points))]
	for _, i := range chosen {
		want := points[i].state
		got := s.verifyPoint(ctx, want.AppliedIndex)
		must.Hold(got == want.Digest, "%s: index %d has digest %s, and had %s", wrongReplay, want.AppliedIndex, got, want.Digest)
	}
	s.Say("  floor %d, newest entry %d: both ends have their objects, and %d points between also their digests",
		listed.Floor, listed.Tail, len(chosen))
}

// checkOwner demands that, of all clusters that were started or restored, only the newest has not been ended.
func (s *scenario) checkOwner(ctx context.Context, owner *generation) {
	for _, listed := range must.Get(archive.Inspect(ctx, s.bucket.objects)) {
		if listed.ClusterID == owner.id {
			must.Hold(!listed.Ended, "the restored cluster %s has been ended", owner.id)
		} else if slices.ContainsFunc(s.all, func(g *generation) bool { return g.id == listed.ClusterID }) {
			must.Hold(listed.Ended, "%s: clusters %s and %s", twoOwners, listed.ClusterID, owner.id)
		}
	}
}

// checkLosses holds a restored cluster against all that was ever acknowledged.
func (s *scenario) checkLosses(ctx context.Context, next *generation, lostAt time.Time) {
	lost := must.Get(s.acks.settle(readAll(ctx, next, s.acks)))
	var age time.Duration
	if lost.count > 0 {
		for _, p := range s.current.load.sampled() {
			must.Hold(p.index > next.from.Index || p.at.Before(lost.ackedAt), "%s: %s was acknowledged by index %d, and is missing at %d",
				notAPrefix, lost.oldest, p.index, next.from.Index)
		}
		age = max(0, lostAt.Sub(lost.ackedAt))
		must.Hold(age <= objective, "%s: %s was acknowledged %s before the disks were lost", lossTooLarge, lost.oldest, age)
	}
	kept := map[string]int{}
	for i := range s.acks.all() {
		kept[i.kind]++
	}
	must.Hold(len(kept) == 5, "records, updates, transactions, group offsets or users were never acknowledged: %v", kept)
	s.Say("  restored index %d with %d records, %d updates, %d committed records, %d group offsets and %d users; "+
		"%d later ones are lost, from %s before the loss on",
		next.from.Index, kept[kindRecord], kept[kindUpdate], kept[kindCommitted],
		kept[kindOffset], kept[kindUser], lost.count, report.Short(age))
}

// checkEnd waits for a cluster that outlived its restore to notice, and then destroys it.
func (s *scenario) checkEnd(ctx context.Context, next *generation) {
	old := s.current
	err := must.Try(func() { must.Await(ctx, "the old cluster to end", func() bool { return old.ended(ctx) }) })
	must.Hold(err == nil, "%s: %w", twoOwners, err)
	for _, n := range old.Nodes {
		must.Await(ctx, "node "+n.ID+" to name the new owner", func() bool { return strings.Contains(must.Get(n.NotReady(ctx)), next.id) })
	}
	floor := old.floor(ctx)
	must.Hold(floor <= next.from.Index, "%s: the old cluster committed floor %d, and index %d was restored",
		floorTooHigh, floor, next.from.Index)
	old.destroy()
	v := must.Get(s.verify(ctx))
	must.Hold(v.Objects.Complete(), "%s: after the old cluster's end: %+v", objectGone, v.Objects)
}

// unmerged counts the live objects of earlier clusters that no merger or compactor wrote.
func unmerged(ctx context.Context, g *generation) (n int) {
	for after := ""; ; {
		page := must.Get(g.client.ListFiles(ctx, &ops.ListFilesRequest{After: after, Limit: 1000, State: "uploaded"}))
		for _, f := range page.Files {
			if !strings.HasPrefix(f.ObjectKey, g.id) && !strings.Contains(f.ObjectKey, "/merged/") &&
				!strings.Contains(f.ObjectKey, "/compacted/") {
				n++
			}
		}
		if after = page.Next; after == "" {
			return n
		}
	}
}

func (s *scenario) checkMerged(ctx context.Context) {
	err := localcluster.Within(ctx, localcluster.Patience/2, "the merger", func() (bool, error) {
		return unmerged(ctx, s.current) == 0, nil
	})
	must.Hold(err == nil, "%s: %w", notMerged, err)
}

package archive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/archive/internal/replay"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/store"
)

// EndFinder reads from the archives of a prefix how far the partitions of a restored state have grown since that state. A restore or
// recovery puts its offset gaps above those end offsets. EndFinder also reads the holds of later backups.
type EndFinder struct {
	Objects objectstore.Store
	// Notice is called with a message for the operator if an archive cannot be read, or has the holds of later backups.
	Notice func(string)

	mirrorSource objectstore.Store // nil unless Objects is a copy whose source can be read

	ownCluster  string // the new cluster, whose claim has no archive yet
	isAtTailOf  string // the cluster whose newest archived state is the restored state, if any
	restoredAt  uint64 // the index of the restored state
	formerClaim uint64 // the claim of the restored state's cluster
}

// Find implements datadir.GapOptions.FindEnds. Find replays the archive of the state's own cluster, and the archives of all later owners.
// Earlier owners need no replay, because the state's own gaps are above their offsets.
//
// An unreadable archive must not prevent a restore, so Find fails only if ctx is done or the state is unreadable. The gaps then rest on the
// remaining end offsets and the time since.
func (f EndFinder) Find(ctx context.Context, state *store.Store, workDir string, ends *datadir.KnownEnds) error {
	err := state.View(func(tx *store.ReadTx) error {
		lineage, err := tx.Lineage()
		f.restoredAt = tx.Meta().AppliedIndex
		f.formerClaim = lineage.Claim
		if err != nil || f.isAtTailOf == "" {
			return err
		}
		return ends.AddState(tx)
	})
	if err != nil {
		return err
	}
	if err := f.addOwners(ctx, workDir, ends); err != nil {
		return err
	}
	if f.mirrorSource != nil {
		if err := f.addMirrorSource(ctx, workDir, ends); err != nil {
			return err
		}
	}
	return state.View(func(tx *store.ReadTx) error {
		later, err := ends.LaterHolds(tx, time.Now().UnixMilli())
		if len(later) > 0 {
			f.Notice(describeKeptHolds(later))
		}
		return err
	})
}

// sourceReplayTimeout bounds the replay at a mirror's source, which may be the bucket that is failing.
const sourceReplayTimeout = time.Minute

// addMirrorSource adds the end offsets that the mirror had not copied yet. The holds at the source concern only that bucket.
func (f EndFinder) addMirrorSource(ctx context.Context, workDir string, ends *datadir.KnownEnds) error {
	bounded, cancel := context.WithTimeout(ctx, sourceReplayTimeout)
	defer cancel()
	holds := ends.Holds
	f.Objects, f.isAtTailOf = f.mirrorSource, ""
	if f.addOwners(bounded, workDir, ends) != nil && ctx.Err() == nil {
		f.Notice("warning: the offset gaps are estimated without the source's archive, which could not be read within a minute")
	}
	ends.Holds = holds
	return ctx.Err()
}

// addOwners adds the end offsets from the archives of all owners from f.formerClaim on. addOwners fails only if ctx is done.
func (f EndFinder) addOwners(ctx context.Context, workDir string, ends *datadir.KnownEnds) error {
	owners, err := layout.Bucket{Objects: f.Objects}.Owners(ctx)
	if err != nil && ctx.Err() == nil {
		f.Notice(fmt.Sprintf("warning: the offset gaps are estimated without the archive: %v", err))
	}
	path := filepath.Join(workDir, "ends.db")
	defer os.Remove(path) //nolint:errcheck // the caller removes the directory
	for _, owner := range owners {
		if owner.Number < f.formerClaim || owner.ClusterID == f.ownCluster || owner.ClusterID == f.isAtTailOf {
			continue
		}
		err := f.addOwner(ctx, owner, path, ends)
		if err == nil || ctx.Err() != nil {
			continue
		}
		if owner.Number > f.formerClaim {
			ends.UnseenRestores++
		}
		if !errors.Is(err, layout.ErrNoArchive) {
			f.Notice(fmt.Sprintf("warning: the offset gaps are estimated without the end of the archive of cluster %s: %v",
				owner.ClusterID, err))
		}
	}
	return ctx.Err()
}

// addOwner adds the end offsets from the archive of one owner. path is the scratch state.
func (f EndFinder) addOwner(ctx context.Context, owner layout.Owner, path string, ends *datadir.KnownEnds) error {
	c, err := replay.Source{Objects: f.Objects, ClusterID: owner.ClusterID}.Catalog(ctx)
	if err != nil {
		return err
	}
	// The newest state is not enough, because it does not have the topics that were deleted. Undoing such a deletion is a common reason for
	// a restore, so the replay covers every entry after the restored state.
	bases := c.CompleteBases()
	first := bases[0].Index
	for _, b := range bases {
		if owner.Number == f.formerClaim && b.Index <= f.restoredAt {
			first = b.Index
		}
	}
	err = f.replayFrom(ctx, c, first, path, ends)
	if newest := bases[len(bases)-1].Index; err != nil && newest != first { // a newer base may follow the missing or corrupt part
		return f.replayFrom(ctx, c, newest, path, ends)
	}
	return err
}

// replayFrom replays an archive from the base at an index, and adds the end offsets of the last state that the replay reaches. The holds
// of that state replace those of earlier owners, which a later owner has inherited or released.
func (f EndFinder) replayFrom(ctx context.Context, c *layout.Catalog, base uint64, path string, ends *datadir.KnownEnds) error {
	r, err := replay.Open(ctx, replay.Source{Objects: f.Objects, ToIndex: base}, c, path)
	if err != nil {
		return err
	}
	r.BeforePurge = ends.AddDeletedLogs
	err = r.Continue(ctx, replay.Source{Objects: f.Objects}, c)
	holds, holdsErr := holdsOf(r.State)
	if holdsErr == nil {
		ends.Holds = holds
	}
	return errors.Join(err, holdsErr, r.State.View(ends.AddState), r.State.Close())
}

package archive

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/store"
)

// A restore or recovery without an object store only estimates its offset gaps. So the claim of a read-only cluster replays the archives
// that the claim discards, compares their end offsets with the gaps, and keeps the holds of later backups.

const (
	// claimReplayWait is how long one claim waits for the replay. The response must arrive within a client's attempt timeout.
	claimReplayWait = 7 * time.Second
	// claimWorkDir is the subdirectory of the data directory that holds the replayed state. A container may have no other writable path.
	claimWorkDir = "claiming"
)

// claimReplay is a replay that runs in the background, because a large archive takes longer than a request may.
type claimReplay struct {
	done chan struct{} // closed once ends and err are final
	ends datadir.KnownEnds
	err  error
}

// succeedArchives prepares a read-only cluster to replace the owner. succeedArchives fails if an offset gap is too short, and otherwise
// adds the holds of the owner's later backups.
func (t *term) succeedArchives(ctx context.Context) error {
	ends, err := t.archivedEnds(ctx)
	if err != nil {
		return err
	}
	if err := t.checkArchivedEnds(ctx, ends); err != nil {
		return err
	}
	return t.addLaterHolds(ctx, ends)
}

// addLaterHolds commits the holds that the state is missing. The holds must precede the takeover, after which the cluster deletes objects.
func (t *term) addLaterHolds(ctx context.Context, ends *datadir.KnownEnds) error {
	var later store.Holds
	var canNarrow bool
	_, err := t.node.View(ctx, raftnode.ReadOptions{}, func(tx *store.ReadTx) (err error) {
		canNarrow = tx.Meta().FeatureLevel >= store.NarrowHoldLevel
		later, err = ends.LaterHolds(tx, t.node.Now().UnixMilli())
		return err
	})
	for i := 0; i < len(later) && err == nil; i++ {
		update := ops.UpdateHolds{NowMs: later[i].From, Until: later[i].Until} // NowMs is the start of the new hold
		if canNarrow {
			update.Narrow = store.Hold{From: later[i].From, Until: later[i].Until}
		}
		_, err = t.node.Propose(ctx, &update)
	}
	return err
}

// checkArchivedEnds returns an error if an archive shows that the offset gap of a partition is too short.
func (t *term) checkArchivedEnds(ctx context.Context, ends *datadir.KnownEnds) error {
	var short *datadir.ShortGap
	_, err := t.node.View(ctx, raftnode.ReadOptions{}, func(tx *store.ReadTx) (err error) {
		short, err = ends.FindShortGap(tx)
		return err
	})
	if err != nil || short == nil {
		return err
	}
	return ops.Errorf(ops.InvalidRequest, "this cluster might reuse offsets, because %s-%d continues at offset %d, and had reached offset "+
		"%d in an earlier cluster: %s", short.Topic, short.Partition, short.NextOffset, short.KnownEnd, offsetGapRemedy)
}

// archivedEnds returns the end offsets in the archives of all other clusters. If the replay takes too long, archivedEnds fails, and the
// next call continues to wait for the same replay. The caller rejects a claim if the owner has run since the restore, so the result of an
// earlier replay is still valid.
func (t *term) archivedEnds(ctx context.Context) (*datadir.KnownEnds, error) {
	if t.claimReplay == nil {
		t.claimReplay = t.startClaimReplay()
	}
	select {
	case <-t.claimReplay.done:
		finished := t.claimReplay
		t.claimReplay = nil
		return &finished.ends, finished.err
	case <-time.After(claimReplayWait):
		return nil, ops.Errorf(ops.InvalidRequest, "nothing was changed, because the leader is still comparing the offsets with the "+
			"previous owner's archive: run cpnode archive claim again in a minute")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// startClaimReplay starts a replay that ends with the term at the latest. Run waits for the replay.
func (t *term) startClaimReplay() *claimReplay {
	r := &claimReplay{done: make(chan struct{})}
	finder := EndFinder{Objects: t.bucket.Objects, Notice: func(text string) { t.logger.Warn(text) }, ownCluster: string(t.at)}
	workDir := filepath.Join(t.node.DataDir(), claimWorkDir)
	go func() {
		defer close(r.done)
		if r.err = os.MkdirAll(workDir, 0o700); r.err == nil { // a crash may have left the directory
			r.err = errors.Join(finder.addOwners(t.ctx, workDir, &r.ends), os.RemoveAll(workDir))
		}
	}()
	return r
}

package server

import (
	"context"
	"errors"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/highwater"
	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// This file keeps two copies of one cluster from deleting each other's objects. A copy here is a cluster that was started from
// copied data directories, such as a disk snapshot. It has the same cluster id, so it would take the original's later objects for
// orphans.
//
// The high-water mark, or the mark, is an object that names the cluster's newest file. It is unrelated to Kafka's high watermark. A
// leader whose state lacks that file is an old copy, and writes a second object, the verdict, which stops all deletion until an
// operator runs cpnode archive claim. See package highwater.

// highWaterPoll is how soon the mark is updated after the first commit that follows a pause. Later updates wait for the archive's
// interval.
const highWaterPoll = 100 * time.Millisecond

// newHighWater returns the keeper that checks for copies, or nil without a durable store.
func (s *Server) newHighWater() *highwater.Keeper {
	if !s.config.durableStore() {
		return nil
	}
	return &highwater.Keeper{
		Objects: s.guarded, ClusterID: s.clusterID,
		View: func(ctx context.Context, fn func(*store.ReadTx) error) error {
			_, err := s.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Linearizable}, fn)
			return err
		},
	}
}

// startHighWater has the leader keep the mark up to date if there is an erasure bound. The bound requires orphans to be deleted, and
// without an archive only the mark shows that this is safe.
func (w *workerSet) startHighWater() {
	if w.highWater == nil || w.config.erasureBound() == 0 {
		return
	}
	w.node.WhileLeading(w.keepHighWater)
	w.onClose(func() error {
		ctx, cancel := w.exit.withTimeout(flushTimeout)
		defer cancel()
		if w.node.LeaderID() == w.config.Node.NodeID && w.needsHighWater() {
			_, err := w.highWater.Advance(ctx)
			w.warnOfHighWater(err)
		}
		return nil
	})
}

// writesArchive reports whether the cluster has an archive, or is about to.
func (s *Server) writesArchive() bool {
	return s.config.archives() && s.node.Lineage().Archive != store.ArchiveAbandoned
}

// needsHighWater reports whether the mark must be maintained, which is so if the cluster has no archive that would reveal a copy.
func (s *Server) needsHighWater() bool {
	state := s.node.Lineage().Archive
	return !s.writesArchive() && (state == store.ArchiveNone || state == store.ArchiveAbandoned)
}

// keepHighWater updates the mark after commits, until ctx ends. It first compares the mark with the state at once, because an old
// copy can be recognized only until its own file ids have passed the mark.
func (s *Server) keepHighWater(ctx context.Context) {
	lines := lograte.Lines{For: time.Hour}
	var marked uint64
	for due := true; ctx.Err() == nil; {
		pause, newest := highWaterPoll, s.newestFile(ctx)
		if !s.needsHighWater() {
			due = true
		} else if due || newest != marked {
			_, err := s.highWater.Advance(ctx)
			marked, due, pause = newest, err != nil, s.config.Archive.Interval
			if err != nil && ctx.Err() == nil {
				lines.Say(err.Error(), func() { s.warnOfHighWater(err) })
			}
		}
		sleep.For(ctx, pause)
	}
}

// newestFile returns the id of the newest file, or 0 if the state cannot be read. The next update of the mark then reports why.
func (s *Server) newestFile(ctx context.Context) (id uint64) {
	_ = s.viewState(ctx, func(tx *store.ReadTx) error {
		id = tx.Meta().LastFileID
		return nil
	})
	return id
}

func (s *Server) warnOfHighWater(err error) {
	switch {
	case errors.Is(err, highwater.ErrCopied):
		s.logger.Error("no objects are deleted", "reason", err)
	case err != nil:
		s.logger.Warn("the marker for the newest file was not written to the object store", "error", err)
	}
}

// checkNoCopy returns an error if two copies of the cluster have run, or if that cannot be checked. It precedes each deletion,
// because what one copy has merged or expired, the other may still need. A verdict also counts if the erasure bound has since
// been turned off, or the archive enabled.
func (s *Server) checkNoCopy(ctx context.Context) error {
	if s.highWater == nil {
		return nil
	}
	return s.highWater.Check(ctx)
}

// unlessCopied returns the object store that the file cleaner is given. It is a safety layer, which runs checkNoCopy before each
// request. The cleaner treats a failed check as a failed deletion, and retries it.
func (s *Server) unlessCopied() objectstore.Store {
	return objectstore.Intercept(s.guarded, func(ctx context.Context, _ objectstore.Request, do func() error) error {
		if err := s.checkNoCopy(ctx); err != nil {
			return err
		}
		return do()
	})
}

// knowsOfCopy reports whether this node has found that two copies of the cluster have run. It makes no request.
func (s *Server) knowsOfCopy() bool { return s.highWater != nil && s.highWater.Copied() }

// reportCopy adds to the status that two copies have run, if so. A cluster that owns the archive is not reported as forked, because
// cpnode archive claim alone resolves its problem.
func (s *Server) reportCopy(status *api.ArchiveStatus) {
	if s.knowsOfCopy() && !status.Forked {
		status.Problem = highwater.ErrCopied.Error()
		status.Forked = s.node.Lineage().Archive != store.ArchiveOwned
	}
}

// resetHighWater removes the verdict, if there is one. It is called after cpnode archive claim, with which the operator has chosen
// this copy.
func (s *Server) resetHighWater(ctx context.Context) error {
	err := s.highWater.Check(ctx)
	if errors.Is(err, highwater.ErrCopied) {
		return s.highWater.Reset(ctx)
	}
	return err
}

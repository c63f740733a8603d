package server

import (
	"context"
	"errors"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/highwater"
	"github.com/cpnode/cpnode/internal/lograte"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// highWaterPoll is how soon the first commit after a pause is marked. Later ones wait for the archive's interval.
const highWaterPoll = 100 * time.Millisecond

// startHighWater keeps the mark that lets an erasure bound delete orphans without an archive.
func (w *workerSet) startHighWater() {
	if !w.config.durableStore() {
		return
	}
	w.highWater = &highwater.Keeper{
		Objects: w.guarded, ClusterID: w.clusterID,
		View: func(ctx context.Context, fn func(*store.ReadTx) error) error {
			_, err := w.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Linearizable}, fn)
			return err
		},
	}
	if w.config.Merge.MaxDeadAge <= 0 {
		return
	}
	w.node.WhileLeading(w.keepHighWater)
	w.onClose(func() error {
		ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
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
	return s.config.archives() && s.node.FeatureLevel() >= ops.ArchiveLevel && s.node.Lineage().Archive != store.ArchiveAbandoned
}

func (s *Server) needsHighWater() bool {
	state := s.node.Lineage().Archive
	return !s.writesArchive() && (state == store.ArchiveNone || state == store.ArchiveAbandoned)
}

// keepHighWater compares the mark with the state at once, before the file ids of an old copy pass it, and then after commits.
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

// newestFile is 0 if the state cannot be read. The next attempt to move the mark then says why.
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
		s.logger.Warn("the mark of the newest file was not written to the object store", "error", err)
	}
}

// checkNoCopy precedes each deletion: what one copy has merged or expired, the other may still need. A verdict counts also if the
// bound was removed or the archive enabled since.
func (s *Server) checkNoCopy(ctx context.Context) error {
	if s.highWater == nil {
		return nil
	}
	return s.highWater.Check(ctx)
}

// unlessCopied returns the file cleaner's store. A check that fails counts there as a failed deletion, which is retried.
func (s *Server) unlessCopied() objectstore.Store {
	return objectstore.Intercept(s.guarded, func(ctx context.Context, _ objectstore.Request, do func() error) error {
		if err := s.checkNoCopy(ctx); err != nil {
			return err
		}
		return do()
	})
}

func (s *Server) knowsOfCopy() bool { return s.highWater != nil && s.highWater.Copied() }

// reportCopy adds the mark's verdict to the status. An owner is not reported as forked, since a claim alone is the cure.
func (s *Server) reportCopy(status *api.ArchiveStatus) {
	if s.knowsOfCopy() && !status.Forked {
		status.Problem = highwater.ErrCopied.Error()
		status.Forked = s.node.Lineage().Archive != store.ArchiveOwned
	}
}

// resetHighWater follows a claim, by which the operator has chosen this state.
func (s *Server) resetHighWater(ctx context.Context) error {
	err := s.highWater.Check(ctx)
	if errors.Is(err, highwater.ErrCopied) {
		return s.highWater.Reset(ctx)
	}
	return err
}

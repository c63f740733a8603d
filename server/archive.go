package server

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// DefaultArchiveWindow is how long a cluster with an archive keeps the objects of deleted records, and so how far
// back it can be restored.
const DefaultArchiveWindow = time.Hour

var errComparingHistory = errors.New("this node is comparing its state with the archive in the object store")

// durableStore reports whether the node has a store that can hold an archive.
func (c *Config) durableStore() bool {
	_, inMemory := c.Objects.(*objectstore.Memory)
	return c.hasObjectStore() && !inMemory && (c.Objects != nil || c.ObjectStore.Type != objectstore.TypeMemory)
}

func (c *Config) archives() bool { return c.Archive.Enable && c.durableStore() && c.runs(archiver) }

// startArchiver runs the archiver wherever there is a durable store: even a disabled one must notice an owner or the
// cluster's end.
func (w *workerSet) startArchiver() {
	if !w.config.durableStore() {
		w.unavailable(archiver, "needs a durable object store; set one on all nodes and restart them")
		return
	}
	config := w.config.Archive
	config.Enable = w.config.archives()
	a := archive.NewArchiver(config, w.node, w.observed, w.logger, w.registry)
	w.archiver = a
	w.hasComparedHistory.Store(new(a.HasCompared))
	w.node.WhileLeading(a.Run)
	w.background(a.CompareAsFollower)
	w.node.WhileLeading(w.warnOfAbandonedArchive)
	if !w.config.runs(fileCleaner) {
		w.leadUntilClose(w.raiseFloorForOthers)
	}
	w.hooks.RunOnce[archiver] = func(ctx context.Context) ([]api.WorkerTotal, error) {
		index, err := a.RunOnce(ctx)
		if err != nil {
			return nil, archiveError(err)
		}
		return []api.WorkerTotal{{Name: "archived_index", Value: int64(index)}}, nil
	}
	w.hooks.Archive = api.ArchiveHooks{
		Status: func() api.ArchiveStatus {
			status := archiveStatus(w.node.Lineage(), a.Status())
			status.KeepsEarlierObjects = w.cleanup.sparing.Load()
			status.Location = w.config.storeLocation()
			status.Owner = cmp.Or(w.ownStore.otherOwner(), status.Owner)
			status.Disabled = w.node.Lineage().Archive == store.ArchiveOwned && !w.config.archives()
			w.reportCopy(&status)
			return status
		},
		CheckClaim: w.checkClaim,
		Mirrored:   w.mirroredCluster,
		Claim: func(ctx context.Context) error {
			if err := a.Claim(ctx); err != nil {
				return archiveError(err)
			}
			w.ownStore.owner.Store("")
			err := w.resetHighWater(ctx)
			awaitFirstBase(ctx, a)
			return archiveError(err)
		},
		Abandon: func(ctx context.Context) error {
			if err := w.checkAbandon(ctx); err != nil {
				return err
			}
			return archiveError(a.Abandon(ctx))
		},
	}
	w.onClose(func() error {
		ctx, cancel := w.exit.withTimeout(flushTimeout)
		defer cancel()
		if err := a.Flush(ctx); err != nil {
			w.logger.Warn("the last changes were not archived", "error", err)
		}
		return nil
	})
}

// awaitFirstBase keeps a stop right after a claim from leaving the new owner without an archive. The base of a large state goes on
// in the background.
func awaitFirstBase(ctx context.Context, a *archive.Archiver) {
	const limit = 3 * time.Second
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	_, _ = a.RunOnce(ctx) // the claim holds, and the status names any problem
}

// warnOfAbandonedArchive is for the operator who has enabled the archive, and expects that to start it.
func (s *Server) warnOfAbandonedArchive(context.Context) {
	if s.config.archives() && s.node.Lineage().Archive == store.ArchiveAbandoned {
		s.logger.Warn("nothing is archived although archive.enable is true, because the archive was abandoned, " +
			"or the prefix was claimed while it was off: run cpnode archive claim to start it")
	}
}

func archiveStatus(l store.Lineage, s archive.Status) api.ArchiveStatus {
	status := api.ArchiveStatus{
		State: l.Archive.String(), Owner: l.Other, FloorIndex: int64(l.Floor), ArchivedIndex: int64(s.Index), Problem: s.Problem,
		LagMs:     (s.Lag + time.Millisecond - 1).Milliseconds(), // rounded up, because 0 means up to date
		Forked:    s.Forked && l.Archive == store.ArchiveOwned,   // the problem outlasts archive abandon by one step
		StoreFull: s.StoreFull,
	}
	switch {
	case l.Forked():
		status.Owner = ""
		status.Forked = true
	case l.Archive == store.ArchiveRestored:
		status.Owner = ""
	case l.Archive == store.ArchiveOwned && s.Index == 0: // a new leader has not listed the archive yet
		status.LagMs = max(status.LagMs, 1)
	}
	return status
}

// archiveError passes the store's error on to the operator who asked, which the API does only for an *ops.Error.
func archiveError(err error) error {
	if _, known := errors.AsType[*ops.Error](err); err == nil || known || errors.Is(err, raftnode.ErrNotLeader) {
		return err
	}
	return ops.Errorf(ops.Internal, "archive: %v", err)
}

// window returns how long the objects of deleted records are kept: the file cleaner's grace period, or the time for which the
// archive can restore past states, if the cluster owns an archive and that is longer.
func (s *Server) window() time.Duration {
	if s.node.Lineage().Archive == store.ArchiveOwned {
		return max(s.config.FileCleaner.Retention, s.config.ArchiveWindow)
	}
	return s.config.FileCleaner.Retention
}

// raiseFloorForOthers does the file cleaner's part where another process deletes the objects.
func (s *Server) raiseFloorForOthers(ctx context.Context) {
	for sleep.For(ctx, s.config.FileCleaner.Interval) == nil {
		if err := s.archiver.RaiseFloor(ctx, s.node.Now().Add(-s.window()).UnixMilli()); err != nil && ctx.Err() == nil {
			s.logger.Warn("the archive's floor was not raised", "error", err)
		}
	}
}

package server

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// cleanup is the control plane that the file cleaner is given. It is a safety layer: it removes from the cleaner's listings the
// files whose objects must stay for reasons that only the server knows. The comment of package purger lists all such safeguards.
//
// The window (Server.window) is the time for which the objects of deleted records are kept. The archive's floor is the oldest log
// index to which the cluster can be restored; an object is kept until no state from the floor on refers to it.
type cleanup struct {
	*api.Embedded
	server  *Server
	sparing atomic.Bool // objects of an earlier cluster id are due, and are kept
	lines   lograte.Lines
}

// GetFilesToDelete returns the files that were marked for deletion before the window, except those whose objects may belong to
// another cluster. It first raises the archive's floor to the start of the window, since no file is listed until the floor has
// passed it.
func (c *cleanup) GetFilesToDelete(
	ctx context.Context, r *ops.GetFilesToDeleteRequest, opts ...api.Option,
) (*ops.GetFilesToDeleteResponse, error) {
	s := c.server
	request := *r
	// The cleaner has already subtracted its own grace period, Retention, so only the rest of the window is subtracted here.
	request.MarkedBefore -= (s.window() - s.config.FileCleaner.Retention).Milliseconds()
	if s.archiver != nil {
		if s.node.Lineage().Archive == store.ArchiveRestored { // the objects may belong to an owner that is not yet known
			return &ops.GetFilesToDeleteResponse{}, nil
		}
		if err := s.archiver.RaiseFloor(ctx, request.MarkedBefore); err != nil {
			return nil, archiveError(err)
		}
	}
	response, err := c.Embedded.GetFilesToDelete(ctx, &request, opts...)
	if err != nil {
		return nil, err
	}
	// This node has seen evidence that two copies of the cluster have run (high_water.go). An operator may have resolved that
	// through another leader since, so the object store is read again.
	if s.knowsOfCopy() {
		if err := s.checkNoCopy(ctx); err != nil {
			return nil, ops.Errorf(ops.Internal, "no objects are deleted: %v", err)
		}
	}
	spared := c.spared()
	if !slices.ContainsFunc(response.Files, spared) {
		c.sparing.Store(false)
		return response, nil
	}
	request.Limit = 0 // so that spared files do not hide those behind them
	if response, err = c.Embedded.GetFilesToDelete(ctx, &request, opts...); err != nil {
		return nil, err
	}
	response.Files = slices.DeleteFunc(response.Files, spared)
	if r.Limit > 0 {
		response.Files = response.Files[:min(int64(len(response.Files)), r.Limit)]
	}
	return response, nil
}

// ListFiles returns only files that GetFilesToDelete would list too. The file cleaner uses this list instead when too many deletions
// fail, and must still respect the holds of backups, the window and the archive's floor.
func (c *cleanup) ListFiles(ctx context.Context, r *ops.ListFilesRequest, opts ...api.Option) (*ops.ListFilesResponse, error) {
	response, err := c.Embedded.ListFiles(ctx, r, opts...)
	if err != nil {
		return nil, err
	}
	response.Files, err = c.keepDeletable(ctx, response.Files)
	return response, err
}

// keepDeletable removes the files whose objects the file cleaner may not delete yet.
func (c *cleanup) keepDeletable(ctx context.Context, files []ops.FileInfo) ([]ops.FileInfo, error) {
	now := c.server.node.Now()
	spared := c.spared()
	before := c.server.node.MarkedBefore(now.Add(-c.server.window()).UnixMilli())
	deletable := map[string]bool{}
	err := c.server.viewState(ctx, func(tx *store.ReadTx) error {
		holds, err := tx.Holds()
		for i := 0; i < len(files) && err == nil; i++ {
			key := files[i].ObjectKey
			deletable[key], err = ops.MayDelete(tx, key, before, holds, now.UnixMilli())
		}
		return err
	})
	return slices.DeleteFunc(files, func(f ops.FileInfo) bool {
		return !deletable[f.ObjectKey] || spared(ops.FileToDelete{ObjectKey: f.ObjectKey})
	}), err
}

// mayHaveDeleted reports whether the file cleaner has deleted an object, or may be deleting it now. The cleaner removes a file's row
// only after the object, so the row alone does not tell.
func (c *cleanup) mayHaveDeleted(ctx context.Context, key string) (bool, error) {
	due, err := c.keepDeletable(ctx, []ops.FileInfo{{ObjectKey: key}})
	if len(due) > 0 || err != nil {
		return err == nil, err
	}
	_, isKnown, err := c.server.findObject(ctx, key)
	return err == nil && !isKnown, err
}

// ListsOnlyDeletableFiles tells the file cleaner that ListFiles applies those checks, so that it need not repeat them.
func (*cleanup) ListsOnlyDeletableFiles() {}

// spared returns a function that reports whether a file's object must be kept because another cluster wrote it. The cluster that
// this one was restored from may still be running, and may still refer to the object.
func (c *cleanup) spared() func(ops.FileToDelete) bool {
	s := c.server
	own := s.node.Status().ClusterID
	inherits := s.node.Lineage().Inherits
	return func(f ops.FileToDelete) bool {
		if s.config.PrivateObjects {
			return !strings.HasPrefix(f.ObjectKey, broker.ObjectPrefix(own))
		}
		cluster, isBrokerKey := ops.ClusterOfKey(f.ObjectKey)
		if !isBrokerKey || cluster == own || inherits || s.archiver == nil {
			return false
		}
		c.sparing.Store(true)
		c.lines.Say("", func() {
			s.logger.Warn("objects of an earlier cluster are not deleted, because it may still be running; "+
				"once it is gone, run cpnode archive claim", "cluster", cluster)
		})
		return true
	}
}

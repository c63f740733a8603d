package server

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/internal/lograte"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// cleanup is the control plane as the file cleaner sees it.
type cleanup struct {
	*api.Embedded
	server  *Server
	sparing atomic.Bool // objects of an earlier cluster id are due, and are kept
	lines   lograte.Lines
}

// GetFilesToDelete raises the archive's floor as far as the window allows, and leaves out the files whose objects are
// not this cluster's to delete.
func (c *cleanup) GetFilesToDelete(
	ctx context.Context, r *ops.GetFilesToDeleteRequest, opts ...api.Option,
) (*ops.GetFilesToDeleteResponse, error) {
	s, request := c.server, *r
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
	if s.knowsOfCopy() { // another leader may have reset the verdict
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

// spared returns the test for files that stay. The cluster that this one was restored from may still be running.
func (c *cleanup) spared() func(ops.FileToDelete) bool {
	s := c.server
	own, inherits := s.node.Status().ClusterID, s.node.Lineage().Inherits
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

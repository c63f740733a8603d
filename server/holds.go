package server

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// deletionHooks tell the API how long objects last, and how long a backup may hold them.
func (s *Server) deletionHooks() api.DeletionHooks {
	hooks := api.DeletionHooks{LongestHold: s.config.longestHold()}
	if s.objects != nil && s.config.runs(fileCleaner) {
		hooks.Grace = s.window
	}
	return hooks
}

// longestHold is the longest grace period that validateDeadAge would accept, or 0 without an erasure bound.
func (c *Config) longestHold() time.Duration {
	if c.Merge.MaxDeadAge == 0 {
		return 0
	}
	return max(c.Merge.MaxDeadAge/4-c.FileCleaner.Interval-c.Merge.Interval, time.Millisecond)
}

// ListFiles returns only files that GetFilesToDelete would list too. The file cleaner walks this list instead when too many
// deletions fail, and must not pass over holds, the window or the archive's floor then.
func (c *cleanup) ListFiles(ctx context.Context, r *ops.ListFilesRequest, opts ...api.Option) (*ops.ListFilesResponse, error) {
	response, err := c.Embedded.ListFiles(ctx, r, opts...)
	if err != nil {
		return nil, err
	}
	now, spared := c.server.node.Now(), c.spared()
	before := c.server.node.MarkedBefore(now.Add(-c.server.window()).UnixMilli())
	deletable := map[string]bool{}
	err = c.server.viewState(ctx, func(tx *store.ReadTx) error {
		holds, err := tx.Holds()
		before = holds.Limit(before, now.UnixMilli())
		for i := 0; i < len(response.Files) && err == nil; i++ {
			key := response.Files[i].ObjectKey
			deletable[key], err = ops.MayDelete(tx, key, before)
		}
		return err
	})
	response.Files = slices.DeleteFunc(response.Files, func(f ops.FileInfo) bool {
		return !deletable[f.ObjectKey] || spared(ops.FileToDelete{ObjectKey: f.ObjectKey})
	})
	return response, err
}

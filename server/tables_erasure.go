package server

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables"
)

// maxRowCounts bounds the counts that run at once on a node, since each takes a core and reads whole columns.
const maxRowCounts = 2

func (s *Server) tableHooks() api.TableHooks {
	if s.tableStore == nil {
		return api.TableHooks{}
	}
	counter := &rowCounter{store: *s.tableStore, running: make(chan struct{}, maxRowCounts)}
	return api.TableHooks{CountRows: counter.count, Keep: func() time.Duration { return max(s.snapshotRetention(), s.window()) }}
}

type rowCounter struct {
	store   tables.Store
	running chan struct{}
}

func (c *rowCounter) count(ctx context.Context, t *ops.TableInfo, r *api.CountTableRowsRequest) (*api.CountTableRowsResponse, error) {
	select {
	case c.running <- struct{}{}:
		defer func() { <-c.running }()
	default:
		return nil, ops.Errorf(ops.Overloaded, "the node is already counting the rows of %d erasures; try again", maxRowCounts)
	}
	count, err := c.store.CountRows(ctx, t, r.Erasure(), r.After)
	if err == nil {
		columns := append([]string{}, count.Columns...)
		return &api.CountTableRowsResponse{Columns: columns, Rows: count.Rows, Unsearched: count.Unsearched, Next: count.Next}, nil
	}
	if _, hasCode := errors.AsType[*ops.Error](err); hasCode || ctx.Err() != nil {
		return nil, err
	}
	return nil, ops.Errorf(ops.Internal, "the table's files cannot be read: %v", err) // without a code, the caller would not see why
}

// sweeperPlane returns the control plane for the table sweeper.
func (w *workerSet) sweeperPlane() tables.Plane {
	if w.config.Merge.MaxDeadAge <= 0 {
		return w.plane
	}
	return &uncoveredTables{Plane: w.plane, logger: w.logger}
}

// uncoveredTables warns once that a cluster with an erasure bound has tables. Kafka's clients enable them without seeing a warning.
type uncoveredTables struct {
	tables.Plane
	logger *slog.Logger
	warned sync.Once
}

func (p *uncoveredTables) ListTables(ctx context.Context, r *ops.ListTablesRequest, opts ...api.Option) (*ops.ListTablesResponse, error) {
	listed, err := p.Plane.ListTables(ctx, r, opts...)
	if err == nil && slices.ContainsFunc(listed.Tables, func(t ops.TableInfo) bool { return t.PurgeAt == 0 }) {
		p.warned.Do(func() {
			p.logger.Warn("reclaim.max.dead.age.ms does not cover tables, which keep the rows of deleted records; " +
				"cpnode table erase removes those")
		})
	}
	return listed, err
}

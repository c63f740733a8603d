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
	reader := &tableReader{store: *s.tableStore, running: make(chan struct{}, maxRowCounts)}
	return api.TableHooks{
		CountRows: reader.count, PreviewRewrite: reader.preview,
		Keep: func() time.Duration { return max(s.snapshotRetention(), s.window()) },
	}
}

// tableReader serves the requests that read the files of a table.
type tableReader struct {
	store   tables.Store
	running chan struct{}
}

func (t *tableReader) count(
	ctx context.Context, table *ops.TableInfo, r *api.CountTableRowsRequest,
) (response *api.CountTableRowsResponse, _ error) {
	countRows := t.store.CountRows
	if r.OtherSpellings {
		countRows = t.store.CountOtherSpellings
	}
	err := t.run(ctx, func() error {
		count, err := countRows(ctx, table, r.Erasure(), r.After)
		if err != nil {
			return err
		}
		response = &api.CountTableRowsResponse{
			Columns: append([]string{}, count.Columns...), Rows: count.Rows, Unsearched: count.Unsearched, Next: count.Next,
			RowsByDigest: count.ByDigest, HistoryThrough: count.HistoryThrough, NamedColumns: count.NamedColumns,
		}
		return nil
	})
	return response, err
}

func (t *tableReader) preview(
	ctx context.Context, table *ops.TableInfo, r *api.PreviewTableRewriteRequest,
) (response *api.PreviewTableRewriteResponse, _ error) {
	err := t.run(ctx, func() (err error) {
		response, err = t.store.PreviewRewrite(ctx, table, r.After)
		return err
	})
	return response, err
}

func (t *tableReader) run(ctx context.Context, read func() error) error {
	select {
	case t.running <- struct{}{}:
		defer func() { <-t.running }()
	default:
		return ops.Errorf(ops.Overloaded, "the node is already searching tables for %d erasures or rewrites; try again", maxRowCounts)
	}
	return explainTableRead(ctx, read())
}

// explainTableRead gives a code to the error of reading a table's files.
func explainTableRead(ctx context.Context, err error) error {
	_, hasCode := errors.AsType[*ops.Error](err)
	needsCode := err != nil && !hasCode && ctx.Err() == nil // without one, the caller would not see why
	if needsCode {
		return ops.Errorf(ops.Internal, "the table's files cannot be read: %v; cpnode cluster status shows whether they are repaired", err)
	}
	return err
}

// sweeperPlane returns the control plane for the table sweeper.
func (w *workerSet) sweeperPlane() tables.Plane {
	if !w.config.hasExplicitErasureBound() {
		return w.plane
	}
	return &uncoveredTables{Plane: w.plane, logger: w.logger}
}

// uncoveredTables warns once that a cluster with an explicit erasure bound has tables. Kafka's clients enable them without seeing a
// warning.
type uncoveredTables struct {
	tables.Plane
	logger *slog.Logger
	warned sync.Once
}

func (p *uncoveredTables) ListTables(ctx context.Context, r *ops.ListTablesRequest, opts ...api.Option) (*ops.ListTablesResponse, error) {
	listed, err := p.Plane.ListTables(ctx, r, opts...)
	if err == nil && slices.ContainsFunc(listed.Tables, func(t ops.TableInfo) bool { return t.PurgeAt == 0 }) {
		p.warned.Do(func() {
			p.logger.Warn("reclaim.max.dead.age.ms does not cover tables, which keep the rows of deleted records; cpnode " +
				"table erase removes those rows")
		})
	}
	return listed, err
}

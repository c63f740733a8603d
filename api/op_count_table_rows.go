package api

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// TableHooks connect the API to the files of Iceberg tables. The zero value means that the node has no store for them.
type TableHooks struct {
	// CountRows fills in the columns, the counts and the cursor of a response. It takes a table that has a commit.
	CountRows func(context.Context, *ops.TableInfo, *CountTableRowsRequest) (*CountTableRowsResponse, error)
	// PreviewRewrite likewise takes a table that has a commit.
	PreviewRewrite func(context.Context, *ops.TableInfo, *PreviewTableRewriteRequest) (*PreviewTableRewriteResponse, error)
	// Keep returns the least time for which the node keeps a file that its table no longer needs.
	Keep func() time.Duration
}

// CountTableRowsRequest counts the rows of an Iceberg table that erase-table-rows would remove. It reads the table's files for
// a few seconds, so repeat it with `after` until `next` is empty, and add up the counts. All pages come from the same version
// of the table.
//
// A node runs two counts at a time, and rejects more with `OVERLOADED`.
type CountTableRowsRequest struct {
	TableID store.TableID `json:"table_id"`
	Columns []string      `json:"columns" default:"[]" doc:"As in erase-table-rows."`
	Digests ops.Bytes     `json:"digests" doc:"As in erase-table-rows."`
	After   string        `json:"after" default:"" maxlen:"512" doc:"The next value of the previous response; empty = from the start."`

	OtherSpellings bool `json:"other_spellings,omitzero" default:"false" doc:"Below level 13, find only unlisted spellings of columns."`
}

// CountTableRowsResponse is the count of a part of the table.
type CountTableRowsResponse struct {
	Columns    []string `json:"columns" doc:"The paths to give to erase-table-rows, which stay valid after a rewrite."`
	Rows       int64    `json:"rows"`
	Unsearched int64    `json:"unsearched" doc:"Rows that cannot be searched, because their key or value is not fully decoded."`
	Next       string   `json:"next" doc:"Empty at the end of the table."`
	KeepMs     int64    `json:"keep_ms" doc:"Files with erased rows are deleted after one to two times this duration."`
	HeldUntil  int64    `json:"held_until" doc:"Unix ms at which the last backup hold ends, which delays the deletion; 0 if there is no hold."`

	RowsByDigest   []int64  `json:"rows_by_digest,omitzero" doc:"The rows that have each digest, in the order of the request."`
	HistoryThrough int64    `json:"history_through,omitzero" doc:"Unix ms of the last snapshot that would expire. The highest page counts."`
	NamedColumns   []string `json:"named_columns,omitzero" doc:"The columns whose name is one of the keys or values. These columns would remain."`
}

// Erasure returns the request whose rows are counted.
func (r *CountTableRowsRequest) Erasure() *ops.EraseTableRowsRequest {
	return &ops.EraseTableRowsRequest{TableID: r.TableID, Columns: r.Columns, Digests: r.Digests}
}

// Validate applies the rules of erase-table-rows.
func (r *CountTableRowsRequest) Validate(limits ops.Limits) error {
	return r.Erasure().Validate(limits)
}

// countTableRows reads the files after the transaction has ended, since that takes seconds.
func countTableRows(
	ctx context.Context, e *Embedded, r *CountTableRowsRequest, read raftnode.ReadOptions,
) (*CountTableRowsResponse, raftnode.ReadInfo, error) {
	var described any
	var holds store.Holds
	readInfo, err := e.node.View(ctx, read, func(tx *store.ReadTx) (err error) {
		described, err = (&ops.DescribeTableRequest{TableID: r.TableID}).Query(tx, e.limits)
		if err == nil {
			holds, err = tx.Holds()
		}
		return err
	})
	if err != nil {
		return nil, readInfo, err
	}
	response, err := e.countRowsOf(ctx, described.(*ops.DescribeTableResponse), r)
	if err != nil {
		return nil, readInfo, err
	}
	for _, hold := range holds {
		if hold.Until > e.nowMs() {
			response.HeldUntil = max(response.HeldUntil, hold.Until)
		}
	}
	return response, readInfo, nil
}

func (e *Embedded) countRowsOf(
	ctx context.Context, t *ops.DescribeTableResponse, r *CountTableRowsRequest,
) (*CountTableRowsResponse, error) {
	hooks, err := e.tableHooksFor(t)
	if err != nil {
		return nil, err
	}
	if r.OtherSpellings && t.HasLevel13 { // every broker now covers all spellings
		return &CountTableRowsResponse{Columns: []string{}}, nil
	}
	response, err := hooks.CountRows(ctx, &t.TableInfo, r)
	if err != nil {
		return nil, err
	}
	response.KeepMs = hooks.Keep().Milliseconds()
	return response, nil
}

// tableHooksFor returns an error unless the node can read files of the table.
func (e *Embedded) tableHooksFor(t *ops.DescribeTableResponse) (*TableHooks, error) {
	w := e.workers.Load()
	switch {
	case t.Error != ops.None || t.PurgeAt != 0:
		return nil, ops.Errorf(ops.InvalidRequest, "table_id: there is no such table, or it is dropped")
	case t.Version == 0:
		return nil, ops.Errorf(ops.InvalidRequest, "table_id: the table has no commit yet, so it has neither columns nor rows")
	case w == nil || w.Tables.CountRows == nil:
		return nil, ops.Errorf(ops.InvalidRequest, "node %s has no store for tables: give all nodes the same object store", e.id)
	}
	return &w.Tables, nil
}

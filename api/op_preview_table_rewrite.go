package api

import (
	"context"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// PreviewTableRewriteRequest lists the columns that a rewrite of an Iceberg table would drop or round. It reads the table's
// files for a few seconds, so repeat it with `after` until `next` is empty. A column is dropped only if every page lists it as
// empty.
//
// It shares the limit of count-table-rows.
type PreviewTableRewriteRequest struct {
	TableID store.TableID `json:"table_id"`
	After   string        `json:"after" default:"" maxlen:"512" doc:"The next value of the previous response; empty = from the start."`
}

// PreviewTableRewriteResponse has paths of columns.
type PreviewTableRewriteResponse struct {
	Empty   []string `json:"empty" doc:"The inferred columns that have no values, which the rewrite drops."`
	Rounded []string `json:"rounded" doc:"The decimals that keep 18 digits after the point if their schemas declare over 38 digits."`
	Next    string   `json:"next" doc:"Empty at the end of the table."`
}

// Validate accepts any request.
func (*PreviewTableRewriteRequest) Validate(ops.Limits) error { return nil }

func previewTableRewrite(
	ctx context.Context, e *Embedded, r *PreviewTableRewriteRequest, read raftnode.ReadOptions,
) (*PreviewTableRewriteResponse, raftnode.ReadInfo, error) {
	var described any
	readInfo, err := e.node.View(ctx, read, func(tx *store.ReadTx) (err error) {
		described, err = (&ops.DescribeTableRequest{TableID: r.TableID}).Query(tx, e.limits)
		return err
	})
	if err != nil {
		return nil, readInfo, err
	}
	t := described.(*ops.DescribeTableResponse)
	hooks, err := e.tableHooksFor(t)
	if err != nil {
		return nil, readInfo, err
	}
	if hooks.PreviewRewrite == nil {
		return &PreviewTableRewriteResponse{Empty: []string{}, Rounded: []string{}}, readInfo, nil
	}
	response, err := hooks.PreviewRewrite(ctx, &t.TableInfo, r)
	return response, readInfo, err
}

package tables

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/convert"
)

// PreviewRewrite lists the columns that a rewrite would drop as empty, or whose values a rewrite may round. The search for empty columns
// stops after a few seconds, and Next is then the cursor at which to continue. after is empty, or the Next of an earlier result. Each
// result covers only the files that its call has searched, so the caller must intersect the Empty lists of all results.
func (s Store) PreviewRewrite(ctx context.Context, t *ops.TableInfo, after string) (*api.PreviewTableRewriteResponse, error) {
	at, err := parseCountCursor(after, t.Metadata)
	if err != nil {
		return nil, err
	}
	folder := s.folderOf(t)
	table, err := folder.Load(ctx, at.metadata)
	if err != nil {
		return nil, explainLoad(folder, t, err)
	}
	schema := table.Schema()
	preview := &api.PreviewTableRewriteResponse{Empty: []string{}, Rounded: append([]string{}, schema.CappedByRewrite()...)}
	until := time.Now().Add(maxCounting)
	search := convert.NewEmptySearch(folder, table, t.Config)
	at.Files, err = search.Run(ctx, at.Files, func() bool { return time.Now().After(until) })
	dropped := search.Dropped()
	preview.Empty = append(preview.Empty, schema.Paths(func(c *columns.Column) bool { return dropped[c.ID] })...)
	if at.Files > 0 {
		preview.Next = at.String()
	}
	return preview, err
}

// Package listing reads the API's paginated lists to their end.
package listing

import (
	"context"

	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// PageRows is how many rows are requested at a time.
const PageRows = topicadmin.PageRows

// Topics returns all topics, deleted ones included.
func Topics(ctx context.Context, client *api.Client, opts ...api.Option) (*ops.ListTopicsResponse, error) {
	return topicadmin.List(ctx, client, opts...)
}

// Files returns up to limit files after a key; a limit of 0 means all.
func Files(ctx context.Context, client *api.Client, state, after string, limit int) (*ops.ListFilesResponse, error) {
	all := &ops.ListFilesResponse{Next: after}
	for {
		rows := PageRows
		if limit > 0 {
			rows = min(rows, limit-len(all.Files))
		}
		page, err := client.ListFiles(ctx, &ops.ListFilesRequest{After: all.Next, Limit: int64(rows), State: state})
		if err != nil {
			return nil, err
		}
		all.Files, all.Next = append(all.Files, page.Files...), page.Next
		if page.Next == "" || len(all.Files) == limit {
			return all, nil
		}
	}
}

// Package listing reads the API's paginated lists to their end.
package listing

import (
	"context"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// PageRows is how many rows are requested at a time.
const PageRows = 1000

// Topics returns all topics, deleted ones included.
func Topics(ctx context.Context, client *api.Client, opts ...api.Option) (*ops.ListTopicsResponse, error) {
	return topics(ctx, client, false, opts)
}

// VisibleTopics is Topics, or for a user without a permission on the cluster those that the user may describe.
func VisibleTopics(ctx context.Context, client *api.Client, opts ...api.Option) (_ *ops.ListTopicsResponse, partial bool, _ error) {
	all, refusal := Topics(ctx, client, opts...)
	if !ops.HasCode(refusal, ops.Unauthorized) {
		return all, false, refusal
	}
	some, err := topics(ctx, client, true, opts)
	if ops.HasCode(err, ops.InvalidRequest) { // an earlier release cannot filter
		return nil, false, refusal
	}
	return some, true, err
}

func topics(ctx context.Context, client *api.Client, authorizedOnly bool, opts []api.Option) (*ops.ListTopicsResponse, error) {
	all := &ops.ListTopicsResponse{}
	for {
		page, err := client.ListTopics(ctx, &ops.ListTopicsRequest{After: all.Next, AuthorizedOnly: authorizedOnly}, opts...)
		if err != nil {
			return nil, err
		}
		all.Topics, all.Next = append(all.Topics, page.Topics...), page.Next
		if page.Next == "" {
			return all, nil
		}
	}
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

package topicadmin

import (
	"context"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// PageRows is how many rows are requested at a time.
const PageRows = 1000

// List returns all topics, deleted ones included.
func List(ctx context.Context, plane Plane, opts ...api.Option) (*ops.ListTopicsResponse, error) {
	return topics(ctx, plane, false, opts)
}

// ListVisible is List, or for a user without a permission on the cluster those that the user may describe. It is not denied, so it
// leaves nothing in the audit log.
func ListVisible(ctx context.Context, plane Plane, opts ...api.Option) (*ops.ListTopicsResponse, error) {
	return topics(ctx, plane, true, opts)
}

func topics(ctx context.Context, plane Plane, authorizedOnly bool, opts []api.Option) (*ops.ListTopicsResponse, error) {
	all := &ops.ListTopicsResponse{}
	for {
		page, err := plane.ListTopics(ctx, &ops.ListTopicsRequest{After: all.Next, AuthorizedOnly: authorizedOnly}, opts...)
		if err != nil {
			return nil, err
		}
		all.Topics, all.Next = append(all.Topics, page.Topics...), page.Next
		if page.Next == "" {
			return all, nil
		}
	}
}

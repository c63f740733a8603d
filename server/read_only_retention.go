package server

import (
	"context"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// retentionPlane gives the retention enforcer no topics while the cluster is read-only. Such a cluster does not grow, and it is often
// restored to read records that have exceeded their retention.
type retentionPlane struct{ *api.Embedded }

func (p retentionPlane) ListTopics(ctx context.Context, r *ops.ListTopicsRequest, opts ...api.Option) (*ops.ListTopicsResponse, error) {
	if isReadOnly := p.ReadOnly() != nil; isReadOnly {
		return &ops.ListTopicsResponse{}, nil
	}
	return p.Embedded.ListTopics(ctx, r, opts...)
}

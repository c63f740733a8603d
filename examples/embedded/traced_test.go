package main

import (
	"context"
	"runtime/trace"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/ops"
)

// tracedPlane is the wrapper that docs/embedding.md shows.
type tracedPlane struct{ *api.Embedded }

func (p tracedPlane) CommitFile(ctx context.Context, r *ops.CommitFileRequest, opts ...api.Option) (*ops.CommitFileResponse, error) {
	defer trace.StartRegion(ctx, "commit-file").End()
	return p.Embedded.CommitFile(ctx, r, opts...)
}

var (
	_ broker.ControlPlane     = tracedPlane{}
	_ broker.TransactionPlane = tracedPlane{}
)

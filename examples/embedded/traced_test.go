package main

import (
	"context"
	"runtime/trace"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/ops"
)

// tracedPlane is the wrapper that docs/embedding.md shows.
type tracedPlane struct{ broker.ControlPlane }

func (p tracedPlane) CommitFile(ctx context.Context, r *ops.CommitFileRequest, opts ...api.Option) (*ops.CommitFileResponse, error) {
	defer trace.StartRegion(ctx, "commit-file").End()
	return p.ControlPlane.CommitFile(ctx, r, opts...)
}

var _ broker.ControlPlane = tracedPlane{}

package write

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/buffers"
	"github.com/cpnode/cpnode/ops"
)

// Plane is the part of the control plane that a Writer needs.
type Plane interface {
	CommitFile(context.Context, *ops.CommitFileRequest, ...api.Option) (*ops.CommitFileResponse, error)
	IsSafeToDeleteFile(context.Context, *ops.IsSafeToDeleteFileRequest, ...api.Option) (*ops.IsSafeToDeleteFileResponse, error)
	Settings() ops.Settings
}

// Config configures a Writer. The first four fields have the same meaning as in broker.Config.
type Config struct {
	CommitInterval    time.Duration
	InlineMaxBytes    int
	InlineRateBytes   int64
	InlineBudgetBytes int64
	// Limits are the control plane's limits. The zero value does not limit commits.
	Limits ops.Limits
	// RowsPerSecond returns this broker's share of the control plane's row budget; 0 or nil means no limit.
	RowsPerSecond func() int64
	// KeyPrefix is the prefix of every object key.
	KeyPrefix string
	// Self returns this broker's id, and whether the control plane assigned the id.
	Self func() (id int32, registered bool)
	// Uploaded is called with each object before the commit, and must not change the content.
	Uploaded func(key string, content *buffers.Chain)
	// SmallCommitted, if set, is called with the duration of each commit of small writes.
	SmallCommitted func(time.Duration)
	Logger         *slog.Logger
	Registerer     prometheus.Registerer // may be nil
}

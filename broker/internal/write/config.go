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

// Plane is what a Writer needs of the control plane. See also InlinePlane.
type Plane interface {
	CommitFile(context.Context, *ops.CommitFileRequest, ...api.Option) (*ops.CommitFileResponse, error)
}

// Config configures a Writer. The first four fields are those of broker.Config.
type Config struct {
	CommitInterval    time.Duration
	InlineMaxBytes    int
	InlineRateBytes   int64
	InlineBudgetBytes int64
	// Limits are those of the control plane; the zero value limits no commit.
	Limits ops.Limits
	// Inline is nil if the control plane takes no records in commits.
	Inline InlinePlane
	// RowsPerSecond returns this broker's share of the control plane's row budget; 0 or nil means no limit.
	RowsPerSecond func() int64
	// KeyPrefix begins the key of every object.
	KeyPrefix string
	// Self returns this broker's id, and whether the control plane assigned it.
	Self func() (id int32, registered bool)
	// Uploaded is called with each object before its commit. It must not change the content.
	Uploaded func(key string, content *buffers.Chain)
	// SmallCommitted, if set, is told how long each commit of small writes took.
	SmallCommitted func(time.Duration)
	Logger         *slog.Logger
	Registerer     prometheus.Registerer // may be nil
}

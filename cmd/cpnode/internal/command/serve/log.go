package serve

import (
	"context"
	"io"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/logging"
	"github.com/cpnode/cpnode/internal/base/asyncwriter"
)

// linesMissing says in the log where lines are missing.
func linesMissing(c config.Config) func(io.Writer, int) error {
	return func(to io.Writer, lost int) error {
		line := slog.NewRecord(time.Now(), slog.LevelWarn, "log lines were dropped: the log reader was blocked or closed", 0)
		line.Add("lines", lost)
		return logging.New(to, c).Handler().Handle(context.Background(), line)
	}
}

func countMissing(log *asyncwriter.Writer) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "cpnode_log_lines_dropped_total",
		Help: "Log lines dropped because the log reader was blocked or closed."}, func() float64 { return float64(log.Dropped()) })
}

// Package raftlogger passes the log lines of hashicorp/raft on to slog, and limits the rate of its warnings.
package raftlogger

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/cpnode/cpnode/internal/base/lograte"
)

// slogSink passes raft's log lines to slog. Repeated warnings and errors are demoted to the debug level.
type slogSink struct {
	logger  *slog.Logger
	limiter *lograte.Lines
}

// repeatAfter is the interval at which the same warning of raft is logged again.
const repeatAfter = time.Minute

// unreachableMessages are those that raft logs several times a second while a member is unreachable. They are always
// demoted, because the leader's polls log that condition themselves.
var unreachableMessages = map[string]bool{
	"failed to heartbeat to": true, "failed to appendEntries to": true, "failed to contact": true,
	"failed to pipeline appendEntries": true, "failed to start pipeline replication to": true,
}

// New returns a logger for raft that writes to logger.
func New(logger *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Output: io.Discard, Level: hclog.Off})
	l.RegisterSink(slogSink{logger.With("part", "raft"), &lograte.Lines{For: repeatAfter}})
	return l
}

var slogLevels = map[hclog.Level]slog.Level{
	hclog.Trace: slog.LevelDebug, hclog.Debug: slog.LevelDebug, hclog.Info: slog.LevelInfo,
	hclog.Warn: slog.LevelWarn, hclog.Error: slog.LevelError,
}

// Accept implements hclog.SinkAdapter.
func (s slogSink) Accept(_ string, level hclog.Level, msg string, args ...any) {
	ctx := context.Background()
	to := slogLevels[level]
	if to > slog.LevelInfo {
		first := false
		if !unreachableMessages[msg] {
			s.limiter.Say(msg, func() { first = true })
		}
		if !first {
			to = slog.LevelDebug
		}
	}
	if !s.logger.Enabled(ctx, to) {
		return
	}
	for i := 1; i < len(args); i += 2 {
		args[i] = plainValue(args[i])
	}
	s.logger.Log(ctx, to, msg, args...)
}

// plainValue converts a log argument that slog would print as a struct to a string. raft logs its node, its peers, and
// lazily formatted values.
func plainValue(v any) any {
	switch v := v.(type) {
	case hclog.Format:
		if len(v) > 0 {
			if format, ok := v[0].(string); ok {
				return fmt.Sprintf(format, v[1:]...)
			}
		}
		return fmt.Sprint([]any(v)...)
	case error:
		return v.Error()
	case fmt.Stringer:
		return v.String()
	case string, bool, int, int64, uint64, float64:
		return v
	default:
		return fmt.Sprintf("%+v", v)
	}
}

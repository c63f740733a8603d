// Package raftlogger passes the log lines of hashicorp/raft on to slog, and limits the rate of its warnings.
package raftlogger

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/cpnode/cpnode/internal/lograte"
)

// slogSink passes raft's lines on to slog. What goes wrong again and again is said now and then.
type slogSink struct {
	logger *slog.Logger
	again  *lograte.Lines
}

// repeatAfter is how soon a warning of raft may come again.
const repeatAfter = time.Minute

// ofMembers are lines about a member that does not answer, several a second. The leader's absence says it once.
var ofMembers = map[string]bool{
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
		if !ofMembers[msg] {
			s.again.Say(msg, func() { first = true })
		}
		if !first {
			to = slog.LevelDebug
		}
	}
	if !s.logger.Enabled(ctx, to) {
		return
	}
	for i := 1; i < len(args); i += 2 {
		args[i] = plain(args[i])
	}
	s.logger.Log(ctx, to, msg, args...)
}

// plain makes text of what would print as a struct: raft logs its node, peers and
// lazily formatted values.
func plain(v any) any {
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

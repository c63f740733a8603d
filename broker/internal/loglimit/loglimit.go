// Package loglimit keeps clients from flooding the log.
package loglimit

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/base/lograte"
)

// handler limits lines by their message, which is a constant of the code.
type handler struct {
	slog.Handler
	warnings, events *lograte.Lines
}

// Wrap returns a logger that writes each message at a limited rate, with values of a limited length. A line that
// follows suppressed ones has their number. Events, such as rebalances, get more room than warnings; debug lines
// are not limited.
func Wrap(logger *slog.Logger) *slog.Logger {
	warnings := &lograte.Lines{Burst: 10, For: 10 * time.Second}
	events := &lograte.Lines{Burst: 200, For: time.Second}
	return slog.New(&handler{logger.Handler(), warnings, events})
}

// Handle implements slog.Handler.
func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	ok := true
	suppressed := 0
	if r.Level >= slog.LevelWarn {
		ok, suppressed = h.warnings.Allow(r.Message)
	} else if r.Level >= slog.LevelInfo {
		ok, suppressed = h.events.Allow(r.Message)
	}
	if !ok {
		return nil
	}
	bounded := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	for a := range r.Attrs {
		bounded.AddAttrs(bound(a))
	}
	if suppressed > 0 {
		bounded.AddAttrs(slog.Int("suppressed", suppressed))
	}
	return h.Handler.Handle(ctx, bounded)
}

// WithAttrs implements slog.Handler.
func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	bounded := make([]slog.Attr, len(attrs))
	for i, a := range attrs {
		bounded[i] = bound(a)
	}
	return &handler{h.Handler.WithAttrs(bounded), h.warnings, h.events}
}

// WithGroup implements slog.Handler.
func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{h.Handler.WithGroup(name), h.warnings, h.events}
}

// maxValueBytes leaves room for an object store's error.
const maxValueBytes = 1024

func bound(a slog.Attr) slog.Attr {
	if kind := a.Value.Kind(); kind != slog.KindString && kind != slog.KindAny {
		return a
	}
	if s := fmt.Sprint(a.Value.Any()); len(s) > maxValueBytes {
		return slog.String(a.Key, strings.ToValidUTF8(s[:maxValueBytes], "")+"...")
	}
	return a
}

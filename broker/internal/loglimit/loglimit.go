// Package loglimit keeps clients from flooding the log.
package loglimit

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"
)

// Limiter has a token bucket for each kind of line. Its keys must not be chosen by clients.
type Limiter struct {
	Burst int           // lines in a row
	Every time.Duration // and one more after each

	mu      sync.Mutex
	buckets map[string]*bucket
}

type bucket struct {
	full       time.Time // when it has all its tokens again
	suppressed int
}

// Allow reports whether a line may be written, and how many of its kind were suppressed before it.
func (l *Limiter) Allow(key string) (ok bool, suppressed int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	b, now := l.buckets[key], time.Now()
	if b == nil {
		if l.buckets == nil {
			l.buckets = map[string]*bucket{}
		}
		b = &bucket{}
		l.buckets[key] = b
	}
	if b.full.Before(now) {
		b.full = now
	}
	if b.full.Sub(now) > time.Duration(l.Burst-1)*l.Every {
		b.suppressed++
		return false, 0
	}
	suppressed = b.suppressed
	b.full, b.suppressed = b.full.Add(l.Every), 0
	return true, suppressed
}

// handler limits lines by their message, which is a constant of the code.
type handler struct {
	slog.Handler
	warnings, events *Limiter
}

// Wrap returns a logger that writes each message at a limited rate, with values of a limited length. A line that
// follows suppressed ones has their number. Events, such as rebalances, get more room than warnings; debug lines
// are not limited.
func Wrap(logger *slog.Logger) *slog.Logger {
	return slog.New(&handler{logger.Handler(), &Limiter{Burst: 10, Every: 10 * time.Second}, &Limiter{Burst: 200, Every: time.Second}})
}

// Handle implements slog.Handler.
func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	ok, suppressed := true, 0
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

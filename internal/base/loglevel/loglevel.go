// Package loglevel lets an operator change the log level of a running process for a limited time.
//
// The override is part of the logger's handler, so every logger that is derived from that logger follows the override, and the HTTP
// server finds the override through its own logger.
package loglevel

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"
)

// DefaultDuration and MaxDuration are for an override. It always ends, so that a forgotten debug level cannot fill a disk.
const (
	DefaultDuration = 15 * time.Minute
	MaxDuration     = 24 * time.Hour
)

// Parse returns the level of a name, in any case.
func Parse(name string) (slog.Level, error) {
	switch strings.ToLower(name) {
	case "debug":
		return slog.LevelDebug, nil
	case "info":
		return slog.LevelInfo, nil
	case "warn", "warning":
		return slog.LevelWarn, nil
	case "error":
		return slog.LevelError, nil
	}
	return 0, fmt.Errorf("%.40q is not debug, info, warn or error", name)
}

// Name is the inverse of Parse.
func Name(level slog.Level) string { return strings.ToLower(level.String()) }

// Control holds the override of one process. It is safe for concurrent use.
type Control struct {
	configured slog.Handler
	override   atomic.Pointer[override] // nil without an override
}

type override struct {
	level slog.Level
	until time.Time
}

// Wrap returns a logger that writes to the handler of logger, and whose level Of(logger) can override.
func Wrap(logger *slog.Logger) *slog.Logger {
	if Of(logger) != nil {
		return logger
	}
	return slog.New(&handler{logger.Handler(), &Control{configured: logger.Handler()}})
}

// Of returns the control of a logger that is derived from the result of Wrap, or else nil.
func Of(logger *slog.Logger) *Control {
	if h, isWrapped := logger.Handler().(*handler); isWrapped {
		return h.control
	}
	return nil
}

// Set overrides the configured level for a duration. It replaces an earlier override.
func (c *Control) Set(level slog.Level, duration time.Duration) {
	c.override.Store(&override{level, time.Now().Add(duration)})
}

// Reset ends the override.
func (c *Control) Reset() { c.override.Store(nil) }

// Override returns the level that overrides the configured one, and the time at which that ends.
func (c *Control) Override() (level slog.Level, until time.Time, isActive bool) {
	o := c.override.Load()
	if o == nil {
		return 0, time.Time{}, false
	}
	if !time.Now().Before(o.until) {
		c.override.CompareAndSwap(o, nil) // later calls need not read the clock
		return 0, time.Time{}, false
	}
	return o.level, o.until, true
}

// Configured returns the lowest level that is logged without an override.
func (c *Control) Configured() slog.Level {
	for _, level := range []slog.Level{slog.LevelDebug, slog.LevelInfo, slog.LevelWarn} {
		if c.configured.Enabled(context.Background(), level) {
			return level
		}
	}
	return slog.LevelError
}

// handler decides by the override while there is one. That suffices, because slog's handlers check the level only in Enabled.
type handler struct {
	slog.Handler
	control *Control
}

func (h *handler) Enabled(ctx context.Context, level slog.Level) bool {
	if lowest, _, isActive := h.control.Override(); isActive {
		return level >= lowest
	}
	return h.Handler.Enabled(ctx, level)
}

func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &handler{h.Handler.WithAttrs(attrs), h.control}
}

func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{h.Handler.WithGroup(name), h.control}
}

// Package logging makes the logger of the commands that run as services.
package logging

import (
	"io"
	"log/slog"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/internal/base/safetext"
)

// withoutCredentials covers the errors of libraries too, which quote the URLs that they were given.
func withoutCredentials(_ []string, a slog.Attr) slog.Attr {
	if kind := a.Value.Kind(); kind != slog.KindString && kind != slog.KindAny {
		return a
	}
	text := a.Value.String()
	if safe := safetext.WithoutCredentials(text); safe != text {
		return slog.String(a.Key, safe)
	}
	return a
}

// New returns the logger of a node, a broker or a mirror. It hides the credentials of URLs.
func New(w io.Writer, c config.Config) *slog.Logger {
	options := &slog.HandlerOptions{Level: c.LogLevel, ReplaceAttr: withoutCredentials}
	if c.LogFormat == config.LogJSON {
		return slog.New(slog.NewJSONHandler(w, options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}

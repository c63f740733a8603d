package pruner

import (
	"log/slog"
	"strings"
)

// planeCheck collects the features that a worker loses because its control plane lacks optional methods. A wrapper that
// embeds one of this package's interfaces hides all other methods without an error from the compiler, so each constructor
// checks once and logs the result.
type planeCheck struct {
	plane   any
	missing []string
}

// optional returns the plane as the interface T. If the plane does not implement T, it records the feature as missing and
// returns nil.
func optional[T any](c *planeCheck, feature string) T {
	methods, ok := c.plane.(T)
	if !ok {
		c.missing = append(c.missing, feature)
	}
	return methods
}

// report logs one warning that lists the missing features, if there are any.
func (c *planeCheck) report(logger *slog.Logger) {
	if len(c.missing) > 0 {
		logger.Warn("the control plane lacks methods, so these features are disabled; a wrapper keeps them by embedding *api.Embedded",
			"disabled", strings.Join(c.missing, "; "))
	}
}

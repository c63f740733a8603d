// Package optional finds out once which optional methods a dependency has, and logs those that are missing.
//
// An exported interface never gains a method, so newer abilities are found by type assertions. A wrapper that embeds the interface
// hides them all, without an error from the compiler. The log line is the only sign of that.
package optional

import (
	"log/slog"
	"strings"
)

// Check collects the features that one dependency lacks.
type Check struct {
	dependency any
	missing    []string
}

// NewCheck begins the check of a dependency.
func NewCheck(dependency any) *Check { return &Check{dependency: dependency} }

// As returns the dependency as a T, or else notes that the feature is missing. The feature's description should name its methods.
func As[T any](c *Check, feature string) (T, bool) {
	part, ok := c.dependency.(T)
	if !ok {
		c.missing = append(c.missing, feature)
	}
	return part, ok
}

// Report logs one warning with all missing features, or nothing if there are none.
func (c *Check) Report(logger *slog.Logger, message string) {
	if len(c.missing) > 0 {
		logger.Warn(message, "disabled", strings.Join(c.missing, "; "))
	}
}

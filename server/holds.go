package server

import (
	"time"

	"github.com/cpnode/cpnode/api"
)

// deletionHooks returns what the API needs to know for holds: how long this node keeps an object that no batch refers to, and how
// long a backup may extend that.
func (s *Server) deletionHooks() api.DeletionHooks {
	hooks := api.DeletionHooks{
		LongestHold: s.config.longestHold(), ErasureBound: s.config.erasureBound(), IsDefaultBound: !s.config.hasExplicitErasureBound(),
	}
	if s.objects != nil && s.config.runs(fileCleaner) {
		hooks.Grace = s.window
	}
	return hooks
}

// longestHold returns how long a backup may keep objects from being deleted within the erasure bound, or 0 if there is no bound. It equals
// the longest grace period that validateDeadAge would accept.
func (c *Config) longestHold() time.Duration {
	if c.erasureBound() == 0 {
		return 0
	}
	return max(c.erasureBound()/4-c.FileCleaner.Interval-c.Merge.Interval, time.Millisecond)
}

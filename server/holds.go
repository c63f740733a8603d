package server

import (
	"time"

	"github.com/cpnode/cpnode/api"
)

// deletionHooks returns what the API needs to know for holds: how long this node keeps an object that no batch refers to, and how
// long a backup may extend that.
func (s *Server) deletionHooks() api.DeletionHooks {
	hooks := api.DeletionHooks{LongestHold: s.config.longestHold(), ErasureBound: s.config.Merge.MaxDeadAge}
	if s.objects != nil && s.config.runs(fileCleaner) {
		hooks.Grace = s.window
	}
	return hooks
}

// longestHold returns how long a backup may keep objects from being deleted, or 0 if there is no limit. The limit comes from the
// erasure bound, reclaim.max.dead.age.ms, which is the time within which deleted records must be physically gone. It equals the
// longest grace period that validateDeadAge would accept.
func (c *Config) longestHold() time.Duration {
	if c.Merge.MaxDeadAge == 0 {
		return 0
	}
	return max(c.Merge.MaxDeadAge/4-c.FileCleaner.Interval-c.Merge.Interval, time.Millisecond)
}

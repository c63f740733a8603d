package api

import (
	"encoding/json"

	"github.com/cpnode/cpnode/api/console"
)

// ReportUsage has each heartbeat carry the result of usage to the leader, for the web UI.
func (r *Remote) ReportUsage(usage func() console.Usage) { r.usage.Store(&usage) }

func (r *Remote) usageText() string {
	usage := r.usage.Load()
	if usage == nil {
		return ""
	}
	text, _ := json.Marshal((*usage)()) // strings and numbers
	return string(text)
}

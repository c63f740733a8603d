package api

import (
	"encoding/json"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/internal/release"
	"github.com/cpnode/cpnode/ops"
)

// ReportUsage has each heartbeat carry the result of usage to the leader, for the web UI.
func (r *Remote) ReportUsage(usage func() console.Usage) { r.usage.Store(&usage) }

// usageText also has the broker's release. A leader of an earlier one would reject another field of the heartbeat, but ignores it here.
func (r *Remote) usageText() string {
	report := struct {
		*console.Usage
		Release      string `json:"release"`
		FeatureLevel uint64 `json:"feature_level"`
	}{Release: release.Version(), FeatureLevel: ops.FeatureLevel}
	if usage := r.usage.Load(); usage != nil {
		report.Usage = new((*usage)())
	}
	text, _ := json.Marshal(report) // strings and numbers
	return string(text)
}

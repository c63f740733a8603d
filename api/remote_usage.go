package api

import (
	"encoding/json"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/internal/base/release"
	"github.com/cpnode/cpnode/ops"
)

// ReportUsage has each heartbeat carry the result of usage to the leader, for the web UI.
func (r *Remote) ReportUsage(usage func() console.Usage) { r.usage.Store(&usage) }

// usageText returns the usage report of a heartbeat, which also has the broker's release and its highest feature level.
func (r *Remote) usageText() string {
	report := struct {
		*console.Usage
		Release      string `json:"release"`
		FeatureLevel uint64 `json:"feature_level"`
	}{Release: release.Version(), FeatureLevel: ops.FeatureLevel}
	if usage := r.usage.Load(); usage != nil {
		report.Usage = new((*usage)())
	}
	// The leader would reject a heartbeat with a longer report, and the broker would lose its session.
	for {
		text, _ := json.Marshal(report) // strings and numbers
		if len(text) <= maxReportBytes || !halveDetails(report.Usage) {
			return string(text)
		}
	}
}

// maxReportBytes is the limit of ops.BrokerHeartbeatRequest.Usage.
const maxReportBytes = 8192

// halveDetails drops the lower half of each list of problems, or else that of the topics and the clients. It returns false if all those
// lists are empty.
func halveDetails(usage *console.Usage) bool {
	if usage == nil || usage.Flows == nil {
		return false
	}
	flows := usage.Flows
	if p := &flows.Problems; len(p.Rejected)+len(p.Throttled)+len(p.Failed) > 0 {
		p.Failed = p.Failed[:len(p.Failed)/2]
		p.Rejected = p.Rejected[:len(p.Rejected)/2]
		p.Throttled = p.Throttled[:len(p.Throttled)/2]
		return true
	}
	hadAny := len(flows.Topics)+len(flows.Clients) > 0
	flows.Topics = flows.Topics[:len(flows.Topics)/2]
	flows.Clients = flows.Clients[:len(flows.Clients)/2]
	return hadAny
}

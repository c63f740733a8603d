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
	return string(shortenToFit(report, report.Usage, maxReportBytes))
}

// shortenToFit drops details from usage until the JSON of report, which includes usage, has at most maxBytes, or no details are left.
// It returns that JSON.
func shortenToFit(report any, usage *console.Usage, maxBytes int) []byte {
	for {
		text, _ := json.Marshal(report) // strings and numbers
		if len(text) <= maxBytes || !halveDetails(usage) {
			return text
		}
	}
}

// maxReportBytes is the limit of ops.BrokerHeartbeatRequest.Usage.
const maxReportBytes = 8192

// halveDetails drops the lower half of a list of problems, or else that of the topics and the clients. It returns false if all those
// lists are empty.
func halveDetails(usage *console.Usage) bool {
	if usage == nil || usage.Flows == nil {
		return false
	}
	flows := usage.Flows
	if flows.Problems.Shorten() {
		return true
	}
	flows.MoreClients = flows.MoreClients || len(flows.Clients) > 0
	hadAny := len(flows.Topics)+len(flows.Clients) > 0
	flows.Topics = flows.Topics[:len(flows.Topics)/2]
	flows.Clients = flows.Clients[:len(flows.Clients)/2]
	return hadAny
}

package api

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// nonConverters holds, on the leader, the brokers that have reported that they convert no tables.
type nonConverters struct {
	mu         sync.Mutex
	reportedAt map[string]time.Time
}

// add notes a report, and returns the names of all such brokers in order.
func (n *nonConverters) add(r *ReportHealthRequest) []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.reportedAt == nil {
		n.reportedAt = map[string]time.Time{}
	}
	delete(n.reportedAt, r.Name)
	maps.DeleteFunc(n.reportedAt, func(_ string, at time.Time) bool { return time.Since(at) > healthReportTTL })
	if r.NoConversion && len(n.reportedAt) < maxHealthReports {
		n.reportedAt[r.Name] = time.Now()
	}
	return slices.Sorted(maps.Keys(n.reportedAt))
}

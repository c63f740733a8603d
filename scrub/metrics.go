package scrub

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/worker"
)

// describedObjects bounds the series of cpnode_repairer_lost_object_info.
const describedObjects = 5

// registerMetrics registers the metrics for repairs, lost objects and the health of the mirror copy.
func (r *Repairer) registerMetrics(m worker.Metrics) {
	r.repaired = m.Counter("repaired_objects_total", "Objects and table files that this node has repaired from the copy.")
	m.GaugeFunc("lost_objects", "On the leader: objects and table files that are missing, corrupt or unreadable, up to 100.",
		func() float64 {
			n := r.list.snapshot()
			if n.HasMore { // the alert must continue until the objects that did not fit into the list have been checked
				return float64(max(len(n.Findings), 1))
			}
			return float64(len(n.Findings))
		})
	m.GaugeFunc("copy_failing", "On the leader: 1 if the copy used for automatic repair is unreadable, or is not a copy of this cluster.",
		func() float64 {
			if r.Status().CopyProblem != "" {
				return 1
			}
			return 0
		})
	if m.Registerer != nil {
		m.Registerer.MustRegister(lostObjectInfo{&r.list})
	}
}

// lostObjectInfo describes the first entries of the list, so that an alert can show their topics and offsets.
type lostObjectInfo struct{ list *list }

var lostObjectDesc = prometheus.NewDesc("cpnode_repairer_lost_object_info",
	"On the leader: 1 for each of the first five lost objects, labeled with the affected table or records.",
	[]string{"key", "kind", "affected"}, nil)

func (lostObjectInfo) Describe(ch chan<- *prometheus.Desc) { ch <- lostObjectDesc }

// Collect emits one series for each of the first describedObjects findings.
func (c lostObjectInfo) Collect(ch chan<- prometheus.Metric) {
	findings := c.list.snapshot().Findings
	for _, f := range findings[:min(len(findings), describedObjects)] {
		key := strings.ToValidUTF8(f.ObjectKey, "?")
		ch <- prometheus.MustNewConstMetric(lostObjectDesc, prometheus.GaugeValue, 1, key, f.Kind, f.Affected())
	}
}

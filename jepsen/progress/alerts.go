package progress

import (
	"github.com/cpnode/cpnode/jepsen/progress/verify"
	"github.com/cpnode/cpnode/server/localcluster"
)

// The alerts of deploy/prometheus/rules.yml that can name a sick broker.
var (
	lostBucket      = verify.Alert{Name: "CpnodeBrokerUnhealthy", Cause: "object_store"}
	staleState      = verify.Alert{Name: "CpnodeBrokerUnhealthy", Cause: "stale_state"}
	slowStore       = verify.Alert{Name: "CpnodeObjectStoreDegraded", Cause: "slow"}
	throttlingStore = verify.Alert{Name: "CpnodeObjectStoreDegraded", Cause: "throttled"}
	silentStore     = verify.Alert{Name: "CpnodeObjectStoreConnectionsSilent", Cause: "silent"}
	unreachable     = verify.Alert{Name: "CpnodeMemberUnreachable"}
)

// gauges are the metrics on which the alerts with a cause fire at 1.
var gauges = map[verify.Alert]string{
	lostBucket:      "cpnode_broker_unhealthy",
	staleState:      "cpnode_broker_unhealthy",
	slowStore:       "cpnode_object_store_degraded",
	throttlingStore: "cpnode_object_store_degraded",
	silentStore:     "cpnode_object_store_degraded",
}

// peerUpMetric is the one on which unreachable fires below 1.
const peerUpMetric = "cpnode_peer_up"

// firing evaluates the expressions on the metrics of one process. Some alerts wait for longer than a fault lasts, which is
// left out here.
func firing(process string, metrics map[string]float64, brokers []*localcluster.Node) (alerts []verify.Alert) {
	for alert, gauge := range gauges {
		if metrics[gauge+`{cause="`+alert.Cause+`"}`] == 1 {
			alert.Broker = process
			alerts = append(alerts, alert)
		}
	}
	for _, peer := range brokers {
		if up, reported := metrics[peerUpMetric+`{peer="`+peer.ID+`"}`]; reported && up < 1 {
			alerts = append(alerts, verify.Alert{Name: unreachable.Name, Broker: peer.ID})
		}
	}
	return alerts
}

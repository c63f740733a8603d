package progress

import (
	"github.com/cpnode/cpnode/internal/localcluster"
	"github.com/cpnode/cpnode/jepsen/progress/verify"
)

// The alerts of deploy/prometheus/rules.yml that can name a sick broker.
var (
	lostBucket  = verify.Alert{Name: "CpnodeBrokerUnhealthy", Cause: "object_store"}
	staleState  = verify.Alert{Name: "CpnodeBrokerUnhealthy", Cause: "stale_state"}
	unreachable = verify.Alert{Name: "CpnodeMemberUnreachable"}
)

// The metrics in their expressions.
const (
	unhealthyMetric = "cpnode_broker_unhealthy"
	peerUpMetric    = "cpnode_peer_up"
)

// firing evaluates the expressions on the metrics of one process. Most alerts wait for longer than a fault lasts, which is
// left out here.
func firing(process string, metrics map[string]float64, brokers []*localcluster.Node) (alerts []verify.Alert) {
	for _, alert := range []verify.Alert{lostBucket, staleState} {
		if metrics[unhealthyMetric+`{cause="`+alert.Cause+`"}`] == 1 {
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

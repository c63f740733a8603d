package api

import (
	"context"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// brokersPath is where a client finds the Kafka listeners. Like Kafka's Metadata request, it needs a login but no permission.
const brokersPath = "/brokers"

// BrokerStatus is one of cpnode's Kafka brokers: that of a node, or one without disks.
type BrokerStatus struct {
	BrokerID  int32          `json:"broker_id"`
	Name      string         `json:"name" doc:"ID of the broker's node, or the name of a stateless broker."`
	Rack      string         `json:"rack" doc:"The broker's availability zone; empty if it has none."`
	Fenced    bool           `json:"fenced" doc:"True while the broker is out of service."`
	Listeners []ops.Listener `json:"listeners" doc:"The broker's advertised addresses."`
	ClusterID string         `json:"cluster_id,omitzero" doc:"Only in GET /brokers: the cluster that the broker's addresses should lead to."`

	Release      string `json:"release,omitzero" doc:"Only in cluster-status: the release that the broker runs, if known."`
	FeatureLevel int64  `json:"feature_level,omitzero" doc:"Only in cluster-status: the highest feature level that the broker supports, if known."`
}

// TimedOutBroker is a broker without disks whose session has timed out, and that has not returned.
type TimedOutBroker struct {
	BrokerID int32  `json:"broker_id"`
	Name     string `json:"name"`
	AgoMs    int64  `json:"ago_ms" doc:"Time since the leader fenced the broker."`
}

func (e *Embedded) timedOutBrokers() (all []TimedOutBroker) {
	for _, b := range e.sessions.TimedOut() {
		all = append(all, TimedOutBroker{b.BrokerID, b.Name, b.Ago.Milliseconds()})
	}
	return all
}

type brokerList struct {
	Brokers []BrokerStatus `json:"brokers"`
}

// brokers lists cpnode's own brokers in this node's state, by id. It omits those that an embedding program has registered, whose
// endpoints may have any format.
func (e *Embedded) brokers(ctx context.Context) ([]BrokerStatus, error) {
	all := []BrokerStatus{}
	_, err := e.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) error {
		return tx.Brokers(func(id int32, b *store.Broker) bool {
			if b.NodeID != "" {
				all = append(all, BrokerStatus{
					BrokerID: id, Name: b.NodeID, Rack: b.Rack, Fenced: b.Fenced,
					Listeners: ops.BrokerListeners(b.Endpoints, b.TLSEndpoint),
				})
			}
			return true
		})
	})
	return all, err
}

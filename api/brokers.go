package api

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// brokersPath is where a client finds the Kafka listeners. Like Kafka's Metadata request, it needs a login but no permission.
const brokersPath = "/brokers"

// brokersPatience is how long one node may take to list the brokers, which needs no leader.
const brokersPatience = 3 * time.Second

// BrokerStatus is one of cpnode's Kafka brokers: that of a node, or one without disks.
type BrokerStatus struct {
	BrokerID  int32          `json:"broker_id"`
	Name      string         `json:"name" doc:"ID of its node, or the name of a broker without disks."`
	Rack      string         `json:"rack" doc:"Its availability zone; empty if it has none."`
	Fenced    bool           `json:"fenced" doc:"True while it is out of service."`
	Listeners []ops.Listener `json:"listeners" doc:"Its advertised addresses."`
}

type brokerList struct {
	Brokers []BrokerStatus `json:"brokers"`
}

// brokers are those of this node's state, by id. The endpoints of brokers that a program registered may mean anything.
func (e *Embedded) brokers(ctx context.Context) ([]BrokerStatus, error) {
	all := []BrokerStatus{}
	_, err := e.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) error {
		return tx.Brokers(func(id int32, b *store.Broker) bool {
			if b.NodeID != "" {
				all = append(all, BrokerStatus{id, b.NodeID, b.Rack, b.Fenced, ops.BrokerListeners(b.Endpoints, b.TLSEndpoint)})
			}
			return true
		})
	})
	return all, err
}

func (s *Server) listBrokers(w http.ResponseWriter, r *http.Request) {
	if s.admit(w, r, nil) == nil {
		return
	}
	all, err := s.embedded.brokers(r.Context())
	if err != nil {
		s.refuse(w, r, err)
		return
	}
	sendJSON(w, http.StatusOK, brokerList{all})
}

// Brokers lists the Kafka brokers as the first of the endpoints knows them that knows any. Every user may ask.
func (c *Client) Brokers(ctx context.Context) ([]BrokerStatus, error) {
	var failure error
	answered := false
	for _, endpoint := range c.config.Endpoints {
		var list brokerList
		page, err := c.openStream(ctx, endpoint, brokersPath, brokersPatience)
		if err == nil {
			err = errors.Join(json.NewDecoder(io.LimitReader(page.Body, c.config.MaxAnswerBytes)).Decode(&list), page.Body.Close())
		}
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err == nil && len(list.Brokers) > 0:
			return list.Brokers, nil
		case err == nil:
			answered = true
		case failure == nil || !unreached(err): // which says more
			failure = err
		}
	}
	if answered {
		return nil, nil
	}
	return nil, failure
}

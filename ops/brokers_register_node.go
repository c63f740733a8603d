package ops

import (
	"math"

	"github.com/cpnode/cpnode/store"
)

// RegisterNodeBrokerRequest registers a control plane node as a broker without replicas. The broker is fenced until its
// first heartbeat. The node is assigned a permanent `broker_id`, higher than 1,000,000 and than every registered id. A new
// `incarnation_id` ends the previous session immediately. `tls_endpoint` is the broker's TLS address. A
// registered incarnation can add it without changing its epoch. In `endpoints`, other listeners follow the plaintext
// address as `NAME:PROTOCOL://host:port`.
//
// With `transient` the broker is not a node, and `node_id` is its name. Each incarnation gets a new
// `broker_id` above 2,000,000 and is unfenced immediately. Fencing removes the registration. Brokers with the same name
// coexist; only `restarted` replaces a broker that also has the same addresses.
type RegisterNodeBrokerRequest struct {
	NodeID        string   `json:"node_id" maxlen:"256" doc:"ID of the node; not empty."`
	IncarnationID string   `json:"incarnation_id" maxlen:"256" doc:"Generated each time the broker starts; not empty."`
	Rack          string   `json:"rack" default:"" maxlen:"256"`
	Endpoints     []string `json:"endpoints" maxlen:"1024" doc:"Advertised addresses: host:port of the listener PLAINTEXT, if any, then NAME:PROTOCOL://host:port of each named listener."`
	TLSEndpoint   string   `json:"tls_endpoint,omitzero" default:"" maxlen:"1024" doc:"Advertised TLS address. A registered incarnation may add it and keeps its epoch."`
	Transient     bool     `json:"transient,omitzero" default:"false" doc:"The broker is stateless, node_id is its name, and it is unfenced immediately."`
	Restarted     bool     `json:"restarted,omitzero" default:"false" doc:"With transient: this is the first registration of a process, which replaces a transient broker of the same name and addresses."`
}

// RegisterNodeBrokerResponse has the broker id and the broker epoch of the registration, or -1 if it was rejected.
type RegisterNodeBrokerResponse struct {
	Error       Code  `json:"error"`
	BrokerID    int32 `json:"broker_id"`
	BrokerEpoch int64 `json:"broker_epoch"`
}

// Validate requires a node id and an incarnation id.
func (r *RegisterNodeBrokerRequest) Validate(lim Limits) error {
	switch {
	case r.NodeID == "":
		return invalid("node_id", "must not be empty")
	case r.IncarnationID == "":
		return invalid("incarnation_id", "must not be empty")
	case r.Restarted && !r.Transient:
		return invalid("restarted", "requires transient")
	}
	return atMost("endpoints", len(r.Endpoints), lim.Items)
}

// Begin returns steps that log one entry, or none if the incarnation is already registered.
func (r *RegisterNodeBrokerRequest) Begin(Settings) Steps { return stepsForRequest(r) }

// decide registers the node's broker as fenced, with a new epoch. A retry from the same incarnation keeps its epoch. The broker
// has no replicas, so no partition needs to be updated.
func (r *RegisterNodeBrokerRequest) decide(tx *store.ReadTx, _ int64) (decision[*RegisterNodeBrokerResponse], error) {
	if r.Transient {
		return r.decideTransient(tx)
	}
	id, old, err := findNodeBroker(tx, r.NodeID)
	response := &RegisterNodeBrokerResponse{Error: None, BrokerID: id, BrokerEpoch: old.Epoch}
	if err == nil && old.IncarnationID == r.IncarnationID && old.TLSEndpoint == "" && r.TLSEndpoint != "" {
		// The cluster was upgraded while this broker ran. It keeps its epoch, and so its session and its groups.
		old.TLSEndpoint = r.TLSEndpoint
		return decision[*RegisterNodeBrokerResponse]{response, func(tx *store.WriteTx) error { return tx.PutBroker(id, old) }}, nil
	}
	if err != nil || old.IncarnationID == r.IncarnationID {
		return decision[*RegisterNodeBrokerResponse]{result: response}, err
	}
	return decision[*RegisterNodeBrokerResponse]{response, func(tx *store.WriteTx) error {
		response.BrokerEpoch = tx.NextBrokerEpoch()
		return tx.PutBroker(id, store.Broker{
			Epoch: response.BrokerEpoch, IncarnationID: r.IncarnationID, Rack: r.Rack, Endpoints: r.Endpoints,
			Fenced: true, NodeID: r.NodeID, TLSEndpoint: r.TLSEndpoint,
		})
	}}, nil
}

// firstNodeBroker is the lowest id of a node's broker. It is far above the ids of external brokers, which usually count from 0.
const firstNodeBroker = 1_000_001

// findNodeBroker returns the id and the row of a node's broker. If the node has none yet, it returns a zero row and the id to
// assign. That is one above all registered ids, not counting those of transient brokers. If an external broker has taken the
// largest possible id, it is the first free id instead.
func findNodeBroker(tx *store.ReadTx, nodeID string) (id int32, b store.Broker, err error) {
	above := int64(firstNodeBroker)
	free := int32(firstNodeBroker)
	err = tx.Brokers(func(other int32, row *store.Broker) bool {
		if row.NodeID == nodeID && !row.Transient {
			b = *row
			id = other
			return false
		}
		if other == free {
			free++
		}
		// A transient broker's id matters only if it would collide.
		if !row.Transient || int64(other) == above {
			above = max(above, int64(other)+1)
		}
		return true
	})
	switch {
	case b.NodeID != "":
		return id, b, err
	case above > math.MaxInt32:
		return free, b, err
	}
	return int32(above), b, err
}

package ops

import (
	"slices"

	"github.com/cpnode/cpnode/store"
)

// The id of a transient broker is derived from its epoch, which never repeats. An id is therefore reused only after a billion
// registrations and claims of groups.
const firstTransientBroker, transientBrokers = 2_000_000, 1_000_000_000

// decideTransient registers a transient broker. It identifies the broker by its incarnation, so that two brokers with the same
// name do not evict each other.
//
// The broker is unfenced at once. A fenced row has no session that could time out, so nothing would ever remove it.
func (r *RegisterNodeBrokerRequest) decideTransient(tx *store.ReadTx) (decision[*RegisterNodeBrokerResponse], error) {
	response := &RegisterNodeBrokerResponse{Error: None}
	var replacedID int32
	var replaced store.Broker
	err := tx.Brokers(func(id int32, b *store.Broker) bool {
		switch {
		case !b.Transient || b.NodeID != r.NodeID:
		case b.IncarnationID == r.IncarnationID:
			response.BrokerID = id
			response.BrokerEpoch = b.Epoch
		case r.Restarted && slices.Equal(b.Endpoints, r.Endpoints) && b.TLSEndpoint == r.TLSEndpoint:
			replaced = *b
			replacedID = id
		}
		return response.BrokerID == 0
	})
	if err != nil || response.BrokerID != 0 {
		return decision[*RegisterNodeBrokerResponse]{result: response}, err
	}
	return decision[*RegisterNodeBrokerResponse]{response, func(tx *store.WriteTx) (err error) {
		if replacedID != 0 {
			replaced.Fenced = true // this removes the registration of a transient broker
			if err := tx.PutBroker(replacedID, replaced); err != nil {
				return err
			}
		}
		if response.BrokerID, response.BrokerEpoch, err = nextTransientBroker(tx); err != nil {
			return err
		}
		return tx.PutBroker(response.BrokerID, store.Broker{
			Epoch: response.BrokerEpoch, IncarnationID: r.IncarnationID, Rack: r.Rack, Endpoints: r.Endpoints,
			NodeID: r.NodeID, TLSEndpoint: r.TLSEndpoint, Transient: true,
		})
	}}, nil
}

// nextTransientBroker allocates a broker epoch, and returns it with the id that is derived from it. It skips epochs whose id is
// in use, so it loops at most once for each registered broker.
func nextTransientBroker(tx *store.WriteTx) (id int32, epoch int64, err error) {
	for taken := true; taken && err == nil; {
		epoch = tx.NextBrokerEpoch()
		id = int32(firstTransientBroker + epoch%transientBrokers)
		_, taken, err = tx.Broker(id)
	}
	return id, epoch, err
}

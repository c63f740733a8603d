package ops

import (
	"slices"

	"github.com/cpnode/cpnode/store"
)

// The ids of transient brokers follow from their epochs, which never repeat: an id comes again only after a billion
// registrations and claims of groups.
const firstTransientBroker, transientBrokers = 2_000_000, 1_000_000_000

// decideTransient knows a broker by its incarnation alone, so that two with one name do not evict each other. The broker
// is in service at once: a row that is not in service has no session, and nothing would ever remove it.
func (r *RegisterNodeBrokerRequest) decideTransient(tx *store.ReadTx) (change[*RegisterNodeBrokerResponse], error) {
	answer := &RegisterNodeBrokerResponse{Error: None}
	var replacedID int32
	var replaced store.Broker
	err := tx.Brokers(func(id int32, b *store.Broker) bool {
		switch {
		case !b.Transient || b.NodeID != r.NodeID:
		case b.IncarnationID == r.IncarnationID:
			answer.BrokerID = id
			answer.BrokerEpoch = b.Epoch
		case r.Restarted && slices.Equal(b.Endpoints, r.Endpoints) && b.TLSEndpoint == r.TLSEndpoint:
			replaced = *b
			replacedID = id
		}
		return answer.BrokerID == 0
	})
	if err != nil || answer.BrokerID != 0 {
		return change[*RegisterNodeBrokerResponse]{answer: answer}, err
	}
	return change[*RegisterNodeBrokerResponse]{answer, func(tx *store.WriteTx) (err error) {
		if replaced.Fenced = true; replacedID != 0 {
			if err := tx.PutBroker(replacedID, replaced); err != nil {
				return err
			}
		}
		if answer.BrokerID, answer.BrokerEpoch, err = nextTransientBroker(tx); err != nil {
			return err
		}
		return tx.PutBroker(answer.BrokerID, store.Broker{Epoch: answer.BrokerEpoch, IncarnationID: r.IncarnationID, Rack: r.Rack, Endpoints: r.Endpoints,
			NodeID: r.NodeID, TLSEndpoint: r.TLSEndpoint, Transient: true})
	}}, nil
}

// nextTransientBroker passes over the ids that are taken, each at most once.
func nextTransientBroker(tx *store.WriteTx) (id int32, epoch int64, err error) {
	for taken := true; taken && err == nil; {
		epoch = tx.NextBrokerEpoch()
		id = int32(firstTransientBroker + epoch%transientBrokers)
		_, taken, err = tx.Broker(id)
	}
	return id, epoch, err
}

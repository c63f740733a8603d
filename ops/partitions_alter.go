package ops

import (
	"slices"

	"github.com/cpnode/cpnode/store"
)

// AlterPartitionRequest sets the ISR that the partition leader requests. Requesting the current ISR changes nothing. Errors
// are checked in this order:
//
//  1. The leader epoch is lower than the current one (`FENCED_LEADER_EPOCH`) or higher (`NOT_CONTROLLER`).
//  2. The broker is not the leader: `INVALID_REQUEST`.
//  3. The partition epoch differs: `INVALID_UPDATE_VERSION`.
//  4. The partition is diskless: `INVALID_REQUEST`.
//  5. A member is fenced, is not a replica, or has a different broker epoch: `INELIGIBLE_REPLICA`.
//  6. A member is listed twice, or the leader is missing: `INVALID_REQUEST`.
type AlterPartitionRequest struct {
	TopicID        store.TopicID `json:"topic_id"`
	Partition      int32         `json:"partition" min:"0"`
	BrokerID       int32         `json:"broker_id" doc:"The leader."`
	LeaderEpoch    int32         `json:"leader_epoch"`
	PartitionEpoch int32         `json:"partition_epoch"`
	NewISR         []ISRMember   `json:"new_isr" doc:"The complete ISR, including the leader."`
}

// ISRMember identifies a broker, with the broker epoch that the partition leader knows for it.
type ISRMember struct {
	BrokerID    int32 `json:"broker_id"`
	BrokerEpoch int64 `json:"broker_epoch"`
}

// AlterPartitionResponse has the error NONE if the ISR is now the requested one.
type AlterPartitionResponse struct {
	Error Code `json:"error"`
}

// Validate checks the size of the request against the limits.
func (r *AlterPartitionRequest) Validate(lim Limits) error {
	return atMost("new_isr", len(r.NewISR), lim.Items)
}

// Begin returns steps that log one entry, or none if nothing would change.
func (r *AlterPartitionRequest) Begin(Settings) Steps { return stepsForRequest(r) }

// decide replaces the ISR, which it keeps in the order of the replicas, if the request is valid and changes it.
func (r *AlterPartitionRequest) decide(tx *store.ReadTx, _ int64) (decision[*AlterPartitionResponse], error) {
	p, err := findPartition(tx, LogRef{r.TopicID, r.Partition})
	if err != nil {
		return decision[*AlterPartitionResponse]{}, err
	}
	code, err := r.check(tx, &p)
	response := &AlterPartitionResponse{Error: code}
	reg := p.reg
	reg.ISR = intersect(reg.Replicas, r.memberIDs())
	if err != nil || code != None || slices.Equal(reg.ISR, p.reg.ISR) {
		return decision[*AlterPartitionResponse]{result: response}, err
	}
	return decision[*AlterPartitionResponse]{response, func(tx *store.WriteTx) error { return p.put(tx, reg, false) }}, nil
}

// memberIDs returns the broker ids of the requested ISR.
func (r *AlterPartitionRequest) memberIDs() []int32 {
	ids := make([]int32, len(r.NewISR))
	for i, m := range r.NewISR {
		ids[i] = m.BrokerID
	}
	return ids
}

// check returns the first error that applies, in the order that the request's comment documents, or None.
func (r *AlterPartitionRequest) check(tx *store.ReadTx, p *partition) (Code, error) {
	if p.lookupError != None {
		return p.lookupError, nil
	}
	if code := p.checkLeader(r.BrokerID, r.LeaderEpoch); code != None {
		return code, nil
	}
	switch {
	case r.PartitionEpoch != p.reg.PartitionEpoch:
		return InvalidUpdateVersion, nil
	case p.state().Diskless(): // its ISR is always the set of live replicas
		return InvalidRequest, nil
	}
	if eligible, err := r.allEligible(tx, p); err != nil || !eligible {
		return IneligibleReplica, err
	}
	if ids := r.memberIDs(); !isNonEmptySet(ids) || !slices.Contains(ids, p.reg.Leader) {
		return InvalidRequest, nil
	}
	return None, nil
}

// allEligible reports whether every requested member is a live replica with the given broker epoch. A broker that has restarted
// since the leader saw it in sync has a new epoch, and may have lost records.
func (r *AlterPartitionRequest) allEligible(tx *store.ReadTx, p *partition) (bool, error) {
	for _, m := range r.NewISR {
		b, ok, err := tx.Broker(m.BrokerID)
		if err != nil || !ok || !b.KeepsReplicas() || b.Epoch != m.BrokerEpoch || !slices.Contains(p.reg.Replicas, m.BrokerID) {
			return false, err
		}
	}
	return true, nil
}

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

// ISRMember is a broker under the epoch that the leader knows of it.
type ISRMember struct {
	BrokerID    int32 `json:"broker_id"`
	BrokerEpoch int64 `json:"broker_epoch"`
}

// AlterPartitionResponse says whether the ISR is now the one asked for.
type AlterPartitionResponse struct {
	Error Code `json:"error"`
}

// Validate bounds the request.
func (r *AlterPartitionRequest) Validate(lim Limits) error {
	return atMost("new_isr", len(r.NewISR), lim.Items)
}

// Begin logs one entry.
func (r *AlterPartitionRequest) Begin(Settings) Steps { return logWhole(r) }

func (r *AlterPartitionRequest) decide(tx *store.ReadTx, _ int64) (change[*AlterPartitionResponse], error) {
	p, err := findPartition(tx, LogRef{r.TopicID, r.Partition})
	if err != nil {
		return change[*AlterPartitionResponse]{}, err
	}
	code, err := r.check(tx, &p)
	answer := &AlterPartitionResponse{Error: code}
	reg := p.reg
	reg.ISR = only(reg.Replicas, r.members())
	if err != nil || code != None || slices.Equal(reg.ISR, p.reg.ISR) {
		return change[*AlterPartitionResponse]{answer: answer}, err
	}
	return change[*AlterPartitionResponse]{answer, func(tx *store.WriteTx) error { return p.put(tx, reg, false) }}, nil
}

func (r *AlterPartitionRequest) members() []int32 {
	ids := make([]int32, len(r.NewISR))
	for i, m := range r.NewISR {
		ids[i] = m.BrokerID
	}
	return ids
}

func (r *AlterPartitionRequest) check(tx *store.ReadTx, p *partition) (Code, error) {
	if p.problem != None {
		return p.problem, nil
	}
	if code := p.checkLeader(r.BrokerID, r.LeaderEpoch); code != None {
		return code, nil
	}
	switch {
	case r.PartitionEpoch != p.reg.PartitionEpoch:
		return InvalidUpdateVersion, nil
	case p.state().Diskless(): // whose ISR is every live replica
		return InvalidRequest, nil
	}
	if eligible, err := r.eligible(tx, p); err != nil || !eligible {
		return IneligibleReplica, err
	}
	if ids := r.members(); !distinct(ids) || !slices.Contains(ids, p.reg.Leader) {
		return InvalidRequest, nil
	}
	return None, nil
}

// eligible says whether every member is a live replica under its present epoch. A
// broker that was away since the leader saw it may have lost what it had.
func (r *AlterPartitionRequest) eligible(tx *store.ReadTx, p *partition) (bool, error) {
	for _, m := range r.NewISR {
		b, ok, err := tx.Broker(m.BrokerID)
		if err != nil || !ok || !b.KeepsReplicas() || b.Epoch != m.BrokerEpoch || !slices.Contains(p.reg.Replicas, m.BrokerID) {
			return false, err
		}
	}
	return true, nil
}

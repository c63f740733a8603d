package ops

import (
	"slices"

	"github.com/cpnode/cpnode/store"
)

// noBroker is the broker id that means "none".
const noBroker int32 = -1

// partition holds the rows of a registered partition. Its registration records the replicas, ISR, leader and switch state, as
// Kafka's controller would.
type partition struct {
	key         store.LogKey
	topic       store.Topic
	reg         store.Registration
	lookupError Code // None if the partition is registered, and otherwise why it was not found
}

// findPartition reads a partition of a live topic. If there is none, the result's lookupError says why.
func findPartition(tx *store.ReadTx, ref LogRef) (partition, error) {
	p := partition{key: store.LogKey{Topic: ref.TopicID, Partition: ref.Partition}, lookupError: None}
	t, ok, err := tx.Topic(ref.TopicID)
	if err != nil || !ok || t.Deleted {
		p.lookupError = UnknownTopicID
		return p, err
	}
	p.topic = t
	if p.reg, ok, err = tx.Registration(p.key); !ok {
		p.lookupError = UnknownTopicOrPartition
	}
	return p, err
}

// eachPartition calls fn for each registered partition of a live topic, in order, until fn returns false.
func eachPartition(tx *store.ReadTx, id store.TopicID, fn func(*partition) bool) error {
	t, ok, err := tx.Topic(id)
	if err != nil || !ok || t.Deleted {
		return err
	}
	return tx.RegistrationsOfTopic(id, func(k store.LogKey, r *store.Registration) (bool, error) {
		return fn(&partition{key: k, topic: t, reg: *r, lookupError: None}), nil
	})
}

// state returns the partition's state in the switch to diskless.
func (p *partition) state() PartitionState { return stateOf(&p.topic, &p.reg) }

// liveBrokers returns the ids of the unfenced brokers that can hold replicas, in ascending order.
func liveBrokers(tx *store.ReadTx) ([]int32, error) {
	var live []int32
	err := tx.Brokers(func(id int32, b *store.Broker) bool {
		if b.KeepsReplicas() {
			live = append(live, id)
		}
		return true
	})
	return live, err
}

// intersect returns a new slice with those of ids that are also in set, in the order of ids.
func intersect(ids, set []int32) []int32 {
	return slices.DeleteFunc(append([]int32{}, ids...), func(id int32) bool { return !slices.Contains(set, id) })
}

// checkLeader returns None if broker is the partition's leader in the given leader epoch, and otherwise Kafka's error for the
// mismatch. If the partition has no leader, no broker id matches, not even -1.
func (p *partition) checkLeader(broker, epoch int32) Code {
	switch {
	case epoch > p.reg.LeaderEpoch:
		return NotController
	case epoch < p.reg.LeaderEpoch:
		return FencedLeaderEpoch
	case broker != p.reg.Leader || broker == noBroker:
		return InvalidRequest
	}
	return None
}

// put stores r as the new registration. As in Kafka, every change increments the partition epoch, and a change of leader also the
// leader epoch. newEpoch increments the leader epoch even if the leader stays.
func (p *partition) put(tx *store.WriteTx, r store.Registration, newEpoch bool) error {
	if newEpoch || r.Leader != p.reg.Leader {
		r.LeaderEpoch++
	}
	r.PartitionEpoch++
	return tx.PutRegistration(p.key, r)
}

// electLeader runs a clean election on r. The leader stays if it is live and in the ISR. Otherwise the first live member of the
// ISR becomes the leader or, if there is none, the partition has no leader. The ISR is in the order of the replicas.
func electLeader(tx *store.ReadTx, r *store.Registration) error {
	live, err := filterLive(tx, r.ISR)
	switch {
	case err != nil || slices.Contains(live, r.Leader):
	case len(live) > 0:
		r.Leader = live[0]
	default:
		r.Leader = store.NoLeader
	}
	return err
}

// filterLive returns those of the brokers that are registered, unfenced and can hold replicas, in their given order.
func filterLive(tx *store.ReadTx, ids []int32) ([]int32, error) {
	live := []int32{}
	for _, id := range ids {
		b, ok, err := tx.Broker(id)
		if err != nil {
			return nil, err
		}
		if ok && b.KeepsReplicas() {
			live = append(live, id)
		}
	}
	return live, nil
}

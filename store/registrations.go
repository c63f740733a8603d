package store

import (
	"bytes"
	"slices"

	"github.com/cpnode/cpnode/store/internal/engine"
)

// The seal of a partition that is switched from brokers' local logs to diskless storage is its first diskless offset. A partition is
// sealed once it has one. See Registration.

// A row of registrations is one partition that brokers with local logs replicate. replicas indexes it by broker, so that
// fencing a broker visits only that broker's partitions.
//
//	registrations  | topic id 16 | partition 4 |               -> Registration
//	replicas       | broker id 4 | topic id 16 | partition 4 | -> whether the broker is in the ISR
//	seal_producers | topic id 16 | partition 4 |               -> the SealProducers of a sealed partition
//
// Invariants: only live topics have registrations, and Topic.Registrations counts them. replicas has exactly one row for
// each element of each Registration.Replicas.

// Registration returns the row of a registered partition, and whether it exists.
func (tx *ReadTx) Registration(k LogKey) (Registration, bool, error) {
	return readRow(tx, &tx.registrations, k)
}

// RegistrationsOfTopic calls fn for each registered partition of the topic, in order of partition, until fn returns
// false. fn must not write registrations.
func (tx *ReadTx) RegistrationsOfTopic(id TopicID, fn func(LogKey, *Registration) (bool, error)) error {
	return scanRows(tx, &tx.registrations, id[:], topicKeySize, func(key []byte, r *Registration) (bool, error) {
		return fn(decodeLogKey(key), r)
	})
}

// Registrations calls fn for each registered partition, in order of topic id and partition starting at from, until fn
// returns false. fn must not write registrations.
func (tx *ReadTx) Registrations(from LogKey, fn func(LogKey, *Registration) (bool, error)) error {
	var room [logKeySize]byte
	return scanRows(tx, &tx.registrations, appendLogKey(room[:0], from), 0, func(key []byte, r *Registration) (bool, error) {
		return fn(decodeLogKey(key), r)
	})
}

// ReplicasOf calls fn for each partition of which a broker has a replica, in order of topic id and partition starting
// at from, until fn returns false. fn must not write registrations. Replicas outside the ISR are included, because a
// broker that returns may join those ISRs, or lead those partitions if nobody does.
func (tx *ReadTx) ReplicasOf(broker int32, from LogKey, fn func(k LogKey, inISR bool) bool) error {
	var room [replicaKeySize]byte
	start := appendReplicaKey(room[:0], broker, from)
	return tx.scan(bucketReplicas, start, func(key, payload []byte) (bool, error) {
		if !bytes.HasPrefix(key, start[:brokerKeySize]) {
			return false, nil
		}
		if len(key) != replicaKeySize || len(payload) != 1 {
			return false, corrupt(bucketReplicas, key, "row does not decode")
		}
		return fn(decodeLogKey(key[brokerKeySize:]), payload[0] == 1), nil
	})
}

// PutRegistration writes the registration of a partition of a live topic, and updates the index of replicas and the
// totals.
func (tx *WriteTx) PutRegistration(k LogKey, r Registration) error {
	old, exists, err := tx.Registration(k)
	if err != nil {
		return err
	}
	t, ok, err := tx.Topic(k.Topic)
	if err != nil {
		return err
	}
	if !ok || t.Deleted {
		return corrupt(bucketTopics, k.Topic[:], "topic of a registration is missing")
	}
	if exists {
		tx.meta.Totals.ByStage[old.Stage(t.Origin)]--
	} else if err := tx.countRegistration(k.Topic, t); err != nil {
		return err
	}
	tx.meta.Totals.ByStage[r.Stage(t.Origin)]++
	tx.countLeaderless(exists && old.Leader == NoLeader, r.Leader == NoLeader)
	if err := tx.indexReplicas(k, &old, &r); err != nil {
		return err
	}
	tx.recordChange(rowRef{kind: KindRegistration, log: k})
	return writeRow(tx, &tx.registrations, k, r)
}

// countRegistration adds a new registration to its topic's count and to the totals.
func (tx *WriteTx) countRegistration(id TopicID, t Topic) error {
	t.Registrations++
	tx.meta.Totals.Registrations++
	tx.recordChange(topicRef(id))
	return writeRow(tx, &tx.topics, id, t)
}

// countLeaderless updates the total of leaderless partitions, given whether one was leaderless before a change and is
// after it.
func (tx *WriteTx) countLeaderless(before, after bool) {
	if before {
		tx.meta.Totals.Leaderless--
	}
	if after {
		tx.meta.Totals.Leaderless++
	}
}

// indexReplicas updates the index of replicas for a registration that changes from old to r. The zero Registration
// stands for one that does not exist.
func (tx *WriteTx) indexReplicas(k LogKey, old, r *Registration) error {
	for _, id := range old.Replicas {
		if !slices.Contains(r.Replicas, id) {
			if err := tx.delete(bucketReplicas, appendReplicaKey(nil, id, k)); err != nil {
				return err
			}
		}
	}
	for _, id := range r.Replicas {
		if slices.Contains(old.Replicas, id) && old.inISR(id) == r.inISR(id) {
			continue
		}
		key := appendReplicaKey(tx.arena.Buf(replicaKeySize), id, k)
		tx.putRaw(bucketReplicas, key, appendBool(tx.arena.Buf(1+engine.CRCSize), r.inISR(id)))
	}
	return nil
}

// dropRegistrations removes all registrations of a topic. The work is bounded because register-partitions limits their
// number. The caller writes the topic's row.
func (tx *WriteTx) dropRegistrations(id TopicID, origin Origin) error {
	var keys []LogKey
	var rows []Registration
	err := tx.RegistrationsOfTopic(id, func(k LogKey, r *Registration) (bool, error) {
		rows = append(rows, *r)
		keys = append(keys, k)
		return true, nil
	})
	for i := range keys {
		if err == nil {
			err = tx.dropRegistration(keys[i], &rows[i], origin)
		}
	}
	return err
}

// dropRegistration removes one registration with its index rows and seal producers, and takes it out of the totals.
func (tx *WriteTx) dropRegistration(k LogKey, r *Registration, origin Origin) error {
	tx.meta.Totals.Registrations--
	tx.meta.Totals.ByStage[r.Stage(origin)]--
	tx.countLeaderless(r.Leader == NoLeader, false)
	if err := tx.indexReplicas(k, r, &Registration{}); err != nil {
		return err
	}
	if err := tx.PutSealProducers(k, nil); err != nil {
		return err
	}
	return removeRow(tx, &tx.registrations, k)
}

// SealProducers returns the producer states that were handed over when a partition was sealed.
func (tx *ReadTx) SealProducers(k LogKey) ([]SealProducer, error) {
	all, _, err := getRow(tx, bucketSealProducers, appendLogKey(nil, k), decodeSealProducers)
	return all, err
}

// PutSealProducers writes the producer states of a partition's seal. An empty list removes the row. They are stored
// apart from the registration, which changes much more often.
func (tx *WriteTx) PutSealProducers(k LogKey, all []SealProducer) error {
	key := appendLogKey(nil, k)
	if len(all) > 0 {
		tx.changes++
		return tx.put(bucketSealProducers, key, appendSealProducers(tx.arena.Buf(128), all))
	}
	_, ok, err := tx.get(bucketSealProducers, key)
	if err != nil || !ok {
		return err
	}
	tx.changes++
	return tx.delete(bucketSealProducers, key)
}

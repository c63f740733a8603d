package store

import (
	"maps"
	"slices"
)

// The seal of a partition that is switched from brokers' local logs to diskless storage is its first diskless offset. A partition is
// sealed once it has one. See Registration.

// checkBrokers verifies that broker epochs are unique and were allocated, that a pending walk agrees with the broker's
// fencing, and that no node is two brokers.
func (c *checker) checkBrokers() {
	epochs := map[int64]int32{}
	nodes := map[string]int32{}
	scanDecoded(c, bucketBrokers, brokerKeySize, decodeBroker, func(key []byte, b Broker) {
		c.totals.Brokers++
		id := decodeBrokerKey(key)
		if _, twice := epochs[b.Epoch]; twice || b.Epoch < 1 || uint64(b.Epoch) > c.meta.LastEpoch {
			c.problem("broker %d: epoch %d is used twice or was never assigned", id, b.Epoch)
		}
		epochs[b.Epoch] = id
		if b.Fenced == (b.Walk.Kind == WalkUnfence) && b.Walk.Kind != WalkNone {
			c.problem("broker %d: walk %s with fenced %t", id, b.Walk.Kind, b.Fenced)
		}
		if b.Transient && b.Fenced {
			c.problem("broker %d: is transient, and has a row though it is fenced", id)
		}
		if b.NodeID == "" || b.Transient {
			return
		}
		if other, twice := nodes[b.NodeID]; twice || b.Walk.Kind != WalkNone {
			c.problem("broker %d of node %s: has a walk, or the node is broker %d too", id, b.NodeID, other)
		}
		nodes[b.NodeID] = id
	})
}

// checkRegistrations verifies each registration and its rows in the index replicas, and each topic's count of
// registrations.
func (c *checker) checkRegistrations() {
	c.registrations = map[LogKey]Registration{}
	scanDecoded(c, bucketRegistrations, logKeySize, decodeRegistration, func(key []byte, r Registration) {
		k := decodeLogKey(key)
		c.registrations[k] = r
		c.totals.Registrations++
		if r.Leader == NoLeader {
			c.totals.Leaderless++
		}
		if t := c.topics[k.Topic]; t != nil {
			c.totals.ByStage[r.Stage(t.Origin)]++
		}
		c.checkReplicaSets(k, &r)
		c.checkSeal(k, &r)
		for _, id := range r.Replicas {
			c.expectIndexRow(bucketReplicas, appendReplicaKey(nil, id, k), appendBool(nil, r.inISR(id)))
		}
	})
	counted := map[TopicID]int64{}
	for k := range c.registrations {
		counted[k.Topic]++
	}
	for _, id := range slices.SortedFunc(maps.Keys(c.topics), TopicID.Compare) {
		t := c.topics[id]
		if counted[id] != t.Registrations {
			c.problem("topic %s: counts %d registrations, has %d", id, t.Registrations, counted[id])
		}
	}
}

// checkReplicaSets verifies that a registration's topic is live, its replicas are distinct, its ISR is an ordered
// subset of them, and its leader is in the ISR.
func (c *checker) checkReplicaSets(k LogKey, r *Registration) {
	bad := func(what string) { c.problem("registration %s-%d: %s", k.Topic, k.Partition, what) }
	if t := c.topics[k.Topic]; t == nil || t.Deleted {
		bad("the topic is missing")
	}
	replicas := slices.Clone(r.Replicas)
	slices.Sort(replicas)
	if len(replicas) == 0 || len(slices.Compact(replicas)) != len(r.Replicas) {
		bad("the replica list is empty or has duplicates")
	}
	inReplicaOrder := slices.DeleteFunc(slices.Clone(r.Replicas), func(id int32) bool { return !r.inISR(id) })
	if !slices.Equal(inReplicaOrder, r.ISR) {
		bad("the ISR is not an ordered subset of the replicas")
	}
	if r.Leader != NoLeader && !r.inISR(r.Leader) {
		bad("the leader is not in the ISR")
	}
}

// checkSeal verifies a registration's switch to diskless. A partition has a log exactly if it was created diskless or
// is sealed, and the log of a sealed partition starts at the seal.
func (c *checker) checkSeal(k LogKey, r *Registration) {
	sealed := r.ClassicToDisklessStartOffset >= 0
	uploadedWithoutSeal := r.ClassicPrefixInRemoteStorage && !sealed
	hasSealEpoch := r.DisklessLeaderEpoch >= 0
	if r.ClassicToDisklessStartOffset < SwitchPending || uploadedWithoutSeal || sealed != hasSealEpoch {
		c.problem("registration %s-%d: seal %d with flag %t and diskless leader epoch %d", k.Topic, k.Partition,
			r.ClassicToDisklessStartOffset, r.ClassicPrefixInRemoteStorage, r.DisklessLeaderEpoch)
	}
	t := c.topics[k.Topic]
	if t == nil {
		return
	}
	switch l := c.logByKey[k]; {
	case t.Origin == OriginDiskless && (sealed || r.ClassicToDisklessStartOffset == SwitchPending):
		c.problem("registration %s-%d: a topic that was created diskless is switched", k.Topic, k.Partition)
	case (l != nil) != (sealed || t.Origin == OriginDiskless):
		c.problem("registration %s-%d: the seal is %d, and the log's existence %t",
			k.Topic, k.Partition, r.ClassicToDisklessStartOffset, l != nil)
	case sealed && l.DisklessStartOffset != r.ClassicToDisklessStartOffset:
		c.problem("registration %s-%d: the seal is %d, the log's first diskless offset %d",
			k.Topic, k.Partition, r.ClassicToDisklessStartOffset, l.DisklessStartOffset)
	}
}

// checkSealProducers verifies that each row of seal_producers is not empty and belongs to a sealed partition.
func (c *checker) checkSealProducers() {
	c.scan(bucketSealProducers, logKeySize, func(key, payload []byte) error {
		k := decodeLogKey(key)
		if r, ok := c.registrations[k]; !ok || r.ClassicToDisklessStartOffset < 0 {
			c.problem("producers of the seal of %s-%d: there is no seal", k.Topic, k.Partition)
		}
		all, err := decodeSealProducers(key, payload)
		if err == nil && len(all) == 0 {
			err = corrupt(bucketSealProducers, key, "the row is empty")
		}
		return err
	})
}

package store

import (
	"maps"
	"slices"
)

// checkEvents verifies that the events are numbered without gaps up to Meta.LastEventSeq, that each belongs to an
// applied entry, and that the epochs of brokers and registrations never decrease from one event to the next.
func (c *checker) checkEvents() {
	last := Event{Index: c.meta.EventsFrom}
	seen := epochHistory{checker: c, brokers: map[int32]int64{}, registrations: map[TopicID]map[int32]epochs{}}
	scanDecoded(c, bucketEvents, eventKeySize, decodeEvent, func(_ []byte, e Event) {
		if e.Index <= last.Index || (last.Seq > 0 && e.Seq != last.Seq+1) {
			c.problem("event %d at entry %d follows event %d at entry %d", e.Seq, e.Index, last.Seq, last.Index)
		}
		for i := range e.Changes {
			seen.observe(&e.Changes[i], e.Index)
		}
		last = e
	})
	if last.Seq != c.meta.LastEventSeq || last.Index > c.meta.AppliedIndex {
		c.problem("the last event is %d at entry %d, should be %d and applied by entry %d",
			last.Seq, last.Index, c.meta.LastEventSeq, c.meta.AppliedIndex)
	}
	seen.compareWithCurrent()
}

// epochHistory tracks the latest epochs of each broker and registration while the events are replayed.
type epochHistory struct {
	checker       *checker
	brokers       map[int32]int64
	registrations map[TopicID]map[int32]epochs // by topic and then partition, so that a deleted topic is dropped at once
}

// epochs are the leader epoch and the partition epoch of a registration.
type epochs struct{ leader, partition int32 }

func epochsOf(r *Registration) epochs { return epochs{r.LeaderEpoch, r.PartitionEpoch} }

// isBelow reports whether either epoch is lower than its counterpart in other.
func (e epochs) isBelow(other epochs) bool {
	return e.leader < other.leader || e.partition < other.partition
}

// observe records one change of the entry at index, and reports an epoch that decreased.
func (h *epochHistory) observe(change *RowChange, index uint64) {
	switch {
	case change.Broker != nil:
		if before := h.brokers[change.BrokerID]; change.Broker.Epoch < before {
			h.checker.problem("broker %d: its epoch goes back from %d to %d at entry %d",
				change.BrokerID, before, change.Broker.Epoch, index)
		}
		h.brokers[change.BrokerID] = change.Broker.Epoch
	case change.Registration != nil:
		partitions := h.registrations[change.Topic]
		if partitions == nil {
			partitions = map[int32]epochs{}
			h.registrations[change.Topic] = partitions
		}
		now := epochsOf(change.Registration)
		before := partitions[change.Partition]
		if now.isBelow(before) {
			h.checker.problem("registration %s-%d: its epochs go back from %v to %v at entry %d",
				change.Topic, change.Partition, before, now, index)
		}
		partitions[change.Partition] = now
	case change.Kind == KindTopic && change.TopicRow == nil:
		delete(h.registrations, change.Topic)
	}
}

// compareWithCurrent verifies that each stored registration has the epochs of its last event.
func (h *epochHistory) compareWithCurrent() {
	for _, topic := range slices.SortedFunc(maps.Keys(h.registrations), TopicID.Compare) {
		partitions := h.registrations[topic]
		for _, partition := range slices.Sorted(maps.Keys(partitions)) {
			last := partitions[partition]
			r, ok := h.checker.registrations[LogKey{topic, partition}]
			if now := epochsOf(&r); !ok || now != last {
				h.checker.problem("registration %s-%d: its epochs were %v at its last event, and are %v", topic, partition, last, now)
			}
		}
	}
}

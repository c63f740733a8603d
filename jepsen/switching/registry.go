package main

import (
	"maps"
	"slices"
	"sync"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	switchover "github.com/cpnode/cpnode/switch"
)

// registry caches the control plane's brokers, topics and partitions.
type registry struct {
	mu         sync.Mutex
	brokers    map[int32]ops.WatchedBroker
	topics     map[store.TopicID]ops.TopicInfo
	partitions map[ops.LogRef]ops.WatchedPartition
	// present holds the partitions that the current reset has named so far; nil outside a reset.
	present map[ops.LogRef]bool
	applied map[ops.LogRef]int32 // leader epoch of this broker's current role
}

var _ switchover.Brokers = (*registry)(nil)

func newRegistry() *registry {
	return &registry{
		brokers: map[int32]ops.WatchedBroker{}, topics: map[store.TopicID]ops.TopicInfo{},
		partitions: map[ops.LogRef]ops.WatchedPartition{}, applied: map[ops.LogRef]int32{},
	}
}

// note applies an event, and returns the partitions whose registration or config changed, and those that were deleted.
func (r *registry) note(e *ops.WatchEvent) (changed, gone []ops.LogRef) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, b := range e.Brokers {
		r.brokers[b.BrokerID] = b
	}
	touched := map[ops.LogRef]bool{}
	for _, t := range e.Topics {
		r.topics[t.TopicID] = t
		for ref := range r.partitions {
			if ref.TopicID == t.TopicID {
				touched[ref] = true
			}
		}
	}
	for _, p := range e.Partitions {
		ref := ops.LogRef{TopicID: p.TopicID, Partition: p.Partition}
		r.partitions[ref], touched[ref] = p, true
		if r.present != nil {
			r.present[ref] = true
		}
	}
	return slices.Collect(maps.Keys(touched)), r.drop(e)
}

// drop removes the partitions of deleted topics, and those that a reset did not name.
func (r *registry) drop(e *ops.WatchEvent) (gone []ops.LogRef) {
	for ref := range r.partitions {
		if e.Kind == ops.WatchResetEnd && !r.present[ref] || slices.Contains(e.DeletedTopics, ref.TopicID) {
			gone = append(gone, ref)
		}
	}
	for _, ref := range gone {
		delete(r.partitions, ref)
		delete(r.applied, ref)
	}
	switch e.Kind {
	case ops.WatchReset:
		r.present = map[ops.LogRef]bool{}
	case ops.WatchResetEnd:
		r.present = nil
	}
	return gone
}

// registration returns a partition's registration in the gate's form.
func (r *registry) registration(ref ops.LogRef) (switchover.Registration, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p, ok := r.partitions[ref]
	if !ok {
		return switchover.Registration{}, false
	}
	return switchover.Registration{WatchedPartition: p, TopicConfig: r.topics[ref.TopicID].Config}, true
}

// all returns the current partitions.
func (r *registry) all() []ops.LogRef {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.partitions))
}

// leads reports whether a broker is the registered leader.
func (r *registry) leads(ref ops.LogRef, broker int32) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	p, ok := r.partitions[ref]
	return ok && p.Leader == broker
}

// Epoch implements switchover.Brokers.
func (r *registry) Epoch(broker int32) (epoch int64, alive bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	b, ok := r.brokers[broker]
	if !ok {
		return -1, false
	}
	return b.BrokerEpoch, !b.Fenced
}

// registered reports whether an incarnation of a broker is the registered one.
func (r *registry) registered(broker int32, incarnation string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.brokers[broker].IncarnationID == incarnation
}

// endpoint returns a broker's address, or "" if it never registered.
func (r *registry) endpoint(broker int32) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if b := r.brokers[broker]; len(b.Endpoints) > 0 {
		return b.Endpoints[0]
	}
	return ""
}

// tookRole records that the gate has applied a registration of that leader epoch.
func (r *registry) tookRole(ref ops.LogRef, leaderEpoch int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.applied[ref] = leaderEpoch
}

// hasRole reports whether this broker's role is that of the leader epoch.
func (r *registry) hasRole(ref ops.LogRef, leaderEpoch int32) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	epoch, ok := r.applied[ref]
	return ok && epoch == leaderEpoch
}

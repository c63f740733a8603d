package cluster

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/base/wake"
)

// Membership identifies a set of brokers in service, as one broker has seen them.
type Membership struct {
	Version uint64 // rises with each change
	Since   time.Time
	// Nodes has the broker id of each node that ever had one, in ascending order.
	Nodes []int32

	ids    []int32
	joined map[int32]time.Time
	// peerKeys maps the key of a broker to the time at which it left; that is zero while it is in service.
	peerKeys map[string]time.Time
	// listeners are those of each broker in service. departures has the time at which a broker last left each address.
	listeners  map[int32]map[string]Endpoint
	departures map[Endpoint]time.Time
	// lastDeparture is zero if no broker has left.
	lastDeparture time.Time
	// shared has the addresses that two brokers have had at once.
	shared map[Endpoint]bool
}

// departuresKeptFor is longer than a broker drains.
const departuresKeptFor = 10 * time.Minute

// LeftWithin reports whether a broker that advertised an address has left service within that time.
func (m Membership) LeftWithin(address Endpoint, within time.Duration) bool {
	left, known := m.departures[address]
	return known && time.Since(left) < within
}

// AnyLeftWithin is LeftWithin for any address.
func (m Membership) AnyLeftWithin(within time.Duration) bool {
	return time.Since(m.lastDeparture) < within
}

func (m *Membership) noteDepartures(inService map[int32]Broker) {
	departures := map[Endpoint]time.Time{}
	for address, left := range m.departures {
		if time.Since(left) < departuresKeptFor {
			departures[address] = left
		}
	}
	for id, listeners := range m.listeners {
		if _, stays := inService[id]; stays {
			continue
		}
		m.lastDeparture = time.Now()
		for _, address := range listeners {
			departures[address] = time.Now()
		}
	}
	m.departures = departures
	m.listeners = map[int32]map[string]Endpoint{}
	for id, b := range inService {
		m.listeners[id] = b.Listeners
	}
}

// Share is one broker's part of a cluster's budget, rounded up.
func (m Membership) Share(budget int64) int64 {
	brokers := int64(max(len(m.ids), 1))
	return (budget + brokers - 1) / brokers
}

// Membership is cheap enough for every request.
func (r *Registry) Membership() Membership { return *r.membership.Load() }

// peerKeyGracePeriod is how long a broker that has left can still forward its clients' requests, while it drains.
const peerKeyGracePeriod = time.Minute

// peerKeyWait bounds the wait for an unknown key. This broker may not have seen the other broker's registration yet, and a rejection would
// make the other broker treat this one as unreachable for a second.
const peerKeyWait = 500 * time.Millisecond

// AwaitPeerKey reports whether the key belongs to a broker that is in service, has just left, or appears within peerKeyWait.
func (r *Registry) AwaitPeerKey(ctx context.Context, key string) bool {
	ctx, cancel := context.WithTimeout(ctx, peerKeyWait)
	defer cancel()
	for {
		changed := r.brokersChanged.Next()
		if r.hasPeerKey(key) {
			return true
		}
		if wake.Wait(ctx, changed) != nil {
			return false
		}
	}
}

func (r *Registry) hasPeerKey(key string) bool {
	left, known := r.Membership().peerKeys[key]
	return known && (left.IsZero() || time.Since(left) < peerKeyGracePeriod)
}

// noteMembership needs mu.
func (r *Registry) noteMembership() {
	now := r.Membership()
	if ids := slices.Sorted(maps.Keys(r.others)); !slices.Equal(ids, now.ids) {
		now.Version++
		now.Since = time.Now()
		now.ids = ids
		now.joined = now.joinTimes(ids)
	}
	keys := map[string]time.Time{}
	for key, left := range now.peerKeys {
		if left.IsZero() {
			left = time.Now()
		}
		if time.Since(left) < peerKeyGracePeriod {
			keys[key] = left
		}
	}
	for _, other := range r.others {
		keys[other.PeerKey] = time.Time{}
	}
	now.peerKeys = keys
	now.Nodes = slices.Sorted(maps.Values(r.nodes))
	now.noteDepartures(r.others)
	now.noteSharedAddresses(r.others)
	r.membership.Store(&now)
}

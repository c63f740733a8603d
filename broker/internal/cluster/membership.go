package cluster

import (
	"maps"
	"slices"
	"time"
)

// Membership identifies a set of brokers in service, as one broker has seen them.
type Membership struct {
	Version uint64 // rises with each change
	Since   time.Time

	ids []int32
}

// Share is one broker's part of a cluster's budget, rounded up.
func (m Membership) Share(budget int64) int64 {
	brokers := int64(max(len(m.ids), 1))
	return (budget + brokers - 1) / brokers
}

// Membership is cheap enough for every request.
func (r *Registry) Membership() Membership { return *r.membership.Load() }

// SharesAddress reports whether another broker in service advertises this one's address for a listener.
func (r *Registry) SharesAddress(listener string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	own, has := r.self.Listeners[listener]
	for id, other := range r.others {
		if has && id != r.self.ID && other.Listeners[listener] == own {
			return true
		}
	}
	return false
}

// noteMembership needs mu.
func (r *Registry) noteMembership() {
	ids := slices.Sorted(maps.Keys(r.others))
	if last := r.membership.Load(); !slices.Equal(ids, last.ids) {
		r.membership.Store(&Membership{Version: last.Version + 1, Since: time.Now(), ids: ids})
	}
}

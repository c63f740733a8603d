// Package listeneruse collects evidence of wrong advertised addresses. If brokers keep naming one broker as a leader to the clients
// of a listener, and no client ever produces or fetches there, its address is probably unreachable.
package listeneruse

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// referralTTL is how long a referral is remembered. It is longer than the interval at which a process reports them.
	referralTTL = 3 * time.Second
	// maxReferrals bounds the brokers that are remembered for one listener. In a larger cluster, the brokers' samples add up.
	maxReferrals = 64
)

// Tracker records the use of one broker's listeners. The zero value is ready, and safe for concurrent use.
type Tracker struct {
	listeners sync.Map // *usage by the name of the listener
}

// usage is the record of one listener.
type usage struct {
	// mu guards the fields below. No other lock is taken while it is held.
	mu         sync.Mutex
	hasClients bool
	referrals  map[int32]time.Time // when a Metadata response last named each broker as a leader
}

// RecordClient records that a client has sent a request that goes only to a partition's leader. Any other request may have come to
// a bootstrap address, and so proves nothing about the advertised one.
func (t *Tracker) RecordClient(listener string) {
	u := t.usageOf(listener)
	u.mu.Lock()
	defer u.mu.Unlock()
	u.hasClients = true
}

// RecordReferrals records the leaders that a Metadata response names to a client of the listener.
func (t *Tracker) RecordReferrals(listener string, response *kmsg.MetadataResponse) {
	leaders := map[int32]struct{}{}
	for i := range response.Topics {
		for j := range response.Topics[i].Partitions {
			leaders[response.Topics[i].Partitions[j].Leader] = struct{}{}
		}
	}
	delete(leaders, -1) // a partition without a leader
	u := t.usageOf(listener)
	now := time.Now()
	u.mu.Lock()
	defer u.mu.Unlock()
	u.expireReferralsLocked()
	for id := range leaders {
		if _, known := u.referrals[id]; known || len(u.referrals) < maxReferrals {
			u.referrals[id] = now
		}
	}
}

// Report returns whether a listener has ever had a client, and the brokers that its clients were referred to in the last seconds.
func (t *Tracker) Report(listener string) (hasClients bool, referredTo []int32) {
	u := t.usageOf(listener)
	u.mu.Lock()
	defer u.mu.Unlock()
	u.expireReferralsLocked()
	for id := range u.referrals {
		referredTo = append(referredTo, id)
	}
	return u.hasClients, referredTo
}

func (t *Tracker) usageOf(listener string) *usage {
	u, known := t.listeners.Load(listener)
	if !known {
		u, _ = t.listeners.LoadOrStore(listener, &usage{referrals: map[int32]time.Time{}})
	}
	return u.(*usage)
}

func (u *usage) expireReferralsLocked() {
	for id, at := range u.referrals {
		if time.Since(at) > referralTTL {
			delete(u.referrals, id)
		}
	}
}

package broker

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// referralsKeptFor is longer than the interval at which a process reports them.
	referralsKeptFor = 3 * time.Second
	// maxReferrals bounds the brokers that are remembered for one listener. In a larger cluster, the brokers' samples add up.
	maxReferrals = 64
)

// ListenerUse is evidence of wrong advertised addresses. It reports whether a client has ever produced or fetched at a listener,
// and which brokers Metadata has named to its clients as leaders in the last seconds.
func (b *Broker) ListenerUse(name string) (hasClients bool, referredTo []int32) {
	use := b.useOf(name)
	use.mu.Lock()
	defer use.mu.Unlock()
	use.dropOldReferrals()
	for id := range use.referrals {
		referredTo = append(referredTo, id)
	}
	return use.hasClients, referredTo
}

type listenerUse struct {
	mu         sync.Mutex
	hasClients bool
	referrals  map[int32]time.Time
}

func (b *Broker) useOf(listener string) *listenerUse {
	use, known := b.listenerUses.Load(listener)
	if !known {
		use, _ = b.listenerUses.LoadOrStore(listener, &listenerUse{referrals: map[int32]time.Time{}})
	}
	return use.(*listenerUse)
}

func (u *listenerUse) dropOldReferrals() {
	for id, at := range u.referrals {
		if time.Since(at) > referralsKeptFor {
			delete(u.referrals, id)
		}
	}
}

// noteUse counts only the requests that go to a partition's leader. Any other may have come to a bootstrap address.
func (c *connection) noteUse(key kmsg.Key) {
	if c.usesLeader || c.local || (key != kmsg.Produce && key != kmsg.Fetch && key != kmsg.ShareFetch) {
		return
	}
	c.usesLeader = true
	use := c.broker.useOf(c.listener)
	use.mu.Lock()
	defer use.mu.Unlock()
	use.hasClients = true
}

// noteReferrals ignores a request for all topics, which does not say that the client needs their leaders.
func (b *Broker) noteReferrals(c *call, r *kmsg.MetadataRequest, response *kmsg.MetadataResponse) {
	if len(r.Topics) == 0 || c.conn.local {
		return
	}
	leaders := map[int32]struct{}{}
	for i := range response.Topics {
		for j := range response.Topics[i].Partitions {
			leaders[response.Topics[i].Partitions[j].Leader] = struct{}{}
		}
	}
	delete(leaders, -1)
	use := b.useOf(c.conn.listener)
	now := time.Now()
	use.mu.Lock()
	defer use.mu.Unlock()
	use.dropOldReferrals()
	for id := range leaders {
		if _, known := use.referrals[id]; known || len(use.referrals) < maxReferrals {
			use.referrals[id] = now
		}
	}
}

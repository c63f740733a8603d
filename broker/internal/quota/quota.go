// Package quota limits the byte rates and the controller mutations of Kafka clients on one broker. A [Limiter] finds the quota of a
// client by Kafka's order of precedence, charges requests to it, and says for how long the client is to be throttled.
//
// Kafka averages over a window of about ten seconds. Here each group of clients has a token bucket that holds one
// second of its rate, so a client is within its quota after seconds, and has no long pause after its first burst.
// As in Kafka, bytes count for no longer than that window: only the connection that sent them stays muted beyond it.
package quota

import (
	"hash/maphash"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/ops"
)

const (
	// maxDebt keeps a throttle time within the protocol's 32 bits.
	maxDebt = time.Hour
	// maxBuckets bounds the clients that default quotas track one by one, at about 6 MiB. Those beyond it share one
	// bucket for each quota, so that inventing client ids cannot exhaust memory.
	maxBuckets = 50_000
)

// Client is who sent a request.
type Client struct{ User, ID string }

// Limiter has the quotas of one kind: produce, fetch or mutations. It may be used from any goroutine.
type Limiter struct {
	rules atomic.Pointer[map[ops.QuotaEntity]*rule] // nil without quotas
	seed  maphash.Seed
	shape bucketShape

	// mu guards buckets and the shared bucket of each rule, and orders the replacements of rules. No other lock of this package is
	// taken while it is held.
	mu      sync.Mutex
	buckets map[bucketKey]bucket
	// scratch holds the bucket that update is changing. A local variable would cost an allocation for each request.
	scratch bucket
}

// rule is one entity's rate. A new rate is a new rule, with full buckets.
type rule struct {
	rate    float64
	retired chan struct{}
	shared  bucket // the bucket of all clients without one of their own; under Limiter.mu
}

// bucketKey has a hash, because a client id may have 32 KiB.
type bucketKey struct {
	rule   *rule
	client uint64
}

func newLimiter(shape bucketShape) *Limiter {
	return &Limiter{seed: maphash.MakeSeed(), shape: shape, buckets: map[bucketKey]bucket{}}
}

// Set replaces the quotas, in units per second. Clients keep their debt only where the rate is unchanged.
func (l *Limiter) Set(rates map[ops.QuotaEntity]float64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var old map[ops.QuotaEntity]*rule
	if rules := l.rules.Load(); rules != nil {
		old = *rules
	}
	rules := map[ops.QuotaEntity]*rule{}
	for entity, rate := range rates {
		if r := old[entity]; r != nil && r.rate == rate {
			rules[entity] = r
		} else if rate > 0 {
			rules[entity] = &rule{rate: rate, retired: make(chan struct{})}
		}
	}
	if len(rules) == 0 {
		l.rules.Store(nil)
	} else {
		l.rules.Store(&rules)
	}
	for entity, r := range old {
		if rules[entity] != r {
			close(r.retired)
		}
	}
}

// Sweep forgets the buckets that are full again, and those of former quotas.
func (l *Limiter) Sweep(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.buckets, func(key bucketKey, b bucket) bool {
		select {
		case <-key.rule.retired:
			return true
		default:
			return b.isFull(l.shape, now)
		}
	})
}

// Find returns the quota of a client, if it has one. Without any quotas that takes one atomic load.
func (l *Limiter) Find(c Client) (Quota, bool) {
	rules := l.rules.Load()
	if rules == nil {
		return Quota{}, false
	}
	for _, entity := range [...]ops.QuotaEntity{
		{User: c.User, ClientID: c.ID}, {User: c.User, DefaultClientID: true}, {User: c.User},
		{DefaultUser: true, ClientID: c.ID}, {DefaultUser: true, DefaultClientID: true}, {DefaultUser: true},
		{ClientID: c.ID}, {DefaultClientID: true},
	} {
		if r := (*rules)[entity]; r != nil && !isShadowed(entity, c, *rules) {
			return l.quota(r, entity, c), true
		}
	}
	return Quota{}, false
}

// isShadowed preserves the order of precedence for a client without an id. Its entity "user and client id" equals that of the
// user alone, which ranks below the user's default client id.
func isShadowed(entity ops.QuotaEntity, c Client, rules map[ops.QuotaEntity]*rule) bool {
	if c.ID != "" || entity.DefaultClientID {
		return false
	}
	entity.DefaultClientID = true
	return rules[entity] != nil
}

// quota returns the quota of a client. Under a default quota, each user or client id gets a bucket of its own.
func (l *Limiter) quota(r *rule, entity ops.QuotaEntity, c Client) Quota {
	var own Client
	if entity.DefaultUser {
		own.User = c.User
	}
	if entity.DefaultClientID {
		own.ID = c.ID
	}
	return Quota{l, bucketKey{r, maphash.Comparable(l.seed, own)}, entity.DefaultUser || entity.DefaultClientID}
}

// Quota is a client's share of a rule.
type Quota struct {
	limiter   *Limiter
	key       bucketKey
	perClient bool // the client has a bucket of its own, if there is room
}

// Rate is in bytes or mutations per second.
func (q Quota) Rate() float64 { return q.key.rule.rate }

// Retired is closed when the quota is changed or removed.
func (q Quota) Retired() <-chan struct{} { return q.key.rule.retired }

// Charge counts bytes or mutations, and returns how long the client must pause to be within its quota again.
func (q Quota) Charge(units int, now time.Time) time.Duration {
	return q.update(func(b *bucket) time.Duration { return b.charge(q.limiter.shape, q.cost(int64(units)), now) })
}

// Admit charges a series of mutations, and returns 0, if the client has no debt before each of them. The last one may have any size.
// Otherwise Admit charges nothing, and returns the debt that stands in the way.
func (q Quota) Admit(now time.Time, mutations ...int64) time.Duration {
	return q.update(func(b *bucket) time.Duration {
		charged := *b
		for _, units := range mutations {
			if debt := charged.charge(q.limiter.shape, 0, now); debt > 0 {
				return debt
			}
			charged.charge(q.limiter.shape, q.cost(units), now)
		}
		*b = charged
		return 0
	})
}

// cost returns the time that units take at the quota's rate.
func (q Quota) cost(units int64) time.Duration {
	return time.Duration(min(float64(units)/q.Rate(), maxDebt.Seconds()) * float64(time.Second))
}

// update calls change on the client's bucket, under the limiter's lock, and returns its result.
func (q Quota) update(change func(*bucket) time.Duration) time.Duration {
	l := q.limiter
	l.mu.Lock()
	defer l.mu.Unlock()
	if !q.perClient {
		return change(&q.key.rule.shared)
	}
	own, tracked := l.buckets[q.key]
	if !tracked && len(l.buckets) >= maxBuckets {
		return change(&q.key.rule.shared)
	}
	l.scratch = own
	pause := change(&l.scratch)
	l.buckets[q.key] = l.scratch
	return pause
}

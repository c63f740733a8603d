package broker

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/quota"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
)

// quotaInterval is how often a broker checks whether quotas have changed, and forgets idle clients.
// quotaTimeout is for a node that does not answer.
const quotaInterval, quotaTimeout = 500 * time.Millisecond, 10 * time.Second

// followQuotas keeps the limiters up to date until ctx ends. Without a control plane they keep what they have.
func (b *Broker) followQuotas(ctx context.Context) {
	for version := int64(0); ctx.Err() == nil; sleep.For(ctx, quotaInterval) {
		b.produceQuotas.Sweep(time.Now())
		b.fetchQuotas.Sweep(time.Now())
		if b.plane.QuotaVersion() == version {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, quotaTimeout)
		listed, err := b.plane.ListQuotas(asking, &ops.ListQuotasRequest{UnlessVersion: version}, api.Stale())
		cancel()
		if err != nil {
			b.logger.Debug("kafka: cannot read client quotas; retrying", "error", err)
		} else if listed.Version != version {
			version = listed.Version
			b.setQuotas(listed.Quotas)
		}
	}
}

func (b *Broker) setQuotas(all []ops.Quota) {
	produce := map[ops.QuotaEntity]int64{}
	fetch := map[ops.QuotaEntity]int64{}
	for _, q := range all {
		produce[q.Entity], fetch[q.Entity] = q.ProducerByteRate, q.ConsumerByteRate
	}
	b.produceQuotas.Set(produce)
	b.fetchQuotas.Set(fetch)
}

// quotaClient is the sender as quotas name it.
func (c *call) quotaClient() quota.Client {
	if c.user == nil || c.user.Name == "" {
		return quota.Client{User: ops.AnonymousName, ID: c.clientID}
	}
	return quota.Client{User: c.user.Name, ID: c.clientID}
}

// throttle mutes a connection whose client has exceeded its quota. As in Kafka (KIP-219), the response goes out at once
// with the throttle time, and the next request waits for that time, whether or not the client does.
type throttle struct {
	current atomic.Pointer[mute] // nil if the connection was never throttled
}

type mute struct {
	until   time.Time
	retired <-chan struct{} // of the quota
}

// charge counts bytes against a quota, and returns the throttle time in milliseconds.
func (t *throttle) charge(q quota.Quota, bytes int, seconds prometheus.Counter) int32 {
	now := time.Now()
	pause := q.Charge(bytes, now)
	if pause == 0 {
		return 0
	}
	t.current.Store(&mute{now.Add(pause), q.Retired()})
	seconds.Add(pause.Seconds())
	return int32(math.Ceil(pause.Seconds() * 1000))
}

// wait returns when the throttle time is over, its quota has changed, or stop is closed.
func (t *throttle) wait(stop <-chan struct{}) {
	m := t.current.Load()
	if m == nil || !time.Now().Before(m.until) {
		return
	}
	timer := time.NewTimer(time.Until(m.until))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-m.retired:
	case <-stop:
	}
}

package clientconn

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/broker/internal/quota"
)

// throttle mutes a connection whose client has exceeded its quota. As in Kafka (KIP-219), the response goes out at once
// with the throttle time, and the next request waits for that time, whether or not the client does.
type throttle struct {
	current atomic.Pointer[mute] // nil if the connection was never throttled
}

// mute is one throttle time.
type mute struct {
	until        time.Time
	quotaRetired <-chan struct{} // closed when the quota that has caused it is changed or removed
}

// Charge counts bytes against a quota. If they exceed it, Charge mutes the connection, adds the throttle time to the counter of
// seconds, and returns it in milliseconds for the response.
func (c *Conn) Charge(q quota.Quota, bytes int, seconds prometheus.Counter) (throttleMillis int32) {
	now := time.Now()
	pause := q.Charge(bytes, now)
	if pause == 0 {
		return 0
	}
	c.throttle.current.Store(&mute{now.Add(pause), q.Retired()})
	seconds.Add(pause.Seconds())
	return int32(math.Ceil(pause.Seconds() * 1000))
}

// AwaitThrottle returns when the throttle time is over, its quota has changed, or the connection is ending. The reader calls it
// before each request.
func (c *Conn) AwaitThrottle() {
	m := c.throttle.current.Load()
	if m == nil || !time.Now().Before(m.until) {
		return
	}
	timer := time.NewTimer(time.Until(m.until))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-m.quotaRetired:
	case <-c.unmuted:
	}
}

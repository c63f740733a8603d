package lifeline

import (
	"slices"
	"time"

	"github.com/cpnode/cpnode/broker/internal/cluster"
)

// crashKeptFor is how long RecentlyCrashed returns a broker.
const crashKeptFor = 2 * time.Second

// crash is a broker that left service while it was suspected.
type crash struct {
	broker   cluster.Broker
	fencedAt time.Time
}

// recordDepartureLocked notes that the broker of a lifeline has left service.
func (s *Set) recordDepartureLocked(l *line) {
	s.crashes = slices.DeleteFunc(s.crashes, func(c crash) bool { return time.Since(c.fencedAt) > crashKeptFor })
	if !l.suspectedAt.IsZero() {
		s.crashes = append(s.crashes, crash{broker: l.to, fencedAt: time.Now()})
	}
}

// RecentlyCrashed returns the brokers that have just left service after a crash.
func (s *Set) RecentlyCrashed() []cluster.Broker {
	s.mu.Lock()
	defer s.mu.Unlock()
	var crashed []cluster.Broker
	for _, c := range s.crashes {
		if time.Since(c.fencedAt) <= crashKeptFor {
			crashed = append(crashed, c.broker)
		}
	}
	return crashed
}

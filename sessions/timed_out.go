package sessions

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// Fencing removes the registration of a broker without disks, so the state cannot tell one that is lost from one that has left.
// The leader remembers the lost ones for a while.

const (
	timedOutFor = 10 * time.Minute
	maxTimedOut = 100
)

// TimedOut is a broker without disks whose session has timed out.
type TimedOut struct {
	BrokerID int32
	Name     string
	Ago      time.Duration
}

type lostBroker struct {
	id   int32
	name string
	at   time.Time
	// lastEpoch is the highest of all brokers at that time. Several may have one name, so only a later one counts as its return.
	lastEpoch int64
}

// TimedOut is the latest brokers without disks that were fenced for their silence in the last ten minutes, unless one with the
// same name has registered since. The oldest is first. There are none unless this node leads.
func (s *Sessions) TimedOut() (all []TimedOut) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range s.lost {
		all = append(all, TimedOut{b.id, b.name, s.config.Clock.Since(b.at)})
	}
	return all
}

// describeLost must precede the fencing. It returns nil for a broker that keeps its registration.
func (s *Sessions) describeLost(ctx context.Context, id int32) (lost *lostBroker, err error) {
	found := lostBroker{id: id, at: s.config.Clock.Now()}
	_, err = s.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) error {
		return tx.Brokers(func(other int32, b *store.Broker) bool {
			found.lastEpoch = max(found.lastEpoch, b.Epoch)
			if other == id && b.Transient {
				found.name, lost = b.NodeID, &found
			}
			return true
		})
	})
	return lost, err
}

func (s *Sessions) noteLost(b lostBroker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lost = append(s.lost, b)
	if len(s.lost) > maxTimedOut {
		s.lost = s.lost[1:]
	}
}

// forgetLost drops the brokers that have returned, or were lost long ago.
func (s *Sessions) forgetLost(tx *store.ReadTx) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lost = slices.DeleteFunc(s.lost, func(l lostBroker) bool { return s.config.Clock.Since(l.at) > timedOutFor })
	if len(s.lost) == 0 {
		return nil
	}
	return tx.Brokers(func(_ int32, b *store.Broker) bool {
		s.lost = slices.DeleteFunc(s.lost, func(l lostBroker) bool { return b.Transient && b.NodeID == l.name && b.Epoch > l.lastEpoch })
		return true
	})
}

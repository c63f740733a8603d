package sessions

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// Fencing removes the registration of a broker without disks, so the state cannot distinguish one that timed out from one that
// shut down cleanly. The leader therefore remembers up to maxTimedOut of the former, each for timedOutFor.

const (
	timedOutFor = 10 * time.Minute
	maxTimedOut = 100
)

// TimedOut describes a broker without disks whose session has timed out.
type TimedOut struct {
	BrokerID int32
	Name     string
	Ago      time.Duration
}

// lostBroker records the timeout of a broker without disks.
type lostBroker struct {
	id   int32
	name string
	at   time.Time
	// lastEpoch is the highest epoch of any broker at that time. Several brokers may share a name, so only one with a higher
	// epoch counts as this broker's return.
	lastEpoch int64
}

// TimedOut returns the most recent brokers without disks whose sessions timed out in the last ten minutes, oldest first. It
// omits a broker if one with the same name has registered since. It returns none unless this node is the leader.
func (s *Sessions) TimedOut() (all []TimedOut) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range s.lost {
		all = append(all, TimedOut{b.id, b.name, s.config.Clock.Since(b.at)})
	}
	return all
}

// describeLost builds the record of a broker's timeout. It must run before the fencing, which removes the registration. It
// returns nil for a broker that keeps its registration when it is fenced.
func (s *Sessions) describeLost(ctx context.Context, id int32) (lost *lostBroker, err error) {
	found := lostBroker{id: id, at: s.config.Clock.Now()}
	_, err = s.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) error {
		return tx.Brokers(func(other int32, b *store.Broker) bool {
			found.lastEpoch = max(found.lastEpoch, b.Epoch)
			if other == id && b.Transient {
				found.name = b.NodeID
				lost = &found
			}
			return true
		})
	})
	return lost, err
}

// recordLost remembers a timed-out broker, and drops the oldest record if there are more than maxTimedOut.
func (s *Sessions) recordLost(b lostBroker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lost = append(s.lost, b)
	if len(s.lost) > maxTimedOut {
		s.lost = s.lost[1:]
	}
}

// pruneLost drops the records of brokers that have registered again, or that timed out more than timedOutFor ago.
func (s *Sessions) pruneLost(tx *store.ReadTx) error {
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

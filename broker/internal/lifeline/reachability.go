package lifeline

import (
	"context"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/internal/net/peerlink"
)

// A forwarded request whose packets are dropped looks like a JoinGroup that waits. The lifeline to the coordinator tells them apart.

// forwardToLocked keeps a lifeline to a broker for forwarding, and requests a ping.
func (s *Set) forwardToLocked(to *cluster.Broker) *line {
	l := s.lineToLocked(to, 0)
	l.noteForwardingLocked()
	wake.One(l.pingWanted)
	return l
}

func (l *line) noteForwardingLocked() {
	l.forwardsAt = time.Now()
	l.keptUntil = l.forwardsAt.Add(demandTTL)
}

// Failure returns why a broker cannot be reached, or nil if that is not known. It starts another check, whose result a later call
// returns.
func (s *Set) Failure(to *cluster.Broker) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.forwardToLocked(to).failure
}

// checkWait bounds a check, which may begin during the pause before a dial.
const checkWait = redialInterval + peerlink.Timeout

// Check is like Failure, but waits for the result of the new check. A lifeline that works is not kept for later checks.
func (s *Set) Check(ctx context.Context, to *cluster.Broker) error {
	latest := time.Now().Add(checkWait)
	s.mu.Lock()
	l := s.lineToLocked(to, 0)
	if l.keptUntil.Before(latest) {
		l.keptUntil = latest
	}
	wake.One(l.pingWanted)
	attempts := l.attempts
	s.mu.Unlock()
	err := errNoPong
	s.await(ctx, func() time.Time {
		if l.attempts == attempts {
			return latest
		}
		if err = l.failure; err != nil {
			l.noteForwardingLocked()
		}
		return time.Time{}
	})
	return err
}

// ReportFailure records that another link to a broker could not be opened. The failure lasts until a new lifeline has been dialed,
// because a firewall may pass an open connection and drop new ones.
func (s *Set) ReportFailure(to *cluster.Broker, err error) {
	s.update(func() {
		l := s.forwardToLocked(to)
		l.failure = err
		if l.hangUp != nil {
			l.hangUp()
		}
	})
}

// Unreachable describes the broker with the lowest id to which requests were recently forwarded, and which cannot be reached. The
// result is nil if there is no such broker.
func (s *Set) Unreachable() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var first *line
	for _, l := range s.lines {
		if l.failure == nil || time.Since(l.forwardsAt) > demandTTL {
			continue
		}
		l.noteForwardingLocked() // the problem is reported until it ends
		if first == nil || l.to.ID < first.to.ID {
			first = l
		}
	}
	if first == nil {
		return nil
	}
	return fmt.Errorf("it cannot reach broker %d at %s: %w", first.to.ID, first.to.PeerAddr, first.failure)
}

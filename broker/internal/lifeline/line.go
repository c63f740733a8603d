package lifeline

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/internal/net/peerlink"
)

const (
	// settleTime delays the first dial of a new broker, so that the other brokers have seen its registration.
	settleTime = 200 * time.Millisecond
	// suspectWait bounds how long requests wait for a broker whose lifeline has closed, and whose port has not refused.
	suspectWait = 250 * time.Millisecond
	// fenceWait bounds how long requests wait for the fencing of a broker whose port refuses. It outlasts an election.
	fenceWait = 2 * time.Second
	// redialInterval is the pause before another dial, while the broker is not suspected.
	redialInterval = time.Second
	// warnAfterDials is the number of failed dials after which a broker that was never reached is logged. It outlasts a session.
	warnAfterDials = 15
)

// suspectBackoff spaces out the dials of a suspected broker. A dying process may still accept a connection, and then reset it.
var suspectBackoff = backoff.Policy{First: 2 * time.Millisecond, Max: 100 * time.Millisecond}

var errNoPong = errors.New("the broker does not respond")

// line is the lifeline to one epoch of another broker, across all its connections.
type line struct {
	set        *Set
	to         cluster.Broker
	stop       context.CancelFunc
	pingWanted chan struct{}

	// The Set's mu guards the fields below.
	isWatched  bool      // this broker's role requires the lifeline
	isPinged   bool      // Confirm waits for a pong
	keptUntil  time.Time // for forwarding, a check or a notice
	forwardsAt time.Time // when forwarding last needed the lifeline

	hangUp    context.CancelFunc // closes the open connection; nil if there is none
	hasWorked bool               // the broker has responded to a ping
	failure   error              // why the broker cannot be reached; nil if it could, or before the first attempt
	attempts  uint64             // counts the dials and pings that have a result

	pings, pongs uint64    // counts; a connection that ends completes its ping
	pingedAt     time.Time // when the unanswered ping was sent

	suspectedAt time.Time // zero unless the broker may have crashed
	wasRefused  bool      // since suspectedAt
}

// run dials the broker again whenever the connection ends, until ctx ends.
func (l *line) run(ctx context.Context, delay time.Duration) {
	for retry := 0; sleep.For(ctx, delay) == nil; retry++ {
		if lasted := l.connect(ctx); lasted > redialInterval {
			retry = -1
		}
		delay = l.nextDelay(retry)
	}
}

// connect dials the broker once, and acts on the result. It returns how long the connection has lasted.
func (l *line) connect(ctx context.Context) (lasted time.Duration) {
	conn, err := l.set.cluster.Dial(ctx, &l.to)
	if err != nil {
		if l.recordFailedDial(err) {
			l.fence(ctx)
		}
		return 0
	}
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	l.set.update(func() {
		l.hangUp = hangUp
		l.failure = nil
		l.suspectedAt = time.Time{}
		l.attempts++
	})
	began := time.Now()
	isSilent := l.hold(ctx, conn)
	wasClosedByPeer := !isSilent && ctx.Err() == nil
	if l.recordEnd(wasClosedByPeer, isSilent) {
		l.set.notifyWatchers(l.to.Epoch)
	}
	return time.Since(began)
}

// recordFailedDial stores the error of a dial, and reports whether this broker should fence the other broker.
func (l *line) recordFailedDial(err error) (shouldFence bool) {
	isRefused := errors.Is(err, syscall.ECONNREFUSED)
	shouldWarn := false
	l.set.update(func() {
		l.failure = err
		l.attempts++
		// Without a lifeline that has worked, a refusal may only mean that the broker's address is wrong.
		isEvidence := isRefused && l.hasWorked && l.isWatched
		if isEvidence && l.suspectedAt.IsZero() { // the process was silent before it ended
			l.suspectLocked()
		}
		l.wasRefused = l.wasRefused || isRefused
		shouldFence = isEvidence && l.set.isMonitor
		shouldWarn = l.isWatched && !l.hasWorked && l.attempts == warnAfterDials
	})
	if shouldWarn {
		l.set.logger.Warn("kafka: cannot reach a broker, so its crash would pause clients for a whole session: check its broker.peer.addr",
			"broker", l.to.ID, "address", l.to.PeerAddr, "error", err)
	}
	return shouldFence
}

func (l *line) suspectLocked() {
	l.suspectedAt = time.Now()
	l.wasRefused = false
}

// recordEnd stores the end of a connection, and reports whether the broker may have crashed.
func (l *line) recordEnd(wasClosedByPeer, isSilent bool) (isSuspected bool) {
	l.set.update(func() {
		l.hangUp = nil
		l.pongs = l.pings
		if isSilent {
			l.failure = errNoPong
			l.attempts++
		}
		// A broker of release 0.8.0 closes each lifeline before the first pong.
		isSuspected = wasClosedByPeer && l.hasWorked && l.set.mayFence
		if isSuspected {
			l.suspectLocked()
		}
	})
	return isSuspected
}

// nextDelay returns the pause before the next dial. retry is -1 after a connection that has lasted.
func (l *line) nextDelay(retry int) time.Duration {
	l.set.mu.Lock()
	defer l.set.mu.Unlock()
	switch {
	case retry < 0:
		return 0
	case time.Since(l.suspectedAt) < fenceWait:
		return suspectBackoff.Delay(retry)
	}
	return redialInterval
}

// fence makes one attempt. The next attempt follows the next refusal, so that it rests on fresh evidence.
func (l *line) fence(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, fenceWait)
	defer cancel()
	if !l.set.reachesOthers(ctx, l) {
		return
	}
	if err := l.set.cluster.FenceCrashed(ctx, &l.to); err != nil {
		l.set.logger.Debug("kafka: cannot fence a crashed broker yet", "broker", l.to.ID, "error", err)
	}
}

// hold sends pings and receives frames until the connection ends, a ping gets no response, or ctx ends.
func (l *line) hold(ctx context.Context, conn net.Conn) (isSilent bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { conn.Close() })
	pongs := make(chan struct{}, 1)
	l.set.running.Go(func() {
		defer cancel()
		for epoch := range frames(conn) {
			if epoch == pong {
				wake.One(pongs)
			} else {
				l.set.suspect(epoch)
			}
		}
	})
	for {
		if err := l.ping(ctx, conn, pongs); err != nil {
			return errors.Is(err, errNoPong)
		}
		if wake.Wait(ctx, l.pingWanted) != nil {
			return false
		}
	}
}

// ping sends one ping, and waits for its pong.
func (l *line) ping(ctx context.Context, conn net.Conn, pongs <-chan struct{}) error {
	l.set.update(func() {
		l.pings++
		l.pingedAt = time.Now()
	})
	if _, err := conn.Write([]byte{0}); err != nil {
		return err
	}
	select {
	case <-pongs:
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(peerlink.Timeout):
		return errNoPong
	}
	l.set.update(func() {
		l.pongs = l.pings
		l.hasWorked = true
		l.attempts++
	})
	return nil
}

package write

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

const distantCommit = 20 * time.Millisecond

func newDistantWriter() *inlineWriter {
	l := newInlineWriter()
	l.plane.meddle = func(*ops.CommitFileRequest) error {
		time.Sleep(distantCommit)
		return nil
	}
	return l
}

// sendInWindow sends requests of one batch as librdkafka does: each takes a moment, and waits for a place among those in flight.
func (l *inlineWriter) sendInWindow(requests, window int) (slowest time.Duration) {
	var inFlight []<-chan time.Duration
	for i := range requests {
		if i >= window {
			slowest = max(slowest, <-inFlight[i-window])
		}
		time.Sleep(100 * time.Microsecond)
		inFlight = append(inFlight, l.send(0, 100))
	}
	for _, took := range inFlight[requests-window:] {
		slowest = max(slowest, <-took)
	}
	return slowest
}

func TestAFullWindowSharesOneCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newDistantWriter()
		l.sendInWindow(50, usualInFlight)
		l.verify(t)
		require.Equal(t, 50, l.plane.inline)
		require.Len(t, l.plane.files, 11, "the first request alone, and then five at a time")
	})
}

func TestASynchronousProducerWaitsForNoRefill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newDistantWriter()
		require.Equal(t, distantCommit, l.sendInWindow(20, 1))
		l.verify(t)
	})
}

func TestTheWaitForARefillIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newDistantWriter()
		require.Less(t, l.sendInWindow(usualInFlight, usualInFlight), 2*distantCommit+distantCommit/refillDivisor)
		l.verify(t)
	})
}

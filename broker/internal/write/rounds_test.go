package write

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// sendBurst sends requests of so many KiB, as far as five in flight allow, and waits for all responses. The pause before each request
// stands for a machine that is busy. The result is true if the burst was stored without an upload.
func (l *inlineWriter) sendBurst(kibibytes []int, pause time.Duration) (wasInline bool) {
	puts := l.store.heal()
	var inFlight []<-chan time.Duration
	for _, size := range kibibytes {
		if len(inFlight) == usualInFlight {
			<-inFlight[0]
			inFlight = inFlight[1:]
		}
		time.Sleep(pause)
		inFlight = append(inFlight, l.send(0, size<<10))
	}
	for _, took := range inFlight {
		<-took
	}
	return l.store.heal() == puts
}

func (l *inlineWriter) isHeldBack() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sender.trial.heldBack
}

func newBusyWriter() *inlineWriter {
	l := newBulkWriter(defaultBudget)
	l.inline.rate.limit = 0
	l.store.takes = func(int) time.Duration { return putLatency }
	return l
}

func TestAProducerThatFlushesGoesInlineHoweverItsBurstsAreSplit(t *testing.T) {
	for name, kibibytes := range map[string][]int{
		"one request":                   {60},
		"a full window, and a remnant":  {16, 16, 16, 16, 6},
		"two rounds":                    {16, 16, 48, 16, 16, 4},
		"two rounds, the first kept up": {60, 60, 2, 2, 2, 30},
		"three rounds":                  {16, 16, 16, 16, 16, 16, 16, 16, 16, 16, 16, 3},
	} {
		for _, pause := range []time.Duration{0, 15 * time.Millisecond} {
			synctest.Test(t, func(t *testing.T) {
				l := newBusyWriter()
				uploaded := 0
				for range 30 {
					if !l.sendBurst(kibibytes, pause) {
						uploaded++
					}
				}
				require.LessOrEqual(t, uploaded, 4*requiredPasses, "%s, with pauses of %s", name, pause)
				for range 200 {
					require.True(t, l.sendBurst(kibibytes, pause), "%s, with pauses of %s", name, pause)
				}
				l.verify(t)
			})
		}
	}
}

func TestAProducerThatSeldomWaitsGetsNoTrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBusyWriter()
		for range 20 {
			require.False(t, l.sendBurst([]int{60, 60}, 0))
			time.Sleep(300 * time.Millisecond)
		}
		l.verify(t)
	})
}

func TestOneSlowUploadDoesNotLowerTheRateThatATrialMustExceed(t *testing.T) {
	for slowRound := range 3 {
		var r rounds
		for i := range r.ended {
			r.ended[i] = round{bytes: 250, took: 250 * time.Millisecond}
		}
		r.ended[slowRound].took *= 2
		require.InDelta(t, 1000, r.bucketRate(), 0)
	}
}

func TestAProducerThatBeginsToWaitIsPacedNoLonger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBulkWriter(0)
		l.inline.rate.limit = 0
		l.store.takes = func(int) time.Duration { return 0 }
		l.sendBurst([]int{60, 1, 1, 1, 1}, 0)
		require.Positive(t, l.Pace(l.sender))
		for range 3 {
			l.sendBurst([]int{1}, 0)
		}
		require.Zero(t, l.Pace(l.sender))
	})
}

func TestASteadyProducerDoesNotPassItsTrialWithABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBusyWriter()
		for range 3 { // it starts slowly
			l.sendBurst([]int{50}, 0)
		}
		require.True(t, l.isHeldBack())
		l.sendBurst([]int{500}, 0)
		for range 210 { // that outlasts the trial
			l.sendBurst([]int{4}, 10*time.Millisecond)
		}
		require.False(t, l.isHeldBack())
		l.verify(t)
	})
}

func TestAProducerThatWasSlowAtItsStartReturnsToTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBusyWriter()
		// It has one request in flight, with all that has accumulated.
		sendSteadily := func(kibibytesPerSecond float64, length time.Duration) {
			last := time.Now().Add(-l.config.CommitInterval)
			for end := time.Now().Add(length); time.Now().Before(end); {
				accumulated := int(kibibytesPerSecond * time.Since(last).Seconds())
				last = time.Now()
				l.sendBurst([]int{accumulated}, 0)
				time.Sleep(20 * time.Millisecond)
			}
		}
		sendSteadily(100, 600*time.Millisecond)
		require.True(t, l.isHeldBack())
		sendSteadily(250, 6*time.Second)
		require.False(t, l.isHeldBack())
		l.verify(t)
	})
}

func TestAProducerThatASlowStoreHasHeldBackReturnsAfterItsRecovery(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: simulates most of a minute under load")
	}
	synctest.Test(t, func(t *testing.T) {
		l := newBusyWriter()
		recovery := time.Now().Add(7 * time.Second)
		l.store.takes = func(int) time.Duration {
			if time.Now().Before(recovery) {
				return time.Second
			}
			return putLatency
		}
		l.warmUp = 45 * time.Second
		// A healthy store takes 1,280 records a second from it.
		_, slow := l.steadyState(t, javaWith(4, 700))
		require.NotEmpty(t, l.heldBack.named, "it was held back")
		require.InDelta(t, 1, slow, 0, "the share that waited for a put")
	})
}

package byterate

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func reserve(l *Limiter, bytes int64) [2]time.Duration {
	before, after := l.Reserve(time.Now(), bytes)
	return [2]time.Duration{before, after}
}

func TestTransfersFollowEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(1000, 0)
		require.Equal(t, [2]time.Duration{0, 5 * time.Second}, reserve(l, 5000))
		time.Sleep(time.Second)
		require.Equal(t, [2]time.Duration{4 * time.Second, 5 * time.Second}, reserve(l, 1000))
		time.Sleep(time.Hour)
		require.Equal(t, [2]time.Duration{0, time.Second}, reserve(l, 1000), "an idle hour saves up nothing")
	})
}

func TestBurstBoundsTheSavedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(1000, time.Second)
		for range 2 {
			require.Equal(t, [2]time.Duration{0, 0}, reserve(l, 500))
			require.Equal(t, [2]time.Duration{0, 2 * time.Second}, reserve(l, 2500))
			time.Sleep(time.Hour)
		}
	})
}

func TestZeroIsNoLimit(t *testing.T) {
	require.Zero(t, reserve(New(0, time.Second), 1<<40))
}

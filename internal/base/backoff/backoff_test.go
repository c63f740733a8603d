package backoff

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCeilingDoublesUpToMax(t *testing.T) {
	p := Policy{First: 20 * time.Millisecond, Max: time.Second}
	for retry, want := range []time.Duration{20, 40, 80, 160, 320, 640, 1000, 1000} {
		require.Equal(t, want*time.Millisecond, p.Ceiling(retry))
	}
	for _, retry := range []int{39, 40, 63, 64, math.MaxInt} {
		require.Equal(t, time.Second, p.Ceiling(retry))
	}
}

func TestDelaysAreSpreadOverTheUpperHalf(t *testing.T) {
	p, seen := Policy{First: time.Second, Max: time.Minute}, map[time.Duration]bool{}
	for range 1000 {
		delay := p.Delay(1)
		require.GreaterOrEqual(t, delay, time.Second)
		require.LessOrEqual(t, delay, 2*time.Second)
		seen[delay] = true
	}
	require.Greater(t, len(seen), 900)
	require.Zero(t, Jitter(0))
}

func TestWaitEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, Policy{First: time.Hour, Max: time.Hour}.Wait(ctx, 0), context.Canceled)
}

package memory

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const mib = 1 << 20

// fillUp starts requests until one has to wait, and returns those that have their memory.
func fillUp(ctx context.Context, p *Pool, isProduce bool, bytes int64) (granted []*Lease) {
	for {
		l, done := p.Lease(new(Allowance), isProduce), make(chan error, 1)
		go func() { done <- l.Grow(ctx, bytes) }()
		synctest.Wait()
		if len(done) == 0 {
			return granted
		}
		granted = append(granted, l)
	}
}

func TestClassesLeaveRoomForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(64 * mib)
		producers := fillUp(t.Context(), p, true, 16<<10)
		require.Len(t, producers, 48*64+1, "however small, they stop at three quarters and the one that exceeds them")
		require.Len(t, fillUp(t.Context(), p, false, mib), 7+1)
		require.Len(t, fillUp(t.Context(), p, false, 64<<10), 8*16+1)
		require.NoError(t, p.Lease(new(Allowance), false).Grow(t.Context(), 1000), "a heartbeat never waits")
		write := p.Lease(new(Allowance), true)
		write.SmallWrite()
		require.NoError(t, write.Grow(t.Context(), 20_000), "nor does a small write")
		write.Release()
		require.True(t, p.Contended())
		for _, l := range producers {
			l.Release()
		}
		require.False(t, p.Contended())
	})
}

func TestAllowanceIsOfTheConnection(t *testing.T) {
	p, allowance := NewPool(64*mib), new(Allowance)
	first, second := p.Lease(allowance, false), p.Lease(allowance, false)
	require.NoError(t, first.Grow(t.Context(), AllowanceBytes))
	require.NoError(t, second.Grow(t.Context(), 1))
	require.EqualValues(t, 1, p.Held())
	first.Release()
	require.NoError(t, second.Grow(t.Context(), 100))
	require.EqualValues(t, 1, p.Held())
}

// synctest fails the test if all of them wait.
func TestRequestsThatGrowInStepsAllFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(mib)
		var requests sync.WaitGroup
		for seed := range uint64(200) {
			requests.Go(func() {
				l, random := p.Lease(new(Allowance), seed%2 == 0), rand.New(rand.NewPCG(seed, 0))
				defer l.Release()
				for range 8 {
					if err := l.Grow(t.Context(), random.Int64N(200<<10)); err != nil || p.Held() > mib+3*8*200<<10 {
						t.Errorf("%v, with %d bytes held", err, p.Held())
					}
					time.Sleep(time.Millisecond) // of synctest's clock: the others take their step
				}
			})
		}
		requests.Wait()
		require.Zero(t, p.Held())
	})
}

func TestWaitEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(mib)
		ctx, cancel := context.WithCancel(t.Context())
		granted := fillUp(ctx, p, true, 2*mib)
		cancel()
		synctest.Wait()
		require.False(t, p.Contended())
		granted[0].Release()
		require.Zero(t, p.Held())
	})
}

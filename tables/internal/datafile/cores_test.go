package datafile

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// available returns how many cores can be acquired at once.
func available(t *testing.T, c *Cores) (n int) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	for ; ; n++ {
		release, err := c.Acquire(ctx)
		if err != nil {
			return n
		}
		defer release()
	}
}

func TestAllCoresAreUsedOnlyWithoutProducers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, machine := range []struct{ cores, busy, idle int }{{1, 1, 1}, {2, 1, 2}, {3, 1, 3}, {6, 3, 4}, {64, 4, 4}} {
			var produced uint64
			c := NewCores(machine.cores, func() uint64 { return produced })
			require.Equal(t, machine.idle, available(t, c))
			produced++
			require.Equal(t, machine.busy, available(t, c))
			time.Sleep(idleAfter)
			require.Equal(t, machine.idle, available(t, c))
		}
	})
}

package wallclock

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// The wall clock is steady while it goes like the monotonic one, also where it is slewed.
func TestWallClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ahead time.Duration
		c := New(func() time.Time { return time.Now().Add(ahead) }, 10*time.Second)
		steady := func() time.Duration { _, steady, _ := c.Read(); return steady }
		for i := range 48 * 60 {
			ahead = time.Duration(i) * 30 * time.Millisecond // half a thousandth
			time.Sleep(time.Minute)
			c.Read()
		}
		require.Equal(t, 48*time.Hour, steady())
		for _, jump := range []time.Duration{240 * time.Hour, -11 * time.Second, 0} {
			ahead = jump
			require.Zero(t, steady(), jump)
			require.True(t, c.JustSet())
			time.Sleep(time.Hour)
			require.Equal(t, time.Hour, steady())
			require.False(t, c.JustSet())
		}
		ahead = 9 * time.Second
		require.Equal(t, time.Hour, steady(), "within the tolerance")
	})
}

package lograte

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEachLineIsSaidOncePerInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines Lines
		var said []string
		for _, step := range []struct {
			after time.Duration
			line  string
		}{{0, "a"}, {0, "a"}, {0, "b"}, {defaultInterval - 1, "a"}, {1, "a"}, {0, "a"}} {
			time.Sleep(step.after)
			lines.Say(step.line, func() { said = append(said, step.line) })
		}
		require.Equal(t, []string{"a", "b", "a"}, said)
	})
}

func TestLineAfterABurstCountsTheSuppressed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lines := Lines{For: time.Second, Burst: 3}
		for i := range 10 {
			ok, _ := lines.Allow("a")
			require.Equal(t, i < 3, ok)
		}
		time.Sleep(time.Second)
		ok, suppressed := lines.Allow("a")
		require.True(t, ok)
		require.Equal(t, 7, suppressed)
	})
}

func TestDistinctLinesAreBounded(t *testing.T) {
	var lines Lines
	for i := range 3 * maxLines {
		lines.Allow(strconv.Itoa(i))
		require.LessOrEqual(t, len(lines.buckets), maxLines)
	}
}

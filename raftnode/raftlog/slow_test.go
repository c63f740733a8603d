package raftlog

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// One slow write now and then is no reason.
func TestPace(t *testing.T) {
	t.Parallel()
	p := slowTracker{threshold: 500 * time.Millisecond}
	now := time.Unix(0, 0)
	write := func(d time.Duration) {
		p.begin(now, 0)
		now = now.Add(d)
		p.end(now)
	}
	requireRun := func(run, hangs time.Duration) {
		t.Helper()
		r, h := p.streak(now)
		require.Equal(t, []time.Duration{run, hangs}, []time.Duration{r, h})
	}
	write(600 * time.Millisecond)
	requireRun(600*time.Millisecond, 0)
	write(499 * time.Millisecond)
	requireRun(0, 0)
	for range 4 {
		write(time.Second)
		now = now.Add(time.Hour) // nothing to write is no slowness
	}
	requireRun(4*time.Second, 0)
	p.begin(now, 0)
	now = now.Add(400 * time.Millisecond)
	requireRun(4*time.Second, 0)
	now = now.Add(time.Second)
	requireRun(5400*time.Millisecond, 1400*time.Millisecond)
	p.reset()
	requireRun(1400*time.Millisecond, 1400*time.Millisecond)
	off := slowTracker{}
	off.begin(now, 0)
	run, _ := off.streak(now.Add(time.Hour))
	require.Zero(t, run)
}

func TestALargeAppendMayTakeLongerThanThoseOfThePeers(t *testing.T) {
	t.Parallel()
	p := slowTracker{threshold: 500 * time.Millisecond, peersLimit: 50 * time.Millisecond}
	isSlow := func(took time.Duration, bytes int) bool {
		p.reset()
		p.begin(time.Unix(0, 0), bytes)
		p.end(time.Unix(0, 0).Add(took))
		return p.streakTotal > 0
	}
	require.False(t, isSlow(49*time.Millisecond, 100))
	require.True(t, isSlow(60*time.Millisecond, 100))
	require.False(t, isSlow(140*time.Millisecond, 8<<20))
	require.True(t, isSlow(300*time.Millisecond, 8<<20))
	require.True(t, isSlow(500*time.Millisecond, 1<<30))
	require.Equal(t, 140*time.Millisecond, p.typical())
}

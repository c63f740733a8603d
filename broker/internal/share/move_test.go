package share

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

// displaced returns a moving partition of a group whose locks last an hour. It has one lock of that age.
func displaced(h *Holder, groupID string, age time.Duration) *partition {
	g := h.group(groupID)
	g.settings.LockDuration = time.Hour
	p := g.newPartition(ops.LogRef{})
	p.pinned = true
	p.window.set(0, 1, delivery{state: acquired, since: time.Now().Add(-age)})
	p.displace()
	return p
}

func TestMovePausesOnlyForShortJobsUntilItsPatienceEnds(t *testing.T) {
	for name, c := range map[string]struct {
		job, move     time.Duration
		paused, moved bool
	}{
		"short job":                {job: time.Minute, paused: true},
		"long job":                 {job: 10 * time.Minute},
		"long job, late":           {job: 10 * time.Minute, move: movePatience*time.Hour + time.Minute, paused: true},
		"renewed beyond the bound": {job: 20 * time.Hour, move: (movePatience+1)*time.Hour + time.Minute, moved: true},
	} {
		h := idleHolder(1)
		p := displaced(h, "g", c.job)
		p.move.since = time.Now().Add(-c.move)
		p.move.advance()
		require.Equal(t, c.paused, p.isPaused(), name)
		require.Equal(t, c.moved, p.forgotten, name)
		require.Equal(t, c.moved, len(h.unpinner.pending) == 1, name)
	}
}

func TestGroupsOfAPartitionMoveTogether(t *testing.T) {
	h := idleHolder(1)
	done, busy := displaced(h, "done", 0), displaced(h, "busy", time.Hour)
	done.window = window{}
	done.move.advance()
	require.False(t, done.forgotten || done.isPaused())
	busy.window = window{}
	done.move.advance()
	require.True(t, done.forgotten && busy.forgotten)
	require.Empty(t, h.moves)
}

package group

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// However often the coordinator changes, a member that is gone is dropped after about one session of service.
func TestSilenceOutlivesCoordinators(t *testing.T) {
	h, alive, gone := pair(t)
	has := func(c *consumer) bool { return look(h, func(g *group) bool { return g.members[c.id] != nil }) }
	serve := func() {
		h = h.next()
		for range 6 { // a little more than half a session
			_ = h.as(alive).beat()
			h.advance(time.Second)
			h.awaitStored()
		}
	}
	serve()
	require.True(t, has(gone), "it has its whole session")
	serve()
	require.False(t, has(gone))
	require.True(t, has(alive))
}

// A member that was late once has its whole session again with the next coordinator.
func TestSilenceEndsWithAHeartbeat(t *testing.T) {
	h, a, b := pair(t)
	h = h.next()
	require.NoError(t, h.as(a).beat())
	h.advance(session - time.Second)
	h.awaitStored()
	require.NoError(t, h.as(a).beat())
	require.NoError(t, h.as(b).beat())
	h.advance(silenceInterval)
	h.awaitStored()

	h = h.next()
	require.NoError(t, h.as(a).beat())
	h.advance(session - time.Second)
	require.NoError(t, h.as(b).beat())
}

func (h *cluster) awaitStored() {
	h.t.Helper()
	h.eventually("the state is stored", func() bool { return look(h, func(g *group) bool { return !g.writes.running }) })
}

// The coordinator has heard from the member before it died, so nothing but the resignation stores its silence.
func TestAResigningCoordinatorPassesTheSilenceOn(t *testing.T) {
	h, alive, gone := pair(t)
	serve := func() {
		for range 6 { // a little more than half a session
			_ = h.as(alive).beat()
			h.advance(time.Second)
			h.awaitStored()
		}
	}
	serve()
	h.requireHandedTo(1)
	h.Resign(t.Context())
	h = h.next()
	serve()
	require.True(t, look(h, func(g *group) bool { return g.members[gone.id] == nil && g.members[alive.id] != nil }))
}

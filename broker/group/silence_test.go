package group

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

// However often the coordinator changes, a dead member is removed after about one session of service.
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

// A coordinator that was fenced on false evidence responds to heartbeats until its broker session ends.
func TestMemberIsNotRemovedWhileTheFormerCoordinatorMayServeIt(t *testing.T) {
	h := newCluster(t)
	heard, unheard := h.consumer(), h.consumer()
	unheard.session = 6 * time.Second
	h.gatherMore(heard, unheard)

	h = h.next()
	require.NoError(t, h.as(heard).beat())
	h.advance(brokerSession + firstSilence - time.Second)
	h.awaitStored()
	require.NoError(t, h.as(heard).beat())
	h.advance(time.Second)
	require.Equal(t, kerr.RebalanceInProgress, h.as(heard).beat())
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

// In a rollout, each coordinator serves for a moment, and the group then waits for its adoption.
func TestTheTimeBetweenCoordinatorsCountsAsSilence(t *testing.T) {
	h, alive, gone := pair(t)
	died := h.clock.Now()
	serve := func(seconds int) {
		for range seconds {
			_ = h.as(alive).beat()
			h.advance(time.Second)
			h.awaitStored()
		}
	}
	serve(4)
	h.Resign(t.Context())
	h.clock.Advance(time.Second)
	h = h.next()
	require.NoError(t, h.as(alive).beat())
	require.Equal(t, session, look(h, func(g *group) time.Duration { return g.members[gone.id].deadline.Sub(died) }).Round(time.Second))
}

func TestSilenceOnLoad(t *testing.T) {
	const s = time.Second
	now := time.UnixMilli(1_700_000_000_000)
	for name, test := range map[string]struct{ stored, age, session, want time.Duration }{
		"an adoption":               {8 * s, 5 * s, 45 * s, 13 * s},
		"a member that was heard":   {0, 5 * s, 45 * s, 0},
		"a long outage":             {8 * s, time.Hour, 45 * s, 18 * s},
		"a short session":           {s, time.Hour, 12 * s, 4 * s},
		"time to find this broker":  {38 * s, 5 * s, 45 * s, 40 * s},
		"a session that has ended":  {45 * s, 5 * s, 45 * s, 45 * s},
		"a clock that is behind it": {8 * s, -time.Hour, 45 * s, 8 * s},
	} {
		require.Equal(t, test.want, silenceOnLoad(test.stored, now.Add(-test.age).UnixMilli(), test.session, now), name)
	}
	require.Equal(t, 8*s, silenceOnLoad(8*s, 0, 45*s, now), "an earlier release stores no time")
}

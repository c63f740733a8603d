package group

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// The next coordinator continues without a rebalance: members keep their ids, generation and partitions, and get a full session timeout.
func TestNextCoordinator(t *testing.T) {
	h, a, b := pair(t)
	h.advance(session - time.Second)
	stored := len(h.plane.puts)
	next := h.next()
	a2, b2 := next.as(a), next.as(b)
	require.NoError(t, a2.beat())
	require.Len(t, h.plane.puts, stored)
	next.advance(session - time.Second)
	require.NoError(t, b2.beat())
	b2.synced(b2.sync())
	require.Equal(t, "for "+b.id, b2.assignment)
	require.NoError(t, a2.commit(3)())
	require.Equal(t, stable, next.phase())

	next.gather(a2, b2)
	require.Greater(t, a2.generation, a.generation+reservedGenerations, "a generation that nobody was given")
}

// A rebalance in progress restarts, under a generation that was never issued.
func TestCoordinatorChangesInRebalance(t *testing.T) {
	h, a, b := pair(t)
	joins := b.join()
	require.Zero(t, receive(t, joins).ErrorCode)
	joins = a.join()
	h.waitJoined(1)
	b.joined(b.join())
	a.joined(joins) // both have a generation that is not stored
	next := h.next()
	a2, b2 := next.as(a), next.as(b)
	require.Equal(t, kerr.IllegalGeneration, a2.beat())
	require.Equal(t, kerr.IllegalGeneration.Code, receive(t, b2.sync()).ErrorCode)
	next.gather(a2, b2)
	require.Greater(t, a2.generation, a.generation)

	// The third one finds that the second was joining members when it stopped.
	next.consumer().join()
	next.waitJoined(1)
	third := next.next()
	require.Equal(t, stable, func() phase { _ = third.as(a2).beat(); return third.phase() }())
	c := third.consumer()
	joins = c.join()
	third.eventually("it rebalances", func() bool { return third.phase() == preparing })
	a3, b3 := third.as(a2), third.as(b2)
	again := a3.join()
	third.waitJoined(2)
	b3.joined(b3.join())
	a3.joined(again)
	c.joined(joins) // the third had to store what it reserves, in the middle of a rebalance
	fourth := third.next()
	require.Equal(t, kerr.IllegalGeneration, fourth.as(a3).beat())
	require.Equal(t, preparing, fourth.phase())
	a4, b4, c4 := fourth.as(a3), fourth.as(b3), fourth.as(c)
	fourth.gather(a4, b4, c4)
	require.Greater(t, a4.generation, a3.generation)
}

// The next coordinator waits neither for a member that left while others had yet to join, nor for a new member, which joins as new again.
func TestCoordinatorChangesAfterMembersLeft(t *testing.T) {
	h := newCluster(t)
	a, b, c, d := h.consumer(), h.consumer(), h.consumer(), h.consumer()
	h.gatherMore(a, b, c)
	d.join()
	h.waitJoined(1)
	require.NoError(t, b.leave())
	require.NoError(t, c.leave())
	h.eventually("that is stored", func() bool { return look(h, func(g *group) bool { return !g.writes.running }) })

	n := h.next()
	n.gather(n.as(d), n.as(a)) // no time passes
}

// A coordinator that has lost its group finds out at the next write, and responds to all parked requests.
func TestLostGroup(t *testing.T) {
	h, a, b := pair(t)
	joins := a.join()
	h.waitJoined(1)
	h.plane.claim(2, 7, "g")
	require.Equal(t, kerr.NotCoordinator, b.commit(1)())
	require.Equal(t, kerr.NotCoordinator.Code, receive(t, joins).ErrorCode)
	require.Equal(t, kerr.NotCoordinator, b.beat())
	require.EqualValues(t, -1, h.plane.offset("g", 0))

	h, a, b = pair(t)
	joins = a.join()
	h.waitJoined(1)
	b.joined(b.join())
	a.joined(joins)
	follows := b.sync()
	h.plane.claim(2, 7, "g")
	require.Equal(t, kerr.NotCoordinator.Code, receive(t, a.sync()).ErrorCode, "nobody is given what is not stored")
	require.Equal(t, kerr.NotCoordinator.Code, receive(t, follows).ErrorCode)
}

// Leave responds to all parked requests, whether they wait for the group, for the load, or for a commit.
func TestLeave(t *testing.T) {
	h, a, b := pair(t)
	for offset := range int64(5) {
		require.NoError(t, b.commit(10+offset)())
	}
	joins := a.join()
	h.waitJoined(1)
	term := h.current()
	h.plane.fail(func(any) (error, bool) {
		<-term.ctx.Done()
		return ops.Errorf(ops.OutcomeUnknown, "test"), false
	})
	commits := []func() error{b.commit(1), b.commit(2)}
	other := make(chan *kmsg.JoinGroupResponse, 1)
	r := h.consumer().joinRequest()
	r.Group = "other"
	go func() { other <- h.Join(t.Context(), Client{}, r) }()
	h.eventually("it is parked", func() bool {
		term.mu.Lock()
		defer term.mu.Unlock()
		return term.groups["other"] != nil
	})
	h.plane.fail(nil)
	h.Leave()
	h.Leave()
	require.Equal(t, kerr.NotCoordinator.Code, receive(t, joins).ErrorCode)
	require.Equal(t, kerr.NotCoordinator.Code, receive(t, other).ErrorCode)
	for _, settled := range commits { // the one in flight may have been stored
		require.Contains(t, []error{kerr.NotCoordinator, kerr.CoordinatorNotAvailable}, settled())
	}
	require.Equal(t, kerr.NotCoordinator, b.beat())
	require.Equal(t, kerr.NotCoordinator, b.commit(1)())

	h.Serve(1, 7) // nobody has taken the group meanwhile: it goes on, and so do its sequences
	require.NoError(t, b.beat())
	require.NoError(t, b.commit(3)())
	require.EqualValues(t, 3, h.plane.offset("g", 0))
	h.Serve(1, 8)
	require.Equal(t, kerr.NotCoordinator, b.beat())
}

// After a failed load, the next request loads the group again.
func TestLoadFails(t *testing.T) {
	h := newCluster(t)
	a := h.consumer()
	h.plane.failTimes(1, ops.Errorf(ops.NotCaughtUp, "test"), false)
	require.Equal(t, kerr.CoordinatorNotAvailable.Code, receive(t, a.join()).ErrorCode)
	h.gather(a)
}

// An empty group is unloaded after a while, and loaded again at the next request.
func TestIdleGroup(t *testing.T) {
	h := newCluster(t)
	a := h.consumer()
	h.gather(a)
	h.plane.fail(func(any) (error, bool) { return ops.Errorf(ops.StorageFull, "test"), false })
	require.NoError(t, a.leave())
	known := func() bool { return h.groups() == 1 }
	h.passTime(func() bool { return look(h, func(g *group) bool { return g.writes.failed }) })
	h.plane.fail(nil)
	h.advance(idleTimeout)
	require.True(t, known(), "what is stored says that it has a member")
	h.eventually("that is stored", func() bool { return h.plane.members() == 0 })
	h.eventually("and settled", func() bool { return look(h, func(g *group) bool { return !g.writes.running }) })
	h.advance(idleTimeout)
	require.False(t, known())
	b := h.consumer()
	h.gather(b)
	require.Greater(t, b.generation, a.generation)
}

// A group whose broker and consumers stopped together becomes empty without any request.
func TestAdopt(t *testing.T) {
	h, _, _ := pair(t)
	gone := &cluster{Coordinator: h.broker(10), t: t, plane: h.plane, clock: h.clock}
	gone.Leave()
	next := &cluster{Coordinator: New(h.plane, h.config), t: t, plane: h.plane, clock: h.clock}
	require.NoError(t, next.Adopt(t.Context(), living), "it coordinates nothing yet")
	next.Serve(2, 7)
	t.Cleanup(next.Leave)
	h.plane.failTimes(1, ops.Errorf(ops.NoLeader, "test"), false)
	require.Error(t, next.Adopt(t.Context(), living))
	for range 2 { // the second time it is its own
		require.NoError(t, next.Adopt(t.Context(), living))
		next.eventually("the group is loaded", func() bool { return next.phase() == stable })
		next.Leave()
		next.Serve(2, 7)
	}
	require.NoError(t, h.Adopt(t.Context(), living), "another's")
	require.NoError(t, next.Adopt(t.Context(), living))
	next.eventually("the group is loaded", func() bool { return next.phase() == stable })
	next.advance(session)
	next.eventually("that it is empty is stored", func() bool { return h.plane.members() == 0 })
}

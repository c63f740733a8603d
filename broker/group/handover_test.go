package group

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/ops"
)

// handOver offers all groups to broker 2, and returns who has "g" afterwards.
func (h *cluster) handOver() (broker int32, err error) {
	h.eventually("all is stored", func() bool { return look(h, func(g *group) bool { return !g.writes.running }) })
	err = h.HandOver(h.t.Context(), func(string) (Successor, bool) { return Successor{2, 7}, true })
	h.plane.mu.Lock()
	defer h.plane.mu.Unlock()
	return h.plane.rows["g"].BrokerID, err
}

func (h *cluster) requireHandedTo(want int32) {
	h.t.Helper()
	broker, err := h.handOver()
	require.NoError(h.t, err)
	require.Equal(h.t, want, broker)
}

func TestHandOverWaitsForARebalance(t *testing.T) {
	h, a, b := pair(t)
	joins := a.join()
	h.waitJoined(1)
	h.requireHandedTo(1)
	b.joined(b.join())
	a.joined(joins)
	h.requireHandedTo(1)
	a.synced(a.sync())
	h.requireHandedTo(2)
	require.Equal(t, kerr.NotCoordinator, a.beat())
}

// A claim without an outcome may still arrive. The claim must not take a group that the old coordinator serves again.
func TestLateHandOverChangesNothing(t *testing.T) {
	h, a, _ := pair(t)
	var late *ops.ClaimGroupsRequest
	h.plane.fail(func(request any) (error, bool) {
		if claim, ok := request.(*ops.ClaimGroupsRequest); ok && late == nil {
			late = claim
			require.False(t, look(h, func(g *group) bool { return g.loaded }), "the group is not served meanwhile")
			return ops.Errorf(ops.OutcomeUnknown, "no response"), false
		}
		return nil, true
	})
	_, err := h.handOver()
	require.Error(t, err)
	require.NoError(t, a.beat())
	claimed, err := h.plane.ClaimGroups(t.Context(), late)
	require.NoError(t, err)
	require.EqualValues(t, 1, claimed.Groups[0].BrokerID)
	require.NoError(t, a.commit(1)())
}

func TestHandOverOfAConsumerGroup(t *testing.T) {
	t.Parallel()
	w := newWorld(t, newNode(t))
	w.topic("t", 4)
	next, to := w.addBroker()
	handOver := func() {
		w.idle()
		require.NoError(t, w.HandOver(t.Context(), func(string) (Successor, bool) { return to, true }))
	}
	a, b := w.modern("a", "t"), w.modern("b", "t")
	w.settle([]int{4}, a)
	require.NoError(t, b.step())
	handOver()
	require.Zero(t, w.Coordinates(t.Context(), w.id), "a has partitions to release")

	w.settle([]int{2, 2}, a, b)
	require.NoError(t, w.commit("a", a.epoch, "t", 0))
	epoch, held := a.epoch, [][]string{a.holds(), b.holds()}
	handOver()
	require.Equal(t, kerr.NotCoordinator, a.step())
	require.Equal(t, kerr.NotCoordinator, w.commit("a", epoch, "t", 0))

	w.Coordinator = next
	for i, m := range []*modern{a, b} {
		require.NoError(t, m.send(m.bare(m.epoch)))
		require.NoError(t, m.step())
		require.Equal(t, epoch, m.epoch, "there is no rebalance")
		require.Equal(t, held[i], m.holds())
	}
	require.NoError(t, w.commit("a", epoch, "t", 0))
	w.topic("t", 6)
	w.settle([]int{2, 2, 2}, a, b, w.modern("c", "t"))
}

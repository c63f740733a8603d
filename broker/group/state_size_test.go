package group

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/ops"
)

// largePair is a stable group whose members say more than a log entry holds.
func largePair(t *testing.T, metadata string) (h *cluster, a, b *consumer) {
	h = newCluster(t)
	a, b = h.consumer(), h.static("b")
	a.metadata, b.metadata = metadata, metadata
	h.gatherMore(a, b)
	for _, put := range h.plane.puts {
		require.Less(t, len(put.State), ops.DefaultLimits().EntryBytes)
	}
	return h.next(), a, b
}

func TestLargeGroupIsStoredCompressed(t *testing.T) {
	var topics strings.Builder
	for i := range 50_000 {
		fmt.Fprintf(&topics, "company.domain.events.topic-%d", i)
	}
	next, _, b := largePair(t, topics.String())
	b = next.as(b)
	require.NoError(t, b.beat(), "no rebalance")
	b.synced(b.sync())
	require.Equal(t, "for "+b.id, b.assignment)
}

func TestGroupThatDoesNotFitRebalancesWithTheNextCoordinator(t *testing.T) {
	noise := make([]byte, 2<<20)
	_, _ = rand.Read(noise)
	next, a, b := largePair(t, string(noise))
	a, b = next.as(a), next.as(b)
	require.Equal(t, kerr.RebalanceInProgress, a.beat())
	joins := a.join()
	next.waitJoined(1)
	for range rebalance / time.Second { // the static member lives, and does not join
		require.Equal(t, kerr.RebalanceInProgress, b.beat())
		next.advance(time.Second)
	}
	a.joined(joins)
	require.Len(t, a.members, 1, "the leader is not given a member without metadata")
	require.Len(t, a.members[0].ProtocolMetadata, len(noise))
}

func TestMemoryOfAllGroupsIsBounded(t *testing.T) {
	h, a, _ := pair(t)
	require.Positive(t, look(h, func(g *group) int { g.term.bytes += maxTermBytes; return g.bytes }))
	large := h.consumer()
	large.metadata = strings.Repeat("m", 2*smallMemberBytes)
	require.Equal(t, kerr.CoordinatorLoadInProgress.Code, receive(t, large.join()).ErrorCode)
	require.NoError(t, a.beat())
	h.consumer().join()
	h.waitJoined(1)
	require.Equal(t, maxTermBytes, look(h, func(g *group) int { g.drop(kerr.NotCoordinator.Code); return g.term.bytes }))
}

// A protocol that one member names twice must not count as the support of two.
func TestRepeatedProtocolCountsOnce(t *testing.T) {
	h := newCluster(t)
	a, b := h.consumer(), h.consumer()
	a.protocols = []string{"range", "range"}
	h.gatherMore(a, b)
	require.Equal(t, "range", look(h, func(g *group) string { return g.protocol }))
}

func TestNegativeOffsetIsCommitted(t *testing.T) {
	h, a, _ := pair(t)
	require.NoError(t, a.commit(-2)())
	require.EqualValues(t, -2, h.plane.offset("g", 0))
}

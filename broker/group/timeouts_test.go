package group

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A member that has no id yet cannot send heartbeats, but is not kept forever during a rebalance.
func TestNewMemberTimeout(t *testing.T) {
	h := newCluster(t)
	a := h.consumer()
	h.gather(a)
	r := a.joinRequest()
	r.RebalanceTimeoutMillis = int32((time.Hour).Milliseconds())
	joined := make(chan *kmsg.JoinGroupResponse, 1)
	go func() { joined <- h.Join(t.Context(), Client{}, r) }()
	a.joined(joined)
	a.synced(a.sync())
	r = h.consumer().joinRequest()
	r.Version = 3
	go func() { joined <- h.Join(t.Context(), Client{}, r) }()
	h.waitJoined(1)
	for range int(newMemberTimeout / (10 * time.Second)) {
		require.Empty(t, joined)
		require.Equal(t, kerr.RebalanceInProgress, a.beat())
		h.advance(10 * time.Second)
	}
	require.Equal(t, kerr.UnknownMemberID.Code, receive(t, joined).ErrorCode)
}

// A member that waits for others gets a full session timeout from the time of the response.
func TestSessionAfterWaiting(t *testing.T) {
	h, a, b := pair(t)
	joins := a.join()
	h.waitJoined(1)
	b.joined(b.join())
	a.joined(joins)
	gets := b.sync()
	h.eventually("it waits", func() bool { return look(h, func(g *group) bool { return g.members[b.id].sync != nil }) })
	h.advance(session - time.Second)
	a.synced(a.sync())
	b.synced(gets)
	h.advance(session - time.Second)
	require.NoError(t, b.beat())
}

// A rebalance waits for the clients that were issued a member id.
func TestPromisedIDIsWaitedFor(t *testing.T) {
	h, a, b := pair(t)
	c := h.consumer()
	c.id = h.Join(t.Context(), Client{}, c.joinRequest()).MemberID
	ones := a.join()
	h.waitJoined(1)
	twos := b.join()
	h.waitJoined(2)
	c.joined(c.join())
	a.joined(ones)
	b.joined(twos)
	require.Len(t, a.members, 3)
}

// A timer that is earlier than the awaited timer fires without any further request.
func TestAlarms(t *testing.T) {
	h := newCluster(t, func(c *Config) { c.InitialRebalanceDelay = time.Second })
	require.NoError(t, h.clock.BlockUntilContext(t.Context(), 1))
	a := h.consumer()
	joins := a.join()
	h.waitJoined(1)
	h.eventually("time passes", func() bool {
		h.clock.Advance(10 * time.Millisecond)
		return len(joins) > 0
	})
	a.joined(joins)
}

func TestAMemberOfKafkajsThatNeverSyncsIsRemovedSooner(t *testing.T) {
	for protocol, remaining := range map[string]int{kafkajsAssignor: 0, "range": 1} {
		h := newCluster(t)
		a := h.consumer()
		a.protocols = []string{protocol}
		a.joined(a.join())
		h.advance(kafkajsSyncTimeout)
		require.Equal(t, remaining, look(h, func(g *group) int { return len(g.members) }), protocol)
	}
}

func TestAMemberOfKafkajsThatSyncsHasItsWholeSession(t *testing.T) {
	h := newCluster(t)
	a := h.consumer()
	a.protocols = []string{kafkajsAssignor}
	h.gather(a)
	h.advance(session - time.Second)
	require.NoError(t, a.beat())
}

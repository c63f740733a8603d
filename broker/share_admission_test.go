package broker

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// openShareSession opens one without partitions.
func (l line) openShareSession(group, member string) error {
	return l.errorOf(&kmsg.ShareFetchRequest{Version: 2, GroupID: &group, MemberID: &member})
}

func TestMembersTakeSessionsFromIDsThatNeverJoined(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		const sessions = 4
		b := startCounted(t, func(_ *raftnode.Config, c *Config) { c.MaxShareSessions = sessions })
		b.addTopics(t, 1, 1)
		for i := range sessions { // each has a group and a connection of its own, so that only membership tells them apart
			require.NoError(t, dialLine(t, b.addr).openShareSession(fmt.Sprint("leaky", i), "m"))
		}
		l := dialLine(t, b.addr)
		for i := range sessions {
			member := fmt.Sprint("m", i)
			l.joinQueue("workers", member)
			until(t, "the member has a session", func() bool { return l.openShareSession("workers", member) == nil })
		}
		require.Equal(t, kerr.ShareSessionLimitReached, dialLine(t, b.addr).openShareSession("leaky", "m"))
		for i := range sessions {
			next := &kmsg.ShareFetchRequest{Version: 2, GroupID: new("workers"), MemberID: new(fmt.Sprint("m", i)), ShareSessionEpoch: 1}
			require.NoError(t, l.errorOf(next), "no member was evicted")
		}
	})
}

package broker

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// addStoppedGroups makes groups of each type that have no members, and returns their IDs, sorted.
func (l line) addStoppedGroups(each int) (ids []string) {
	for i := range each {
		classic := fmt.Sprint("classic", i)
		consumer := fmt.Sprint("consumer", i)
		share := fmt.Sprint("share", i)
		streams := fmt.Sprint("streams", i)
		ids = append(ids, classic, consumer, share, streams)
		require.NoError(l.t, l.errorOf(streamsJoin(streams, "t0")))
		require.NoError(l.t, l.errorOf(streamsLeave(streams)))
		for _, epoch := range []int32{0, -1} {
			require.NoError(l.t, l.errorOf(&kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: consumer, MemberID: "m",
				MemberEpoch: epoch, RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{"t0"},
				Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}))
		}
		l.joinQueue(share, "m")
		require.NoError(l.t, l.errorOf(&kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: share, MemberID: "m", MemberEpoch: -1}))
		for _, id := range []string{classic, consumer, streams} {
			topics := []kmsg.OffsetCommitRequestTopic{{Topic: "t0", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 7}}}}
			require.NoError(l.t, l.errorOf(&kmsg.OffsetCommitRequest{Version: 8, Group: id, Generation: -1, Topics: topics}))
		}
	}
	slices.Sort(ids)
	return ids
}

// scrapeGroups asks as kafka_exporter does: for the broker's groups, and then about them, without FindCoordinator.
func (l line) scrapeGroups() (ids []string) {
	listed := l.ask(&kmsg.ListGroupsRequest{Version: 5}).(*kmsg.ListGroupsResponse)
	require.Zero(l.t, listed.ErrorCode)
	byType := map[string][]string{}
	fetch := &kmsg.OffsetFetchRequest{Version: 8}
	for _, g := range listed.Groups {
		require.Regexp(l.t, "^"+g.GroupType, g.Group)
		require.Equal(l.t, "Empty", g.GroupState)
		ids = append(ids, g.Group)
		byType[g.GroupType] = append(byType[g.GroupType], g.Group)
		fetch.Groups = append(fetch.Groups, kmsg.OffsetFetchRequestGroup{Group: g.Group})
	}
	for _, r := range []kmsg.Request{
		&kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: byType["consumer"]},
		&kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: byType["share"]},
		&kmsg.StreamsGroupDescribeRequest{Version: 1, Groups: byType["streams"]},
		&kmsg.DescribeGroupsRequest{Version: 5, Groups: ids},
		fetch,
	} {
		require.Empty(l.t, codesIn(l.ask(r)), "%T", r)
	}
	for _, id := range slices.Concat(byType["classic"], byType["consumer"], byType["streams"]) {
		require.EqualValues(l.t, 7, l.storedOffset(id))
	}
	return ids
}

func ownAddress(_ int, c *Config) { c.AdvertisedAddr = c.PeerAddr }

func TestAGroupWhoseCoordinatorIsGoneIsListedOnceAndDescribedThere(t *testing.T) {
	for name, sharing := range map[string]int{"own addresses": 0, "one address": 3, "two behind one address": 2} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				node := startCounted(t)
				node.addTopics(t, 1, 1)
				want := dialLine(t, node.addr).addStoppedGroups(5)
				require.NoError(t, node.Close())
				p := startPoolOn(t, node.embedded, node.bucket, 3, func(i int, c *Config) {
					if i >= sharing {
						ownAddress(i, c)
					}
				})
				for range 2 { // without coordinators, and then with them
					var found []string
					for _, addr := range p.direct[max(sharing-1, 0):] {
						found = append(found, dialWith(t, addr, "librdkafka").scrapeGroups()...)
					}
					require.ElementsMatch(t, want, found)
				}
			})
		})
	}
}

func TestListingClaimsNoGroupAndDescribingOnlyThoseListed(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		node := startCounted(t)
		node.addTopics(t, 1, 1)
		ids := dialLine(t, node.addr).addStoppedGroups(5)
		require.NoError(t, node.Close())
		p := startPoolOn(t, node.embedded, node.bucket, 3, ownAddress)
		l := dialWith(t, p.direct[0], "librdkafka")
		claimed := func() (claimed []string) {
			self, _ := p.brokers[0].brokers.Self()
			page, err := node.embedded.ListGroups(t.Context(), &ops.ListGroupsRequest{BrokerID: self, Limit: 100})
			require.NoError(t, err)
			for _, g := range page.Groups {
				claimed = append(claimed, g.GroupID)
			}
			return claimed
		}

		var listed []string
		for _, g := range l.ask(&kmsg.ListGroupsRequest{Version: 5}).(*kmsg.ListGroupsResponse).Groups {
			listed = append(listed, g.Group)
		}
		require.Empty(t, claimed())
		require.Zero(t, valueOf(p.brokers[0].metrics.forwarded))

		const claims = "claim-groups OK"
		before := node.planeCalls(t)[claims]
		for _, g := range l.ask(&kmsg.DescribeGroupsRequest{Version: 5, Groups: ids}).(*kmsg.DescribeGroupsResponse).Groups {
			require.Equal(t, !slices.Contains(listed, g.Group), g.ErrorCode == kerr.NotCoordinator.Code, g.Group)
		}
		require.Equal(t, listed, claimed())
		require.Greater(t, node.planeCalls(t)[claims], before)
		before = node.planeCalls(t)[claims]
		l.scrapeGroups()
		require.Equal(t, before, node.planeCalls(t)[claims], "a group is claimed once")
	})
}

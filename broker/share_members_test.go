package broker

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// beatShare sends a heartbeat of member m of share group g, which reads t0, to its coordinator.
func beatShare(t *testing.T, c *kgo.Client, epoch int32) *kmsg.ShareGroupHeartbeatResponse {
	r := kmsg.NewPtrShareGroupHeartbeatRequest()
	r.GroupID, r.MemberID, r.MemberEpoch, r.SubscribedTopicNames = "g", "m", epoch, []string{"t0"}
	response, err := r.RequestWith(t.Context(), c)
	require.NoError(t, err)
	return response
}

// joinShare returns when the member has partitions.
func joinShare(t *testing.T, c *kgo.Client) {
	epoch := int32(0)
	until(t, "the member has partitions", func() bool {
		a := beatShare(t, c, epoch)
		require.Zero(t, a.ErrorCode)
		epoch = a.MemberEpoch
		return len(a.Assignment.TopicPartitions) > 0
	})
}

func leadersOfT0(t *testing.T, c *kgo.Client) (ids []int32) {
	r := kmsg.NewPtrMetadataRequest()
	r.Topics = []kmsg.MetadataRequestTopic{{Topic: new("t0")}}
	response, err := r.RequestWith(t.Context(), c)
	require.NoError(t, err)
	for _, p := range response.Topics[0].Partitions {
		ids = append(ids, p.Leader)
	}
	return ids
}

func TestMetadataSendsShareMembersToTheHolders(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startZones(t, func(c *Config) { c.SubnetZones = "127.0.0.0/8=z2" })
		topic, err := p.brokers[0].topics.Find(t.Context(), "t0", [16]byte{}, 0)
		require.NoError(t, err)
		var holders []int32
		for partition := range int32(6) {
			holders = append(holders, cluster.Holders(p.brokers[0].brokers.List(t.Context())).Of(topic, partition).ID)
		}
		other := p.client(t, kgo.ClientID("producer"))
		for _, id := range []string{"by-subnet", "diskless_az=z1"} {
			c := p.client(t, kgo.ClientID(id))
			zonal := leadersOfT0(t, c)
			require.NotEqual(t, holders, zonal)
			joinShare(t, c)
			until(t, "the member is sent to the holders", func() bool { return slices.Equal(holders, leadersOfT0(t, c)) })
			require.NotEqual(t, holders, leadersOfT0(t, other))
			require.Zero(t, beatShare(t, c, -1).ErrorCode)
			require.Equal(t, zonal, leadersOfT0(t, c), id)
		}
	})
}

func TestShareMemberReroutesNoOtherTopicAndNoOtherListener(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		node := startCounted(t)
		node.addTopics(t, 2, 6)
		require.NoError(t, node.Close())
		p := startPoolOn(t, node.embedded, node.bucket, 3, func(i int, c *Config) {
			c.AdvertisedAddr = c.PeerAddr
			c.SubnetZones = "127.0.0.0/8=z0"
			if i < 2 {
				c.NamedListeners = fmt.Sprintf("EDGE:PLAINTEXT://edge:%d", 9000+i)
			}
		})
		b, member := p.brokers[0], p.client(t)
		leaders := func(listener, topic string) map[int32]bool {
			c := &call{clientID: "kgo", conn: b.newConnectionAt(dialLine(t, p.direct[0]).Conn, nil, ops.Listener{Name: listener}, nil)}
			view := b.viewOf(t.Context(), c)
			info, err := b.topics.Find(t.Context(), topic, [16]byte{}, 0)
			require.NoError(t, err)
			topics := []kmsg.MetadataResponseTopic{topicMetadata(view, 0, info)}
			b.nameHolders(t.Context(), c, view, topics)
			ids := map[int32]bool{}
			for _, partition := range topics[0].Partitions {
				require.NotNil(t, view.Listed.ByID(partition.Leader))
				ids[partition.Leader] = true
			}
			return ids
		}
		joinShare(t, member)
		until(t, "the member's topic is at its holders", func() bool { return len(leaders(ops.ProtocolPlaintext, "t0")) == 3 })
		require.Len(t, leaders(ops.ProtocolPlaintext, "t1"), 1)
		require.Len(t, leaders("EDGE", "t0"), 2, "each partition has a leader that the client can reach")
	})
}

func TestShareMemberIsStoredWithItsUser(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		b.addTopics(t, 1, 1)
		ada := (&call{user: &access.Identity{Kind: access.ByPassword, Name: "ada"}}).shareUser()
		r := &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: "m", SubscribedTopicNames: []string{"t0"}}
		client := group.Client{ID: "kgo", Host: "/10.0.0.1"}
		until(t, "the member joins", func() bool { return b.groups.ShareHeartbeatAs(t.Context(), client, ada, r).ErrorCode == 0 })
		members, err := b.groups.ShareMembers(t.Context(), "g")
		require.NoError(t, err)
		user := group.Viewer{Kind: access.ByPassword, Name: "ada"}
		require.Equal(t, []group.ShareMember{{ID: "m", Client: client, User: user, Topics: []string{"t0"}}}, members)
	})
}

func TestBrokerWithoutDisksReadsShareClientsOnlyAfterAChange(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		nodes := startNodes(t, 1)
		nodes.addTopic(t, "t0", 6)
		inZone := func(zone string) remoteOption { return func(_ *api.ClientConfig, c *Config) { c.Rack = zone } }
		a, b := nodes.startBroker(t, "a", inZone("z0")), nodes.startBroker(t, "b", inZone("z1"))
		until(t, "the brokers know each other", func() bool {
			return len(a.brokers.List(t.Context()))+len(b.brokers.List(t.Context())) == 4
		})
		reads := func() int { return a.calls(t, "list-share-clients") + b.calls(t, "list-share-clients") }
		member, other := a.client(t, kgo.ClientID("member,diskless_az=z0")), a.client(t, kgo.ClientID("other,diskless_az=z0"))
		require.NotContains(t, leadersOfT0(t, member), b.id())
		require.Zero(t, reads())

		joinShare(t, member)
		until(t, "the member's zone is ignored", func() bool { return slices.Contains(leadersOfT0(t, member), b.id()) })
		for range 20 {
			require.NotContains(t, leadersOfT0(t, other), b.id())
		}
		require.Contains(t, []int{1, 2}, reads(), "one for each broker that was asked")
	})
}

// brokerSession is a control plane that reports another session timeout than it enforces.
type brokerSession struct {
	*api.Embedded
	timeoutMs *atomic.Int64
}

func (p brokerSession) Settings() ops.Settings {
	settings := p.Embedded.Settings()
	settings.BrokerSessionMs = p.timeoutMs.Load()
	return settings
}

// A crashed broker stays registered beside its replacement, which looks like a load balancer for a while.
func TestShareGroupsBehindOneAddress(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		node := startCounted(t)
		node.addTopics(t, 1, 1)
		require.NoError(t, node.Close())
		plane := brokerSession{node.embedded, new(atomic.Int64)}
		plane.timeoutMs.Store(time.Hour.Milliseconds())
		l, config := simtime.Listen(t), brokerConfig(t)
		config.NodeID, config.Transient = "new", true
		b, err := New(plane, node.bucket, config)
		require.NoError(t, err)
		t.Cleanup(func() { b.Close() })
		go b.Serve(l)
		join := func() *kmsg.ShareGroupHeartbeatResponse {
			r := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "g", MemberID: "m", SubscribedTopicNames: []string{"t0"}}
			return dialLine(t, l.Addr().String()).ask(r).(*kmsg.ShareGroupHeartbeatResponse)
		}
		other, err := plane.RegisterNodeBroker(t.Context(),
			&ops.RegisterNodeBrokerRequest{NodeID: "old", IncarnationID: "old", Endpoints: []string{l.Addr().String()}, Transient: true})
		require.NoError(t, err)
		until(t, "both brokers are known", func() bool { return len(b.brokers.List(t.Context())) == 2 })
		require.Equal(t, kerr.CoordinatorLoadInProgress.Code, join().ErrorCode)

		plane.timeoutMs.Store(0)
		time.Sleep(time.Millisecond) // the other broker has now been there for longer than a session
		refused := join()
		require.Equal(t, kerr.InvalidRequest.Code, refused.ErrorCode)
		require.Contains(t, *refused.ErrorMessage, "each broker advertises its own address")

		_, err = plane.FenceBroker(t.Context(), &ops.FenceBrokerRequest{BrokerID: other.BrokerID})
		require.NoError(t, err)
		until(t, "the member joins", func() bool { return join().ErrorCode == 0 })
	})
}

func TestShareGroupsAreAdministered(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 1)
		p.fillPartitions(t)
		c, l := p.client(t), dialLine(t, p.addr)
		alter := func(partition int32, start int64) error {
			return l.errorOf(&kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
				{Topic: "t0", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: partition, StartOffset: start}}},
			}})
		}
		forget := func() error {
			topics := []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "t0"}}
			return l.errorOf(&kmsg.DeleteShareGroupOffsetsRequest{GroupID: "g", Topics: topics})
		}
		startsAndLags := func(topics ...kmsg.DescribeShareGroupOffsetsRequestGroupTopic) (all [][2]int64) {
			a := l.ask(&kmsg.DescribeShareGroupOffsetsRequest{
				Version: 1, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g", Topics: topics}},
			}).(*kmsg.DescribeShareGroupOffsetsResponse)
			require.Empty(t, codesIn(a))
			for _, topic := range a.Groups[0].Topics {
				for _, partition := range topic.Partitions {
					all = append(all, [2]int64{partition.StartOffset, partition.Lag})
				}
			}
			return all
		}
		require.Equal(t, kerr.GroupIDNotFound, forget())
		require.NoError(t, alter(0, 0))
		require.NoError(t, alter(1, 1))
		require.Equal(t, kerr.UnknownTopicOrPartition, alter(6, 0))
		require.Equal(t, kerr.InvalidRequest, alter(0, -2))
		require.Equal(t, [][2]int64{{0, 1}, {1, 0}}, startsAndLags())
		require.Equal(t, [][2]int64{{1, 0}, {-1, -1}, {-1, -1}}, startsAndLags(
			kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: "t0", Partitions: []int32{1, 2}},
			kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: "missing", Partitions: []int32{0}}))

		joinShare(t, c)
		described, err := kadm.NewClient(c).DescribeShareGroups(t.Context(), "g")
		require.NoError(t, err)
		require.Len(t, described["g"].Members[0].Assignment["t0"], 6)
		require.Equal(t, kerr.NonEmptyGroup, alter(0, 0))
		require.Equal(t, kerr.NonEmptyGroup, forget())
		require.Zero(t, beatShare(t, c, -1).ErrorCode)
		require.NoError(t, forget())
		require.Empty(t, startsAndLags())
		require.Equal(t, kerr.UnknownTopicOrPartition, forget())
		ofState := &kmsg.FindCoordinatorRequest{Version: 6, CoordinatorType: 2, CoordinatorKeys: []string{"g"}}
		require.Equal(t, kerr.InvalidRequest, l.errorOf(ofState))
	})
}

func TestShareGroupConfigs(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		l := dialLine(t, b.addr)
		set := func(key, value string) error {
			return l.errorOf(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
			}}})
		}
		require.NoError(t, set(groupconfig.ShareRenew.Name, " False"))
		require.NoError(t, set(groupconfig.ShareAutoOffsetReset.Name, "earliest"))
		require.Equal(t, kerr.InvalidConfig, set(groupconfig.ShareDeliveryLimit.Name, "11"))
		settings, err := b.shareSettings(t.Context(), "g")
		require.NoError(t, err)
		require.Equal(t, []any{false, true, 5}, []any{settings.Renew, settings.AutoOffsetReset.Earliest, settings.DeliveryLimit})

		entries, _ := b.groupEntries(t.Context(), "g")
		require.Len(t, entries, 22)
		require.Contains(t, consoleConfigs(entries), console.Config{Name: groupconfig.ShareRenew.Name, Value: "false", Source: "group"})
		request := &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "a", ClientSoftwareVersion: "1"}
		features := l.ask(request).(*kmsg.ApiVersionsResponse)
		require.Contains(t, features.FinalizedFeatures,
			kmsg.ApiVersionsResponseFinalizedFeature{Name: "share.version", MinVersionLevel: 2, MaxVersionLevel: 2})
	})
}

package broker

import (
	"context"
	"fmt"
	"io"
	"net"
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
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/link"
	"github.com/cpnode/cpnode/internal/net/peerlink"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// pool is brokers behind a load balancer that takes them in turn.
type pool struct {
	addr    string
	brokers []*Broker
	direct  []string // the address of each
	plane   *api.Embedded
	objects objectstore.Store
}

// startPool returns once all brokers know each other. Their peer addresses are their own, unless adjust changes them.
func startPool(t *testing.T, size int, adjust ...func(i int, c *Config)) *pool {
	node := startCounted(t)
	node.addTopics(t, 1, 6)
	require.NoError(t, node.Close())
	return startPoolOn(t, node.embedded, node.bucket, size, adjust...)
}

// startPoolOn is startPool for a node that is running.
func startPoolOn(t *testing.T, plane *api.Embedded, objects objectstore.Store, size int, adjust ...func(i int, c *Config)) *pool {
	balancer := simtime.Listen(t)
	p := &pool{addr: balancer.Addr().String(), plane: plane, objects: objects}
	for i := range size {
		l, config := simtime.Listen(t), brokerConfig(t)
		config.NodeID, config.Transient, config.Rack = fmt.Sprint("b", i), true, fmt.Sprint("z", i)
		config.AdvertisedAddr, config.PeerAddr, config.InitialRebalanceDelay, config.DrainTime = p.addr, l.Addr().String(), 0, patience
		for _, set := range adjust {
			set(i, &config)
		}
		b, err := New(plane, objects, config)
		require.NoError(t, err)
		t.Cleanup(func() { b.Close() })
		go b.Serve(l)
		p.brokers, p.direct = append(p.brokers, b), append(p.direct, l.Addr().String())
		until(t, "the broker is in service", b.brokers.InService)
	}
	for _, b := range p.brokers {
		until(t, "all brokers are known", func() bool { return len(b.brokers.List(t.Context())) >= size })
	}
	go p.balance(t, balancer)
	return p
}

func (p *pool) balance(t testing.TB, l net.Listener) {
	for turn := 0; ; turn++ {
		client, err := l.Accept()
		if err != nil {
			return
		}
		broker, err := simtime.Dial(t, p.direct[turn%len(p.direct)])
		if err != nil {
			client.Close()
			continue
		}
		go func() { io.Copy(broker, client); broker.Close() }()
		go func() { io.Copy(client, broker); client.Close() }()
	}
}

// groupAt returns the name of a new group that a broker will coordinate.
func (p *pool) groupAt(t *testing.T, i int) string {
	id, _ := p.brokers[i].brokers.Self()
	all := cluster.Leaders(p.brokers[i].brokers.List(t.Context()))
	for n := 0; ; n++ {
		if name := fmt.Sprint("g", n); all.Coordinator(name).ID == id {
			return name
		}
	}
}

func (p *pool) client(t *testing.T, options ...kgo.Opt) *kgo.Client {
	return kafkaClient(t, append(options, kgo.SeedBrokers(p.addr))...)
}

func TestBrokersWithOneAddressAreListedAsOne(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 4)
		l := dialLine(t, p.direct[2])
		metadata := l.ask(&kmsg.MetadataRequest{Version: 9}).(*kmsg.MetadataResponse)
		require.Len(t, metadata.Brokers, 1)
		listed := metadata.Brokers[0]
		require.Nil(t, listed.Rack, "they are in several")
		for _, partition := range metadata.Topics[0].Partitions {
			require.Equal(t, listed.NodeID, partition.Leader)
			require.Len(t, partition.Replicas, 3, "tools see no drift")
		}
		require.Equal(t, listed.NodeID, l.coordinatorOf(p.groupAt(t, 3)))
		configs, err := kadm.NewClient(p.client(t)).DescribeBrokerConfigs(t.Context(), listed.NodeID)
		require.NoError(t, err)
		require.NoError(t, configs[0].Err)

		p.brokers[0].withdraw()
		until(t, "the first broker has left", func() bool { return len(p.brokers[2].brokers.List(t.Context())) == 3 })
		require.Equal(t, metadata.Brokers, l.brokers(), "clients see no change")
	})
}

func TestEveryBrokerBehindOneAddressServesEveryGroup(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 3)
		var groups []string
		for i := range p.brokers {
			groups = append(groups, p.groupAt(t, i))
			heartbeat := dialLine(t, p.direct[(i+1)%3]).joinAlone(groups[i])
			for _, addr := range p.direct {
				require.NoError(t, dialLine(t, addr).beat(heartbeat))
			}
		}
		for _, addr := range p.direct {
			l := dialLine(t, addr)
			require.Len(t, l.ask(&kmsg.ListGroupsRequest{}).(*kmsg.ListGroupsResponse).Groups, len(groups))
			request := &kmsg.DescribeGroupsRequest{Version: 5, Groups: slices.Concat(groups, groups)}
			described := l.ask(request).(*kmsg.DescribeGroupsResponse)
			require.Len(t, described.Groups, len(groups))
			for _, g := range described.Groups {
				require.Equal(t, "Stable", g.State)
				require.Equal(t, []string{"test", "/127.0.0.1"}, []string{g.Members[0].ClientID, g.Members[0].ClientHost})
			}
			fetch := &kmsg.OffsetFetchRequest{Version: 8}
			for _, id := range groups {
				fetch.Groups = append(fetch.Groups, kmsg.OffsetFetchRequestGroup{Group: id})
			}
			fetched := l.ask(fetch).(*kmsg.OffsetFetchResponse)
			require.Len(t, fetched.Groups, len(groups))
			require.Empty(t, codesIn(fetched))
		}
	})
}

func TestGroupsBehindOneAddressAreListedInTheirRealState(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 3)
		stable, joining := p.groupAt(t, 1), p.groupAt(t, 2)
		dialLine(t, p.direct[1]).joinAlone(stable)
		require.NoError(t,
			dialLine(t, p.direct[2]).errorOf(&kmsg.JoinGroupRequest{Version: 2, Group: joining, SessionTimeoutMillis: 600_000,
				RebalanceTimeoutMillis: 600_000, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}}}))
		list := func(l line, states ...string) (listed []string) {
			for _, g := range l.ask(&kmsg.ListGroupsRequest{Version: 4, StatesFilter: states}).(*kmsg.ListGroupsResponse).Groups {
				listed = append(listed, g.Group+" "+g.GroupState)
			}
			return listed
		}
		for _, addr := range p.direct {
			l := dialLine(t, addr)
			require.ElementsMatch(t, []string{stable + " Stable", joining + " CompletingRebalance"}, list(l))
			require.Equal(t, []string{stable + " Stable"}, list(l, "Stable"))
		}
		admin := dialLine(t, p.direct[0])
		admin.addUser("observer", allowing("observer", "describe", "group", joining))
		require.Equal(t, []string{joining + " CompletingRebalance"}, list(dialAs(t, p.direct[0], "observer")))
	})
}

// The table must find the group in each version of a request, or a broker that is not the coordinator would serve it.
func TestEveryGroupRequestIsForwarded(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 2)
		l, own := dialLine(t, p.direct[0]), target{topic: "t0", group: p.groupAt(t, 1), transaction: "writer"}
		heartbeat := l.joinAlone(own.group)
		for key, served := range apis {
			for version := served.min; served.routing.server == groupCoordinator && version <= served.max; version++ {
				request := own.request(kmsg.Key(key), version)
				if join, ok := request.(*kmsg.JoinGroupRequest); ok {
					join.MemberID = "unknown" // a new member would wait for the first one
				}
				before := valueOf(p.brokers[0].metrics.forwarded)
				require.False(t, hasError(l.ask(request), kerr.NotCoordinator), "%s %d", served.name, version)
				require.Equal(t, before+1, valueOf(p.brokers[0].metrics.forwarded), "%s %d", served.name, version)
			}
		}
		require.NotEqual(t, kerr.NotCoordinator, l.beat(heartbeat))
	})
}

func TestForwardedRequestsHaveTheClientsPermissions(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 2)
		group, admin := p.groupAt(t, 1), dialLine(t, p.direct[0])
		admin.addUser("reader", allowing("reader", "read", "group", group), allowing("reader", "read", "topic", "t0"))
		admin.addUser("outsider", allowing("outsider", "read", "group", group))
		admin.addUser("observer", allowing("observer", "describe", "group", group))
		commit := target{topic: "t0", group: group}.request(kmsg.OffsetCommit, 8)
		for user, want := range map[string]int16{"reader": 0, "outsider": topicDenied, "observer": groupDenied} {
			response := dialAs(t, p.direct[0], user).ask(commit).(*kmsg.OffsetCommitResponse)
			require.Equal(t, want, response.Topics[0].Partitions[0].ErrorCode, user)
		}
		require.EqualValues(t, 3, valueOf(p.brokers[0].metrics.forwarded))
	})
}

func TestLinksAreOnlyForBrokersAndGroups(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 2)
		from, to := p.brokers[0].peerKey, p.brokers[1].peerKey.Public
		_, err := peerlink.NewKeyOn(simtime.Network(t)).Dial(t.Context(), p.direct[1], to, &link.Client{})
		require.Error(t, err, "a key that no broker has registered")

		socket, err := from.Dial(t.Context(), p.direct[1], to, &link.Client{User: access.Identity{Kind: access.Node}})
		require.NoError(t, err)
		defer socket.Close()
		line{t, socket}.requireEnd("an identity that no client has")

		socket, err = from.Dial(t.Context(), p.direct[1], to, &link.Client{})
		require.NoError(t, err)
		defer socket.Close()
		line{t, socket}.requireEnd("a probe")

		socket, err = from.Dial(t.Context(), p.direct[1], to, &link.Client{Addr: "127.0.0.1:1"})
		require.NoError(t, err)
		defer socket.Close()
		line{t, socket}.send(&kmsg.MetadataRequest{})
		line{t, socket}.requireEnd("a request that is not about a group")
	})
}

func TestUnreachableCoordinatorIsARetriableError(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 2, func(_ int, c *Config) { c.PeerAddr = "" })
		heartbeat := dialLine(t, p.direct[1]).joinAlone(p.groupAt(t, 1))
		require.Equal(t, kerr.NotCoordinator, dialWith(t, p.direct[0], "librdkafka").beat(heartbeat))
		require.EqualValues(t, 1, valueOf(p.brokers[0].metrics.forwardFailures))
		listed := dialLine(t, p.direct[0]).ask(&kmsg.ListGroupsRequest{Version: 4}).(*kmsg.ListGroupsResponse)
		require.Len(t, listed.Groups, 1, "its groups are listed as they are stored")
	})
}

func TestAMemberIsDisconnectedWhileItsCoordinatorIsSilent(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		silent := simtime.Listen(t)
		p := startPool(t, 2, func(i int, c *Config) {
			if i == 1 {
				c.PeerAddr = silent.Addr().String()
			}
		})
		heartbeat := dialLine(t, p.direct[1]).joinAlone(p.groupAt(t, 1))
		require.NoError(t, p.brokers[0].UnreachablePeer())
		for range 2 { // the second does not wait for a dial
			l := dialWith(t, p.direct[0], "librdkafka")
			require.Equal(t, kerr.NotCoordinator, l.beat(heartbeat))
			l.requireDisconnected()
		}
		require.ErrorContains(t, p.brokers[0].UnreachablePeer(), silent.Addr().String())
	})
}

func TestDrainingBrokerForwardsUntilTheBalancerHasNoticed(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 2, func(_ int, c *Config) { c.DrainTime = time.Hour })
		heartbeat := dialLine(t, p.direct[1]).joinAlone(p.groupAt(t, 1))
		leaving := &countedBroker{Broker: p.brokers[0]}
		dialLine(t, p.direct[0]).brokers()
		leaving.startDrain(t, dialLine(t, p.direct[1]))
		until(t, "it has left", func() bool { return len(p.brokers[1].brokers.List(t.Context())) == 1 })

		l := dialLine(t, p.direct[0])
		require.NoError(t, l.beat(heartbeat))
		leaving.skipDrainTo(balancerNoticesAfter)
		require.NoError(t, l.beat(heartbeat))
		l.requireDisconnected()
	})
}

// Its errors cannot send the client anywhere else.
func TestFencedBrokerBehindOneAddressEndsConnections(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 2)
		p.brokers[0].withdraw()
		l := dialLine(t, p.direct[0])
		require.Equal(t, kerr.NotLeaderForPartition, l.errorOf(sequenced(0, 7, 0)))
		l.requireDisconnected()
	})
}

func TestGroupsGoOnBehindOneAddressWhileABrokerLeaves(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 3)
		producer := p.client(t, kgo.DefaultProduceTopic("t0"))
		var consumers []*kgo.Client
		var lost atomic.Int32
		for i := range p.brokers {
			consumers = append(consumers, p.client(t, kgo.ConsumerGroup(p.groupAt(t, i)), kgo.ConsumeTopics("t0"), kgo.DisableAutoCommit(),
				kgo.OnPartitionsLost(func(context.Context, *kgo.Client, map[string][]int32) { lost.Add(1) })))
		}
		for round := range 3 {
			if round == 1 {
				go p.brokers[0].Drain(t.Context())
				until(t, "the broker has withdrawn", func() bool { return len(p.brokers[1].brokers.List(t.Context())) == 2 })
			}
			ctx, cancel := context.WithTimeout(t.Context(), patience/2) // less than the drain
			defer cancel()
			require.NoError(t, producer.ProduceSync(ctx, kgo.StringRecord(fmt.Sprint(round))).FirstErr())
			for _, c := range consumers {
				fetches := c.PollFetches(ctx)
				require.NoError(t, fetches.Err())
				require.Equal(t, fmt.Sprint(round), string(fetches.Records()[0].Value))
				require.NoError(t, c.CommitUncommittedOffsets(ctx))
			}
		}
		require.Zero(t, lost.Load())
	})
}

package server_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// promptly bounds a command that meets one unresponsive broker, in simulated time.
const promptly = 7 * time.Second

// freezer is a client's network, on which one broker can freeze. The broker keeps its session, so it is never fenced.
type freezer struct {
	hostnet.Network
	bed    *testbed.Bed
	victim kafkaclient.UnresponsiveBroker

	isFrozen   atomic.Bool
	dropsDials bool          // the machine is unreachable
	freezesAt  kmsg.Key      // unless 0, the first such request to the victim freezes it
	delay      time.Duration // of the victim's responses to ListGroups
	dials      atomic.Int32
}

func (f *freezer) Dial(ctx context.Context, addr string) (net.Conn, error) {
	f.dials.Add(1)
	if addr != f.victim.Address {
		return f.bed.Dial(addr)
	}
	if f.dropsDials && f.isFrozen.Load() {
		<-ctx.Done()
		return nil, &net.OpError{Op: "dial", Err: ctx.Err()}
	}
	conn, err := f.bed.Dial(addr)
	return &freezingConn{Conn: conn, freezer: f}, err
}

type freezingConn struct {
	net.Conn
	freezer *freezer
}

// Write takes a whole request, whose API key follows its size.
func (c *freezingConn) Write(request []byte) (int, error) {
	f := c.freezer
	key := kmsg.Key(binary.BigEndian.Uint16(request[4:]))
	if f.freezesAt != 0 && key == f.freezesAt {
		f.isFrozen.Store(true)
	}
	switch {
	case f.isFrozen.Load():
	case key == kmsg.ListGroups && f.delay > 0:
		late := slices.Clone(request)
		time.AfterFunc(f.delay, func() { _, _ = c.Conn.Write(late) })
	default:
		return c.Conn.Write(request)
	}
	return len(request), nil
}

// frozenCluster has three brokers, and groups that are each two records behind.
type frozenCluster struct {
	*freezer
	brokers          []string // the victim is the first
	victims, healthy []string // groups, by their coordinator
}

func startFrozenCluster(t *testbed.Bed) *frozenCluster {
	config := t.NodeConfig()
	config.Objects = t.OpenDirectory(t.TempDir())
	peers := t.ThreePeers()
	var nodes []*server.Server
	c := &frozenCluster{freezer: &freezer{bed: t}}
	for i := range peers {
		nodes = append(nodes, t.StartNode(t.MemberConfig(config, peers, i)))
		c.brokers = append(c.brokers, nodes[i].Addresses().Kafka.Advertised)
	}
	t.AwaitReady(nodes...)
	sleep.For(t.Context(), time.Second) // all brokers learn of each other
	kafka := t.Kafka(c.brokers[1], kgo.DefaultProduceTopic("orders"))
	admin := kadm.NewClient(kafka)
	_, err := admin.CreateTopic(t.Context(), 9, 1, nil, "orders")
	require.NoError(t, err)
	require.NoError(t, kafka.ProduceSync(t.Context(), kgo.StringRecord("tea"), kgo.StringRecord("cake")).FirstErr())
	var start kadm.Offsets
	start.AddOffset("orders", 0, 0, -1)
	for i := 0; len(c.victims) == 0 || len(c.healthy) == 0; i++ {
		id := fmt.Sprintf("g%03d", i)
		require.NoError(t, admin.CommitAllOffsets(t.Context(), id, start))
		at := admin.FindGroupCoordinators(t.Context(), id)[id]
		if addr := net.JoinHostPort(at.Host, fmt.Sprint(at.Port)); addr == c.brokers[0] {
			c.victim = kafkaclient.UnresponsiveBroker{ID: at.NodeID, Address: addr}
			c.victims = append(c.victims, id)
		} else {
			c.healthy = append(c.healthy, id)
		}
	}
	return c
}

func (c *frozenCluster) connect() *kafkaclient.Client {
	client, err := kafkaclient.ConnectOver(c.bed.Context(), c.freezer, kafkaclient.Config{Brokers: c.brokers})
	require.NoError(c.bed, err)
	c.bed.Cleanup(client.Close)
	return client
}

func TestGroupListNamesAnUnresponsiveBroker(t *testing.T) {
	for name, freeze := range map[string]func(*freezer){
		"before connecting": func(f *freezer) { f.isFrozen.Store(true) },
		"unreachable machine": func(f *freezer) {
			f.dropsDials = true
			f.isFrozen.Store(true)
		},
		"during the listing": func(f *freezer) { f.freezesAt = kmsg.ListGroups },
		"after the listing":  func(f *freezer) { f.freezesAt = kmsg.DescribeGroups },
	} {
		t.Run(name, func(t *testing.T) {
			testbed.Run(t, func(t *testbed.Bed) {
				c := startFrozenCluster(t)
				freeze(c.freezer)
				began := time.Now()
				list, err := c.connect().ListGroups(t.Context())
				require.NoError(t, err)
				require.Less(t, time.Since(began), promptly)
				require.True(t, list.Incomplete)
				require.Equal(t, []kafkaclient.UnresponsiveBroker{c.victim}, list.Unresponsive)
				require.Len(t, list.Groups, len(c.healthy))
				for i, g := range list.Groups {
					require.Equal(t, c.healthy[i], g.ID)
					require.EqualValues(t, 2, g.LagRecords)
					require.Len(t, g.Partitions, 9, "the partitions of the unresponsive leader count too")
				}
			})
		})
	}
}

func TestRequestsFailAtAnUnresponsiveCoordinatorUntilItRecovers(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := startFrozenCluster(t)
		client := c.connect()
		c.isFrozen.Store(true)
		began := time.Now()
		_, err := client.Group(t.Context(), c.victims[0])
		require.EqualError(t, err, c.victim.Error())
		require.EqualError(t, client.DeleteGroup(t.Context(), c.victims[0]), c.victim.Error())
		require.NoError(t, client.DeleteGroup(t.Context(), c.healthy[0]))
		require.Less(t, time.Since(began), promptly)

		c.isFrozen.Store(false)
		t.Eventually("the broker is used again", func() bool {
			_, err := client.Group(t.Context(), c.victims[0])
			return err == nil
		})
	})
}

func TestSlowBrokerIsAwaitedAndIdleBrokersAreNotProbed(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := startFrozenCluster(t)
		c.delay = 8 * time.Second
		list, err := c.connect().ListGroups(t.Context())
		require.NoError(t, err)
		require.NoError(t, list.Err())
		require.Len(t, list.Groups, len(c.healthy)+len(c.victims))

		time.Sleep(2 * time.Second) // a probe may have begun at the instant of the response, and staggers its connections
		dials := c.dials.Load()
		t.Never("a probe", 5*time.Second, func() bool { return c.dials.Load() > dials })
	})
}

func TestConsumerWaitsForAnUnresponsiveBroker(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := startFrozenCluster(t)
		c.isFrozen.Store(true)
		time.AfterFunc(9*time.Second, func() { c.isFrozen.Store(false) })
		client := c.connect()
		var out strings.Builder
		require.NoError(t, client.Consume(t.Context(), &out, kafkaclient.ConsumeOptions{
			Topic: "orders", Group: c.victims[0], UntilEnd: true, Warn: func(string) {},
			Format: func(line []byte, r *kgo.Record, _ int) []byte { return append(append(line, r.Value...), ' ') },
		}))
		require.ElementsMatch(t, []string{"tea", "cake"}, strings.Fields(out.String()))
	})
}

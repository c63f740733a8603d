package brokertest_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/broker/brokertest"
)

// consumer is a member of a group that reads until the test ends.
type consumer struct {
	client   *kgo.Client
	values   chan string
	assigned atomic.Int32 // partitions
	moves    atomic.Int32 // times that partitions came or went
	gaveUp   atomic.Pointer[error]
}

// OnGroupManageError implements kgo.HookGroupManageError: the client has given its partitions up.
func (c *consumer) OnGroupManageError(err error) { c.gaveUp.Store(&err) }

// dialPatiently reports a refused connection as one that timed out, which the client tries again. After two
// refusals in a row it would give its partitions up, and it can ask a stopped broker for the coordinator
// twice: as one of its seeds, and as one that it was told of.
func dialPatiently(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if errors.Is(err, syscall.ECONNREFUSED) {
		err = &net.OpError{Op: "dial", Net: network, Err: os.ErrDeadlineExceeded}
	}
	return conn, err
}

func join(t *testing.T, bootstrap, topic string, options ...kgo.Opt) *consumer {
	c := &consumer{values: make(chan string, 1000)}
	change := func(sign int32) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(ctx context.Context, client *kgo.Client, partitions map[string][]int32) {
			_ = client.CommitUncommittedOffsets(ctx) // of partitions that were lost nobody takes them
			if n := int32(len(partitions[topic])); n > 0 {
				c.assigned.Add(sign * n)
				c.moves.Add(1)
			}
		}
	}
	c.client = client(t, bootstrap, append([]kgo.Opt{
		kgo.ConsumeTopics(topic), kgo.ConsumerGroup("readers"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.HeartbeatInterval(100 * time.Millisecond),
		kgo.AutoCommitInterval(100 * time.Millisecond), kgo.WithHooks(c), kgo.Dialer(dialPatiently),
		kgo.OnPartitionsAssigned(change(1)), kgo.OnPartitionsRevoked(change(-1)), kgo.OnPartitionsLost(change(-1)),
	}, options...)...)
	go func() {
		for t.Context().Err() == nil {
			c.client.PollFetches(t.Context()).EachRecord(func(r *kgo.Record) { c.values <- string(r.Value) })
		}
	}()
	return c
}

// read is the next so many values that members read, in order.
func read(t *testing.T, n int, members ...*consumer) (values []string) {
	t.Helper()
	all := make(chan string)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	for _, m := range members {
		go func() {
			for {
				select {
				case v := <-m.values:
					all <- v
				case <-ctx.Done():
					return
				}
			}
		}()
	}
	for over := time.After(time.Minute); len(values) < n; {
		select {
		case v := <-all:
			values = append(values, v)
		case <-over:
			t.Fatalf("%d of %d values after a minute", len(values), n)
		}
	}
	slices.Sort(values)
	return values
}

// write produces values named after what they are for, and returns them in order.
func write(t *testing.T, bootstrap, topic, what string, n int) (values []string) {
	t.Helper()
	c := client(t, bootstrap, kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	var records []*kgo.Record
	for i := range n {
		values = append(values, fmt.Sprintf("%s %03d", what, i))
		records = append(records, kgo.StringRecord(values[i]))
	}
	require.NoError(t, c.ProduceSync(within(t, time.Minute), records...).FirstErr())
	return values
}

func createTopic(t *testing.T, bootstrap, topic string, partitions int32) *kadm.Client {
	t.Helper()
	admin := kadm.NewClient(client(t, bootstrap))
	_, err := admin.CreateTopic(within(t, time.Minute), partitions, -1, nil, topic)
	require.NoError(t, err)
	return admin
}

func shares(n int32, members ...*consumer) func() bool {
	return func() bool {
		return !slices.ContainsFunc(members, func(m *consumer) bool { return m.assigned.Load() != n })
	}
}

// Two members share a topic, one leaves, and a later one goes on where they stopped.
func TestGroupGoesOnWhereItStopped(t *testing.T) {
	bootstrap := brokertest.Start(t)
	admin := createTopic(t, bootstrap, "orders", 4)
	first, second := join(t, bootstrap, "orders"), join(t, bootstrap, "orders")
	require.Eventually(t, shares(2, first, second), time.Minute, 10*time.Millisecond, "both have their half")
	require.Equal(t, write(t, bootstrap, "orders", "a", 100), read(t, 100, first, second))
	second.client.Close()
	require.Eventually(t, shares(4, first), time.Minute, 10*time.Millisecond, "the one that is left has all")
	require.Equal(t, write(t, bootstrap, "orders", "b", 50), read(t, 50, first))

	ctx := within(t, time.Minute)
	described, err := admin.DescribeGroups(ctx, "readers")
	require.NoError(t, err)
	require.Equal(t, "Stable", described["readers"].State)
	require.Len(t, described["readers"].Members, 1)
	require.Eventually(t, func() bool {
		lag, err := admin.Lag(ctx, "readers")
		return err == nil && lag["readers"].Lag.Total() == 0
	}, time.Minute, 10*time.Millisecond, "all is committed")
	refused, err := admin.DeleteGroups(ctx, "readers")
	require.NoError(t, err)
	require.ErrorIs(t, refused["readers"].Err, kerr.NonEmptyGroup)

	first.client.Close()
	want := write(t, bootstrap, "orders", "c", 20)
	require.Equal(t, want, read(t, 20, join(t, bootstrap, "orders")))
}

// Another coordinator goes on without a rebalance: members keep what they have.
func TestStoppedCoordinatorCausesNoRebalance(t *testing.T) {
	c := brokertest.StartCluster(t, 3)
	admin := createTopic(t, c.Bootstrap(), "orders", 4)
	first, second := join(t, c.Bootstrap(), "orders"), join(t, c.Bootstrap(), "orders")
	require.Eventually(t, shares(2, first, second), time.Minute, 10*time.Millisecond, "both have their half")
	require.Equal(t, write(t, c.Bootstrap(), "orders", "a", 100), read(t, 100, first, second))

	coordinator := func() string {
		found, err := admin.DescribeGroups(within(t, time.Minute), "readers")
		require.NoError(t, err)
		return fmt.Sprintf("%s:%d", found["readers"].Coordinator.Host, found["readers"].Coordinator.Port)
	}
	before, moves := coordinator(), first.moves.Load()+second.moves.Load()
	c.Stop(slices.Index(strings.Split(c.Bootstrap(), ","), before))
	admin = kadm.NewClient(client(t, c.Bootstrap())) // the old one still looks for the old coordinator
	want := write(t, c.Bootstrap(), "orders", "b", 100)
	require.Equal(t, want, read(t, 100, first, second))
	require.Eventually(t, func() bool {
		lag, err := admin.Lag(within(t, time.Minute), "readers")
		return err == nil && lag["readers"].Lag.Total() == 0
	}, time.Minute, 10*time.Millisecond, "the next coordinator takes commits")
	require.NotEqual(t, before, coordinator())
	for _, m := range []*consumer{first, second} {
		if err := m.gaveUp.Load(); err != nil {
			require.NoError(t, *err, "a member gave its partitions up")
		}
	}
	require.Equal(t, moves, first.moves.Load()+second.moves.Load())
}

package brokertest_test

import (
	"context"
	"errors"
	"iter"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// behind is a control plane whose changes of topics are heard of late, and that may not know topics for now,
// or name objects that are gone as long as it is not asked for more than this node's state.
type behind struct {
	*api.Embedded
	by             *atomic.Int64 // ms
	silent, merged *atomic.Bool
	listed         *atomic.Int64 // counts the topics that ListTopics has returned
}

func (p behind) FindBatches(ctx context.Context, r *ops.FindBatchesRequest, options ...api.Option) (*ops.FindBatchesResponse, error) {
	answer, err := p.Embedded.FindBatches(ctx, r, options...)
	if err == nil && len(options) > 0 && p.merged.Load() {
		for _, found := range answer.Responses {
			for i := range found.Batches {
				found.Batches[i].ObjectKey = "gone"
			}
		}
	}
	return answer, err
}

func (p behind) DescribeTopic(ctx context.Context, r *ops.DescribeTopicRequest, options ...api.Option) (*ops.DescribeTopicResponse, error) {
	if p.silent.Load() {
		return nil, ops.Errorf(ops.NoLeader, "silent")
	}
	return p.Embedded.DescribeTopic(ctx, r, options...)
}

func (p behind) ListTopics(ctx context.Context, r *ops.ListTopicsRequest, options ...api.Option) (*ops.ListTopicsResponse, error) {
	if p.silent.Load() && len(options) == 0 {
		return nil, ops.Errorf(ops.NoLeader, "silent")
	}
	page, err := p.Embedded.ListTopics(ctx, r, options...)
	if err == nil {
		p.listed.Add(int64(len(page.Topics)))
	}
	return page, err
}

func (p behind) Watch(ctx context.Context, from uint64) iter.Seq2[ops.WatchEvent, error] {
	return func(yield func(ops.WatchEvent, error) bool) {
		for e, err := range p.Embedded.Watch(ctx, from) {
			if len(e.Topics)+len(e.DeletedTopics) > 0 {
				select {
				case <-time.After(time.Duration(p.by.Load()) * time.Millisecond):
				case <-ctx.Done():
				}
			}
			if !yield(e, err) {
				return
			}
		}
	}
}

// startBehind runs a broker that hears of changes late, and returns its address and its plane.
func startBehind(t *testing.T, by time.Duration) (bootstrap string, plane behind) {
	c := raftnode.DefaultConfig()
	c.NodeID, c.RaftAddr, c.DataDir = "late", "127.0.0.1:0", t.TempDir()
	node, err := raftnode.Open(c)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, node.Close()) })
	require.Eventually(t, func() bool { return node.Ready() == nil }, time.Minute, time.Millisecond)
	plane = behind{api.NewEmbedded(node, api.EmbeddedConfig{}), &atomic.Int64{}, &atomic.Bool{}, &atomic.Bool{}, &atomic.Int64{}}
	plane.by.Store(by.Milliseconds())
	config := broker.DefaultConfig()
	config.NodeID, config.CommitInterval = c.NodeID, time.Millisecond
	b, err := broker.New(plane, objectstore.NewMemory(nil), config)
	require.NoError(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	served := make(chan error, 1)
	go func() { served <- b.Serve(listener) }()
	t.Cleanup(func() {
		require.NoError(t, b.Close())
		require.True(t, errors.Is(<-served, broker.ErrClosed))
	})
	return listener.Addr().String(), plane
}

// again is what another broker does: a topic is deleted, and made again.
func (p behind) again(t *testing.T, old, id store.TopicID) {
	_, err := p.DeleteTopics(t.Context(), &ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{old}})
	require.NoError(t, err)
	_, err = p.CreateTopics(t.Context(),
		&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: id, TopicName: "orders", NumPartitions: 1}}})
	require.NoError(t, err)
}

// A producer writes to the topic that has the name now, though its broker never hears of it: the old one
// was refused.
func TestProducerFindsTheTopicThatWasMadeAgain(t *testing.T) {
	bootstrap, plane := startBehind(t, 0)
	c, ctx := client(t, bootstrap, kgo.DefaultProduceTopic("orders")), within(t, 30*time.Second)
	made, err := kadm.NewClient(c).CreateTopic(ctx, 1, -1, nil, "orders")
	require.NoError(t, err)
	require.NoError(t, c.ProduceSync(ctx, kgo.StringRecord("old")).FirstErr())
	plane.by.Store(time.Hour.Milliseconds())
	plane.again(t, store.TopicID(made.ID), store.TopicID{2, 6: 0x40, 8: 0x80})
	require.Eventually(t, func() bool { // this library keeps the first id that it was told
		return client(t, bootstrap, kgo.DefaultProduceTopic("orders")).ProduceSync(ctx, kgo.StringRecord("new")).FirstErr() == nil
	}, 30*time.Second, time.Millisecond)
	require.Equal(t, []string{"0 new"}, consume(t, bootstrap, "orders", 1))
}

// Records are found in the object that they were merged into, though this node's state names another one,
// which is gone.
func TestRecordsAreReadWhereTheyWereMerged(t *testing.T) {
	bootstrap, plane := startBehind(t, 0)
	c := client(t, bootstrap, kgo.DefaultProduceTopic("orders"))
	_, err := kadm.NewClient(c).CreateTopic(t.Context(), 1, -1, nil, "orders")
	require.NoError(t, err)
	require.NoError(t, c.ProduceSync(within(t, 30*time.Second), kgo.StringRecord("v")).FirstErr())
	plane.merged.Store(true)
	require.Equal(t, []string{"0 v"}, consume(t, bootstrap, "orders", 1))
}

// A broker that has not heard yet that a topic was made again under its name deletes the new one, and
// makes another after it.
func TestTopicThatWasMadeAgainIsNotTheOldOne(t *testing.T) {
	const late = 700 * time.Millisecond
	bootstrap, plane := startBehind(t, late)
	admin, ctx := kadm.NewClient(client(t, bootstrap)), within(t, time.Minute)
	made, err := admin.CreateTopic(ctx, 1, -1, nil, "orders")
	require.NoError(t, err)

	second := store.TopicID{2, 6: 0x40, 8: 0x80}
	plane.again(t, store.TopicID(made.ID), second)
	_, err = admin.DeleteTopic(ctx, "orders")
	require.NoError(t, err)
	found, err := plane.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicName: "orders"})
	require.NoError(t, err)
	require.Equal(t, ops.UnknownTopicOrPartition, found.Error, "the second one is deleted")

	third := store.TopicID{3, 6: 0x40, 8: 0x80}
	plane.again(t, second, third)
	_, err = admin.CreateTopic(ctx, 1, -1, nil, "orders")
	require.ErrorIs(t, err, kerr.TopicAlreadyExists)
	require.Eventually(t, func() bool {
		m, err := admin.Metadata(ctx, "orders")
		return err == nil && m.Topics["orders"].ID == kadm.TopicID(third)
	}, time.Minute, 10*time.Millisecond, "it hears of the third")
	_, err = plane.DeleteTopics(ctx, &ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{third}})
	require.NoError(t, err)
	_, err = admin.CreateTopic(ctx, 1, -1, nil, "orders")
	require.NoError(t, err)
}

// A group whose topic cannot be looked up is not told that it has no offset: its members would begin
// anew.
func TestOffsetsAreNotForgottenWithTheirTopic(t *testing.T) {
	bootstrap, plane := startBehind(t, time.Hour)
	c, ctx := client(t, bootstrap), within(t, time.Minute)
	_, err := plane.CreateTopics(ctx, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{
		TopicID: store.TopicID{1, 6: 0x40, 8: 0x80}, TopicName: "orders", NumPartitions: 1,
	}}})
	require.NoError(t, err)
	offsets := kadm.Offsets{}
	offsets.AddOffset("orders", 0, 7, -1)
	require.NoError(t, kadm.NewClient(c).CommitAllOffsets(ctx, "readers", offsets))

	request := kmsg.NewPtrOffsetFetchRequest()
	group, topic := kmsg.NewOffsetFetchRequestGroup(), kmsg.NewOffsetFetchRequestGroupTopic()
	topic.Topic, topic.Partitions = "orders", []int32{0}
	group.Group, group.Topics = "readers", []kmsg.OffsetFetchRequestGroupTopic{topic}
	request.Groups = []kmsg.OffsetFetchRequestGroup{group}
	fetched := func() kmsg.OffsetFetchResponseGroup {
		answer, err := request.RequestWith(ctx, c.SeedBrokers()[0])
		require.NoError(t, err)
		return answer.Groups[0]
	}
	require.EqualValues(t, 7, fetched().Topics[0].Partitions[0].Offset)
	plane.silent.Store(true)
	require.Equal(t, kerr.CoordinatorLoadInProgress.Code, fetched().ErrorCode)
	request.Groups[0].Topics = nil
	require.Equal(t, kerr.CoordinatorLoadInProgress.Code, fetched().ErrorCode, "of all topics")

	commit, err := (&kmsg.OffsetCommitRequest{Group: "readers", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "orders", TopicID: store.TopicID{1, 6: 0x40, 8: 0x80}, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{}}},
	}}).RequestWith(ctx, c.SeedBrokers()[0])
	require.NoError(t, err)
	require.Equal(t, kerr.CoordinatorLoadInProgress.Code, commit.Topics[0].Partitions[0].ErrorCode)
	deleted, err := (&kmsg.OffsetDeleteRequest{Group: "readers", Topics: []kmsg.OffsetDeleteRequestTopic{
		{Topic: "orders", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}},
	}}).RequestWith(ctx, c.SeedBrokers()[0])
	require.NoError(t, err)
	require.Equal(t, kerr.CoordinatorLoadInProgress.Code, deleted.ErrorCode)
}

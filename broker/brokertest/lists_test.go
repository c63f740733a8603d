package brokertest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// The control plane lists topics by id, Kafka's cursor goes by name.
func TestPagesOfAllTopicsHoldEachPartitionOnce(t *testing.T) {
	bootstrap, plane := startBehind(t, 0)
	c, ctx := client(t, bootstrap), within(t, time.Minute)
	for i, name := range []string{"b", "c", "a"} {
		_, err := plane.CreateTopics(ctx,
			&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: store.TopicID{byte(i + 1)}, TopicName: name, NumPartitions: 2}}})
		require.NoError(t, err)
	}
	var listed []string
	for request := (kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 3}); ; {
		page, err := request.RequestWith(ctx, c.SeedBrokers()[0])
		require.NoError(t, err)
		for _, topic := range page.Topics {
			for _, p := range topic.Partitions {
				listed = append(listed, fmt.Sprint(*topic.Topic, p.Partition))
			}
		}
		if request.Cursor = (*kmsg.DescribeTopicPartitionsRequestCursor)(page.NextCursor); request.Cursor == nil {
			break
		}
	}
	require.Equal(t, []string{"a0", "a1", "b0", "b1", "c0", "c1"}, listed)
}

func TestTopicsAreListedWithoutALeader(t *testing.T) {
	bootstrap, plane := startBehind(t, 0)
	createTopic(t, bootstrap, "orders", 1)
	plane.silent.Store(true)
	topics, err := kadm.NewClient(client(t, bootstrap)).ListTopics(within(t, time.Minute))
	require.NoError(t, err)
	require.Equal(t, []string{"orders"}, topics.Names())
}

func TestSeveralWordsAreAppendedToAConfig(t *testing.T) {
	bootstrap, plane := startBehind(t, 0)
	admin, ctx := createTopic(t, bootstrap, "orders", 1), within(t, time.Minute)
	changed, err := admin.AlterTopicConfigs(ctx,
		[]kadm.AlterConfig{{Op: kadm.AppendConfig, Name: "cleanup.policy", Value: new("compact, delete")}}, "orders")
	require.NoError(t, err)
	require.NoError(t, changed[0].Err)
	topic, err := plane.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicName: "orders"})
	require.NoError(t, err)
	require.Equal(t, "delete,compact", topic.Config["cleanup.policy"])
}

package server_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/survey"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func TestAGroupShowsItsOffsetsInTrashedTopicsThatTheUserMaySee(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		node := t.StartReadyNode(t.NodeConfig())
		var offsets kadm.Offsets
		for i, name := range []string{"own", "secret"} {
			_, err := node.Plane().CreateTopics(t.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{
				{TopicID: store.TopicID{byte(i + 1)}, TopicName: name, NumPartitions: 3},
			}})
			require.NoError(t, err)
			offsets.AddOffset(name, 0, 5, -1)
			offsets.AddOffset(name, 2, 7, -1)
		}
		admin := kadm.NewClient(t.Kafka(node.Addresses().Kafka.Listen))
		t.Eventually("the offsets are committed", func() bool { return admin.CommitAllOffsets(t.Context(), "g", offsets) == nil })
		_, err := admin.DeleteTopics(t.Context(), "own", "secret")
		require.NoError(t, err)
		allow(t, node, "team", access.Describe.Topic("own"), access.Describe.Group("g"))
		pageOf := func(request fields) api.GetGroupLagResponse {
			request["group_id"] = "g"
			request["limit"] = 1
			return readAs[api.GetGroupLagResponse](page{t, node, "team"}, "get-group-lag", request)
		}
		t.Eventually("a scan has covered the group", func() bool { return len(pageOf(fields{}).Summary) == 1 })

		first := pageOf(fields{})
		require.Equal(t, []string{"own"}, first.Summary[0].TrashedTopics)
		require.Zero(t, first.Summary[0].LagRecords)
		require.Empty(t, first.Partitions)
		second := pageOf(fields{"from_topic_id": first.Next[0].TopicID.String(), "from_partition": first.Next[0].Partition})
		require.Empty(t, second.Next)
		var rows []string
		for _, p := range append(first.Trashed, second.Trashed...) {
			rows = append(rows, fmt.Sprintf("%s-%d at %d", p.TopicName, p.Partition, p.Offset))
		}
		require.Equal(t, []string{"own-0 at 5", "own-2 at 7"}, rows)
	})
}

func TestTheBillOfATeamCoversAllItsTopics(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		node := t.StartReadyNode(t.NodeConfig())
		const topics = survey.MaxRows + 1
		for i := range topics {
			_, err := node.Plane().CreateTopics(t.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{
				{TopicID: store.TopicID{1, byte(i >> 8), byte(i)}, TopicName: fmt.Sprintf("t-%04d", i), NumPartitions: 1},
			}})
			require.NoError(t, err)
		}
		allow(t, node, "team", access.Describe.Topic("*"))
		var last api.GetCostResponse
		t.Eventually("the bill has all topics", func() bool {
			last = readAs[api.GetCostResponse](page{t, node, "team"}, "get-cost", fields{"offset": topics - 1})
			return last.MatchingTopics == topics
		})
		require.Len(t, last.Topics, 1)
		require.Equal(t, "t-1000", last.Topics[0].TopicName)
	})
}

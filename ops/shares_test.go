package ops_test

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// The rules of single rows are checked against the model. These tests are about sizes, levels and lifetimes.

var sharedTopic = store.TopicID{15: 7}

func ask[A any](n *node, r ops.Request) *A {
	n.t.Helper()
	answer, err := n.run(r, startMs)
	require.NoError(n.t, err)
	return answer.(*A)
}

func sharers(sequence, members int) *ops.PutGroupRequest {
	return &ops.PutGroupRequest{GroupID: "g", GroupEpoch: 3, ProtocolType: "share", Type: ops.ShareGroupType, Members: int32(members),
		Sequence: int64(sequence), Follows: int64(sequence - 1)}
}

// shareGroup has the empty share group "g", whose rows of so many partitions are claimed. It returns their next writes.
func shareGroup(t *testing.T, partitions int32) (n *node, puts []ops.PutSharePartition) {
	n = claimedGroup(t)
	n.level(ops.ShareGroupsLevel)
	topic := ops.CreateTopic{TopicID: sharedTopic, TopicName: "jobs", NumPartitions: partitions}
	ask[ops.CreateTopicsResponse](n, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}})
	require.Equal(t, ops.None, ask[ops.PutGroupResponse](n, sharers(1, 0)).Error)
	create := &ops.AlterSharePartitionsRequest{GroupID: "g", GroupEpoch: 3, Action: ops.ShareCreate}
	claim := &ops.ClaimSharePartitionsRequest{BrokerID: 1_000_001, BrokerEpoch: 1}
	for p := range partitions {
		row := ops.SharePartition{GroupID: "g", TopicID: sharedTopic, Partition: p}
		create.Partitions = append(create.Partitions, ops.AlterSharePartition{TopicID: sharedTopic, Partition: p, StartOffset: -1})
		claim.Partitions = append(claim.Partitions, ops.ClaimSharePartition{SharePartition: row})
	}
	ask[ops.AlterSharePartitionsResponse](n, create)
	for i, c := range ask[ops.ClaimSharePartitionsResponse](n, claim).Partitions {
		require.Equal(t, ops.None, c.Error)
		row := claim.Partitions[i].SharePartition
		puts = append(puts, ops.PutSharePartition{SharePartition: row, HolderEpoch: c.HolderEpoch, Sequence: 1})
	}
	return n, puts
}

func (n *node) shareRows() (rows int) {
	for r := (&ops.ListSharePartitionsRequest{GroupID: "g", Limit: 100}); ; {
		page := ask[ops.ListSharePartitionsResponse](n, r)
		rows, r.After = rows+len(page.Partitions), page.Next
		if page.Next == "" {
			return rows
		}
	}
}

func TestLargestShareRowsFitBoundedEntries(t *testing.T) {
	n, puts := shareGroup(t, 6)
	var runs []ops.ShareRun
	for i := range int64(ops.MaxShareRuns) {
		runs = append(runs, ops.ShareRun{FirstOffset: i << 20, LastOffset: i<<20 + i%2*(1<<20-1), DeliveryCount: 25, Finished: i%2 == 1})
	}
	for i := range puts {
		puts[i].Runs = runs
	}
	puts[1].Runs = append(runs[:len(runs):len(runs)], ops.ShareRun{FirstOffset: 1 << 50, LastOffset: 1 << 50})
	puts[2].Runs = []ops.ShareRun{{LastOffset: math.MaxInt64}}
	logged := len(n.log)
	results := ask[ops.PutSharePartitionsResponse](n, &ops.PutSharePartitionsRequest{Partitions: puts}).Partitions
	require.Equal(t, "[{NONE} {INVALID_REQUEST} {INVALID_REQUEST} {NONE} {NONE} {NONE}]", fmt.Sprint(results))
	require.Len(t, n.log[logged:], 2)
	for _, entry := range n.log[logged:] {
		require.Less(t, len(entry), 256<<10)
	}
	get := &ops.GetSharePartitionsRequest{Partitions: []ops.SharePartition{puts[5].SharePartition}, WithRuns: true}
	require.Equal(t, runs, ask[ops.GetSharePartitionsResponse](n, get).Partitions[0].Runs)
}

func TestShareRowsGoOnlyWithTheirTopicOrGroup(t *testing.T) {
	expire := &ops.ExpireOffsetsRequest{EmptyBefore: math.MaxInt64}
	n, _ := shareGroup(t, 300)
	ask[ops.TrashTopicsResponse](n, &ops.TrashTopicsRequest{TopicIDs: []store.TopicID{sharedTopic}})
	require.Zero(t, n.shareRows())
	require.Equal(t, &ops.ExpireOffsetsResponse{}, ask[ops.ExpireOffsetsResponse](n, expire))
	ask[ops.UndeleteTopicResponse](n, &ops.UndeleteTopicRequest{TopicID: sharedTopic})
	require.Equal(t, 300, n.shareRows())

	ask[ops.DeleteTopicsResponse](n, &ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{sharedTopic}})
	ask[ops.PurgeDeletedLogsResponse](n, &ops.PurgeDeletedLogsRequest{})
	require.Equal(t, &ops.ExpireOffsetsResponse{Offsets: 300, Groups: 1}, ask[ops.ExpireOffsetsResponse](n, expire))

	n, _ = shareGroup(t, 300)
	n.play(startMs, step{"delete-groups", `{"groups": [{"group_id": "g", "group_epoch": 3}]}`, `{"errors": ["NONE"]}`, 2})
}

func TestShareClientIDsAreBounded(t *testing.T) {
	require.Equal(t, "a\uFFFD", ops.ShareClientID("a\xff"))
	require.Equal(t, "a"+strings.Repeat("é", 127), ops.ShareClientID("a"+strings.Repeat("é", 200)))
}

func TestPinKeepsOtherBrokersOutWhileItsHolderIsInService(t *testing.T) {
	n, puts := shareGroup(t, 1)
	row, first := puts[0].SharePartition, ops.SharePin{BrokerID: 1_000_001, BrokerEpoch: 1}
	request := func(by ops.SharePin, pin bool) *ops.ClaimSharePartitionsRequest {
		partitions := []ops.ClaimSharePartition{{SharePartition: row}}
		return &ops.ClaimSharePartitionsRequest{BrokerID: by.BrokerID, BrokerEpoch: by.BrokerEpoch, Partitions: partitions, Pin: pin}
	}
	claim := func(by ops.SharePin, pin bool) ops.Code {
		return ask[ops.ClaimSharePartitionsResponse](n, request(by, pin)).Partitions[0].Error
	}
	stored := func() ops.SharePartitionState {
		return ask[ops.GetSharePartitionsResponse](n, &ops.GetSharePartitionsRequest{Partitions: []ops.SharePartition{row}}).Partitions[0]
	}

	n.level(ops.SharePinLevel)
	registered := ask[ops.RegisterNodeBrokerResponse](n,
		&ops.RegisterNodeBrokerRequest{NodeID: "other", IncarnationID: "other", Endpoints: []string{"other:9092"}})
	second := ops.SharePin{BrokerID: registered.BrokerID, BrokerEpoch: registered.BrokerEpoch}
	ask[ops.BrokerHeartbeatResponse](n, &ops.BrokerHeartbeatRequest{BrokerID: second.BrokerID, BrokerEpoch: second.BrokerEpoch})
	require.Equal(t, ops.None, claim(first, true))
	puts[0].HolderEpoch = stored().HolderEpoch
	require.Equal(t, ops.None, ask[ops.PutSharePartitionsResponse](n, &ops.PutSharePartitionsRequest{Partitions: puts}).Partitions[0].Error)
	require.Equal(t, first, stored().Pin, "a write keeps it")
	require.Equal(t, ops.FencedStateEpoch, claim(second, true))
	require.Equal(t, ops.FencedStateEpoch, claim(second, false), "a late removal of an earlier pin")

	require.Equal(t, ops.None, claim(first, false))
	require.Zero(t, stored().Pin)
	require.Equal(t, ops.None, claim(second, true))
	ask[ops.FenceBrokerResponse](n, &ops.FenceBrokerRequest{BrokerID: second.BrokerID})
	require.Zero(t, stored().Pin)
	require.Equal(t, ops.None, claim(first, true))
}

func TestGroupsAreListedByType(t *testing.T) {
	n, _ := shareGroup(t, 1)
	n.level(ops.SharePinLevel)
	for kind, want := range map[string]int{ops.ShareGroupType: 1, ops.ConsumerGroupType: 0} {
		require.Len(t, ask[ops.ListGroupsResponse](n, &ops.ListGroupsRequest{BrokerID: -1, Limit: 10, Type: kind}).Groups, want, kind)
	}
}

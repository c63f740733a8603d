package ops_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func claimedGroup(t *testing.T) *node {
	n := play(t, ops.DefaultSettings(), append(nodeBrokers(), claims("g", 1, 1).claimed(1, 1, 3))...)
	n.level(ops.ConsumerGroupsLevel)
	return n
}

// writesMember stores one member of group "g", whose epoch is 3.
func writesMember(sequence, follows int, id, state string) step {
	return step{"put-group", fmt.Sprintf(`{"group_id": "g", "group_epoch": 3, "generation": 2, "protocol_type": "consumer", "members": 1, "state": "",
		"type": "consumer", "sequence": %d, "follows": %d, "member_states": [{"member_id": %q, "state": %q}]}`, sequence, follows, id, state), `{"error": "NONE"}`, 1}
}

func TestWritesOfMembersAreCarriedOutOnceAndInOrder(t *testing.T) {
	const late = `{"error": "INVALID_REQUEST"}`
	claimedGroup(t).play(startMs,
		writesMember(5, 0, "a", "AA=="),
		writesMember(5, 0, "a", "AA==").logs(0),
		writesMember(7, 5, "b", "AQ=="),
		writesMember(6, 5, "c", "AA==").wants(late).logs(0),
		writesMember(5, 0, "a", "Ag==").wants(late).logs(0),
		puts("g", 3, 9, 1, "AA==").wants(late).logs(0),
		writesMember(8, 7, "a", ""),
		step{"list-group-members", `{"group_id": "g"}`, `{"error": "NONE", "members": [{"member_id": "b", "state": "AQ=="}], "more": false}`, 0},
	)
}

func TestDeletingAGroupRemovesItsMembersInBoundedEntries(t *testing.T) {
	n := claimedGroup(t)
	for sequence := range int64(3) {
		r := &ops.PutGroupRequest{GroupID: "g", GroupEpoch: 3, Sequence: sequence + 1, Follows: sequence, MembersOnly: true}
		for i := range ops.MaxMemberStates - 1 {
			r.MemberStates = append(r.MemberStates, ops.GroupMember{MemberID: fmt.Sprint(sequence, "-", i), State: ops.Bytes{1}})
		}
		_, err := n.run(r, startMs)
		require.NoError(t, err)
	}
	page, err := n.run(&ops.ListGroupMembersRequest{GroupID: "g", After: "1"}, startMs)
	require.NoError(t, err)
	require.True(t, page.(*ops.ListGroupMembersResponse).More)
	n.play(startMs, step{"delete-groups", `{"groups": [{"group_id": "g", "group_epoch": 3}]}`, `{"errors": ["NONE"]}`, 3})
	require.NoError(t, n.view(func(tx *store.ReadTx) error {
		return tx.GroupMembers(3, "", func(id string, _ []byte) bool { t.Errorf("member %s is left", id); return false })
	}))
}

func TestAStreamsGroupKeepsItsStateUntilAWriteHasAnother(t *testing.T) {
	n := claimedGroup(t)
	put := func(sequence int64, kind, state string) error {
		_, err := n.run(&ops.PutGroupRequest{
			GroupID: "g", GroupEpoch: 3, Sequence: sequence, Follows: sequence - 1, Type: kind, State: ops.Bytes(state),
		}, startMs)
		return err
	}
	stored := func() []string {
		described, err := n.run(&ops.DescribeGroupsRequest{GroupIDs: []string{"g"}}, startMs)
		require.NoError(t, err)
		g := described.(*ops.DescribeGroupsResponse).Groups[0]
		return []string{g.Type, string(g.State)}
	}
	n.level(ops.StreamsGroupsLevel)
	require.NoError(t, put(1, ops.StreamsGroupType, "topology"))
	require.NoError(t, put(2, ops.StreamsGroupType, ""))
	require.Equal(t, []string{"streams", "topology"}, stored())
	require.NoError(t, put(3, "", ""))
	require.Equal(t, []string{"", ""}, stored())
}

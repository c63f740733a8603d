package ops_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

// The steps of groups. Brokers a and b of nodes have the ids 1000001 and 1000002 and, as their
// epochs, 1 and 2; groups count on from there.

func nodeBrokers() []step {
	return []step{registersNode("a", "x", 1_000_001, 1), registersNode("b", "x", 1_000_002, 2), heartbeats(1_000_001, 1), heartbeats(1_000_002, 2)}
}

// claims has node broker n (1 or 2), under an epoch, ask for a group.
func claims(group string, n, epoch int) step {
	return step{"claim-groups", fmt.Sprintf(`{"groups": [{"group_id": %q, "broker_id": %d, "broker_epoch": %d}]}`, group, 1_000_000+n, epoch), "", 1}
}

// claimed wants a coordinator and the epoch of the group.
func (s step) claimed(n, epoch, groupEpoch int) step {
	group, _, _ := strings.Cut(strings.SplitN(s.request, `"group_id": "`, 2)[1], `"`)
	s.want = fmt.Sprintf(`{"groups": [{"group_id": %q, "error": "NONE", "broker_id": %d, "broker_epoch": %d, "group_epoch": %d}]}`, group, 1_000_000+n, epoch, groupEpoch)
	return s
}

func puts(group string, epoch, generation, members int, state string) step {
	return step{"put-group", fmt.Sprintf(`{"group_id": %q, "group_epoch": %d, "generation": %d, "protocol_type": "consumer", "members": %d, "state": %q}`,
		group, epoch, generation, members, state), `{"error": "NONE"}`, 1}
}

// offsets is a commit of one offset in partitions of topic @a from 0 on.
func offsets(group string, epoch, sequence int, values ...int) step {
	var list []string
	for p, v := range values {
		list = append(list, fmt.Sprintf(`{"topic_id": "@a", "partition": %d, "offset": %d}`, p, v))
	}
	none := strings.TrimSuffix(strings.Repeat(`"NONE", `, len(values)), ", ")
	return step{"commit-offsets", fmt.Sprintf(`{"commits": [{"group_id": %q, "group_epoch": %d, "sequence": %d, "offsets": [%s]}]}`, group, epoch, sequence, strings.Join(list, ", ")),
		fmt.Sprintf(`{"commits": [{"group_id": %q, "error": "NONE", "errors": [%s]}]}`, group, none), 1}
}

// overtaken wants a commit to be refused, as one of an old coordinator.
func (s step) overtaken(group string) step {
	return s.wants(fmt.Sprintf(`{"commits": [{"group_id": %q, "error": "NOT_COORDINATOR", "errors": []}]}`, group)).logs(0)
}

// committed is the offsets that a group has in topic @a, by partition.
func (n *node) committed(group string) map[int32]int64 {
	n.t.Helper()
	answer, err := n.run(&ops.GetOffsetsRequest{Groups: []ops.GroupPartitions{{GroupID: group}}}, startMs)
	require.NoError(n.t, err)
	found := map[int32]int64{}
	for _, o := range answer.(*ops.GetOffsetsResponse).Groups[0].Offsets {
		found[o.Partition] = o.Offset
	}
	return found
}

// A live coordinator keeps its group whoever asks, and asking costs no entry. One that is
// fenced or has begun anew loses it, and the epoch rises, also over a deletion.
func TestClaimGroups(t *testing.T) {
	nobody := func(code ops.Code) string {
		return fmt.Sprintf(`{"groups": [{"group_id": "g", "error": %q, "broker_id": -1, "broker_epoch": -1, "group_epoch": -1}]}`, code)
	}
	play(t, ops.DefaultSettings(), append(nodeBrokers(),
		claims("g", 1, 0).wants(nobody(ops.StaleBrokerEpoch)).logs(0),
		claims("g", 1, -1).wants(nobody(ops.StaleBrokerEpoch)).logs(0),
		claims("g", 3, 1).wants(nobody(ops.BrokerIDNotRegistered)).logs(0),
		claims("g", 1, 1).claimed(1, 1, 3),
		claims("g", 2, 2).claimed(1, 1, 3).logs(0),
		fences(1_000_001),
		claims("g", 1, 1).wants(nobody(ops.BrokerNotAvailable)).logs(0),
		claims("g", 2, 2).claimed(2, 2, 4),
		heartbeats(1_000_001, 1),
		claims("g", 1, 1).claimed(2, 2, 4).logs(0),
		fences(1_000_002), registersNode("b", "y", 1_000_002, 5), heartbeats(1_000_002, 5),
		claims("g", 2, 5).claimed(2, 5, 6),
		step{"delete-groups", `{"groups": [{"group_id": "g", "group_epoch": 6}]}`, `{"errors": ["NONE"]}`, 1},
		claims("g", 2, 5).claimed(2, 5, 7),
		claims("", 1, 1).claimed(1, 1, 8),
	)...)
}

func TestClaimReplacesOneEpoch(t *testing.T) {
	replacing := func(epoch string, s step) step {
		s.request = strings.Replace(s.request, "}", `, "replaces": `+epoch+`}`, 1)
		return s
	}
	n := newNode(t, ops.DefaultSettings())
	n.level(ops.GroupHandoverLevel)
	n.play(startMs, append(nodeBrokers(),
		claims("g", 1, 1).claimed(1, 1, 3),
		replacing("2", claims("g", 2, 2)).claimed(1, 1, 3).logs(0),
		replacing("3", claims("g", 2, 2)).claimed(2, 2, 4),
		replacing("3", claims("g", 1, 1)).claimed(2, 2, 4).logs(0),
		replacing("4", claims("g", 2, 2)).claimed(2, 2, 5),
		fences(1_000_001),
		replacing("5", claims("g", 1, 1)).logs(0).
			wants(`{"groups": [{"group_id": "g", "error": "BROKER_NOT_AVAILABLE", "broker_id": -1, "broker_epoch": -1, "group_epoch": -1}]}`),
		claims("g", 2, 2).claimed(2, 2, 5).logs(0),
	)...)
}

func TestClaimOnlyIfTheGroupExists(t *testing.T) {
	ifExists := func(s step) step {
		s.request = strings.Replace(s.request, "}", `, "if_exists": true}`, 1)
		return s
	}
	n := newNode(t, ops.DefaultSettings())
	n.level(ops.GroupLifetimeLevel)
	n.play(startMs, append(nodeBrokers(),
		ifExists(claims("g", 1, 1)).logs(0).
			wants(`{"groups": [{"group_id": "g", "error": "GROUP_ID_NOT_FOUND", "broker_id": -1, "broker_epoch": -1, "group_epoch": -1}]}`),
		claims("g", 1, 1).claimed(1, 1, 3),
		fences(1_000_001),
		ifExists(claims("g", 2, 2)).claimed(2, 2, 4),
	)...)
}

// An offset expires only in the state of the group that the caller has read.
func TestDeleteOffsetsCommittedBefore(t *testing.T) {
	expires := func(before int64, generation, sequence int) step {
		return step{"delete-offsets", fmt.Sprintf(`{"group_id": "g", "group_epoch": 3, "partitions": [{"topic_id": "@a", "partition": 0}],
			"committed_before": %d, "generation": %d, "sequence": %d}`, before, generation, sequence), `{"error": "NONE"}`, 1}
	}
	n := withTopicA(t)
	n.level(ops.GroupLifetimeLevel)
	now := n.play(startMs+1000, append(nodeBrokers(), claims("g", 1, 1), puts("g", 3, 4, 1, "AAE="), offsets("g", 3, 1, 7))...)
	n.play(now,
		expires(startMs, 4, 0).refused(ops.InvalidRequest),
		expires(now+1, 3, 0).refused(ops.InvalidRequest),
		expires(now+1, 4, 1).refused(ops.InvalidRequest),
		expires(now+1, 4, 0))
	require.Empty(t, n.committed("g"))
}

func TestPutGroup(t *testing.T) {
	describes := func(want string) step {
		return step{"describe-groups", `{"group_ids": ["g", "h"]}`, `{"groups": [` + want + `,
			{"error": "GROUP_ID_NOT_FOUND", "group_id": "h", "broker_id": -1, "broker_epoch": -1, "group_epoch": -1, "generation": -1, "protocol_type": "", "members": -1, "empty_since": -1, "state": ""}]}`, 0}
	}
	row := `{"error": "NONE", "group_id": "g", "broker_id": %d, "broker_epoch": %d, "group_epoch": %d, "generation": %d, "protocol_type": %q, "members": %d, "empty_since": %d, "state": %q}`
	n := play(t, ops.DefaultSettings(), append(nodeBrokers(),
		puts("g", 3, 1, 1, "AAE=").refused(ops.NotCoordinator),
		claims("g", 1, 1).claimed(1, 1, 3), // at 1050
		describes(fmt.Sprintf(row, 1_000_001, 1, 3, 0, "", 0, 1050, "")),
		puts("g", 3, 4, 2, "AAE="),
		puts("g", 3, 4, 2, "AAE=").logs(0),
		describes(fmt.Sprintf(row, 1_000_001, 1, 3, 4, "consumer", 2, -1, "AAE=")),
		puts("g", 3, 3, 0, "").refused(ops.InvalidRequest), // it comes late
		puts("g", 3, 4, 1, "AAI="),
		puts("g", 3, 5, 0, ""), // at 1120
		puts("g", 3, 5, 0, "").logs(0),
		puts("g", 3, 6, 0, "/w=="),
		describes(fmt.Sprintf(row, 1_000_001, 1, 3, 6, "consumer", 0, 1120, "/w==")),
		fences(1_000_001),
		claims("g", 2, 2).claimed(2, 2, 4),
		puts("g", 3, 7, 1, "").refused(ops.NotCoordinator),
		describes(fmt.Sprintf(row, 1_000_002, 2, 4, 6, "consumer", 0, 1120, "/w==")),
		puts("g", 4, 1, 1, ""), // another coordinator counts as it likes
	)...)
	_, code := n.do("put-group", startMs, []byte(`{"group_id": "g", "group_epoch": 4, "generation": 1, "protocol_type": "", "members": 1, "state": "not base64"}`))
	require.Equal(t, ops.InvalidRequest, code)
}

func TestListGroups(t *testing.T) {
	n := play(t, ops.DefaultSettings(), append(nodeBrokers(), claims("b", 1, 1), claims("", 2, 2), claims("a", 1, 1), claims("c", 2, 2))...)
	list := func(r ops.ListGroupsRequest) (ids []string, more bool) {
		answer, err := n.run(&r, startMs)
		require.NoError(t, err)
		for _, g := range answer.(*ops.ListGroupsResponse).Groups {
			ids = append(ids, g.GroupID)
		}
		return ids, answer.(*ops.ListGroupsResponse).More
	}
	for _, c := range []struct {
		request ops.ListGroupsRequest
		ids     []string
		more    bool
	}{
		{ops.ListGroupsRequest{BrokerID: -1, Limit: 100}, []string{"", "a", "b", "c"}, false},
		{ops.ListGroupsRequest{BrokerID: -1, Limit: 3}, []string{"", "a", "b"}, true},
		{ops.ListGroupsRequest{BrokerID: -1, Limit: 3, After: "b"}, []string{"c"}, false},
		{ops.ListGroupsRequest{BrokerID: -1, Limit: 1}, []string{"", "a"}, true}, // after "" would be the start
		{ops.ListGroupsRequest{BrokerID: 1_000_001, Limit: 1}, []string{"a"}, true},
		{ops.ListGroupsRequest{BrokerID: 1_000_001, Limit: 2}, []string{"a", "b"}, false},
		{ops.ListGroupsRequest{BrokerID: 7, Limit: 2}, nil, false},
	} {
		ids, more := list(c.request)
		require.Equal(t, c.ids, ids, "%+v", c.request)
		require.Equal(t, c.more, more, "%+v", c.request)
	}
}

// A later commit counts, also with a lower offset. One that arrives behind it undoes nothing,
// and one of an old coordinator is refused.
func TestCommitOffsets(t *testing.T) {
	n := play(t, ops.DefaultSettings(), append(nodeBrokers(), createA,
		offsets("g", 3, 1, 5).overtaken("g"),
		claims("g", 1, 1).claimed(1, 1, 3),
		offsets("g", 3, 1, 5, 6),
		offsets("g", 3, 1, 5, 6).logs(0), // a retry
		offsets("g", 3, 3, 2),
		offsets("g", 3, 2, 9, 7), // overtaken in partition 0 alone
	)...)
	require.Equal(t, map[int32]int64{0: 2, 1: 7}, n.committed("g"))
	n.later(
		offsets("g", 3, 2, 9).logs(0),
		offsets("g", 3, 4, 1, 1, 1).wants(`{"commits": [{"group_id": "g", "error": "NONE", "errors": ["NONE", "NONE", "UNKNOWN_TOPIC_ID"]}]}`),
		fences(1_000_001),
		claims("g", 2, 2).claimed(2, 2, 4),
		offsets("g", 3, 5, 100).overtaken("g"),
		offsets("g", 4, 0, 50), // its own count
	)
	require.Equal(t, map[int32]int64{0: 50, 1: 1}, n.committed("g"))
	n.later(step{"commit-offsets", `{"commits": [{"group_id": "g", "group_epoch": 4, "sequence": 1, "offsets":
		[{"topic_id": "@a", "partition": 0, "offset": 8}, {"topic_id": "@a", "partition": 0, "offset": 50}]}]}`, "", 1}) // the last one counts
	require.Equal(t, map[int32]int64{0: 50, 1: 1}, n.committed("g"))
}

// Commits of many groups share an entry, and a large one is parted.
func TestCommitOffsetsFillsEntries(t *testing.T) {
	n := newNode(t, rows(10))
	n.play(startMs, append(nodeBrokers(), step{"create-topics", `{"topics": [{"topic_id": "@a", "topic_name": "a", "num_partitions": 25}]}`, "", 1},
		claims("g", 1, 1), claims("h", 1, 1))...)
	commit := func(group string, epoch int64, partitions int32) (c ops.OffsetCommit) {
		c.GroupID, c.GroupEpoch = group, epoch
		for p := range partitions {
			c.Offsets = append(c.Offsets, ops.CommittedOffset{TopicID: idOf("@a"), Partition: p, Offset: int64(p), LeaderEpoch: -1})
		}
		return c
	}
	logged := len(n.log)
	answer, err := n.run(&ops.CommitOffsetsRequest{Commits: []ops.OffsetCommit{commit("g", 3, 3), commit("h", 4, 4), commit("h", 9, 0)}}, startMs)
	require.NoError(t, err)
	require.Equal(t, []ops.CommittedOffsets{
		{GroupID: "g", Error: ops.None, Errors: []ops.Code{ops.None, ops.None, ops.None}},
		{GroupID: "h", Error: ops.None, Errors: []ops.Code{ops.None, ops.None, ops.None, ops.None}},
		{GroupID: "h", Error: ops.NotCoordinator},
	}, answer.(*ops.CommitOffsetsResponse).Commits)
	require.Len(t, n.log, logged+1)

	large := commit("g", 3, 26)
	large.Sequence = 1
	answer, err = n.run(&ops.CommitOffsetsRequest{Commits: []ops.OffsetCommit{large}}, startMs)
	require.NoError(t, err)
	require.Len(t, n.log, logged+1+3)
	errors := answer.(*ops.CommitOffsetsResponse).Commits[0].Errors
	require.Len(t, errors, 26)
	require.Equal(t, ops.UnknownTopicID, errors[25])
	require.Len(t, n.committed("g"), 25)
}

// Offsets of a deleted topic are not answered, and what an answer cannot hold is refused: a
// consumer would take it for never committed.
func TestGetOffsets(t *testing.T) {
	asks := func(partitions, want string) step {
		return step{"get-offsets", `{"groups": [{"group_id": "g"` + partitions + `}]}`, want, 0}
	}
	row := func(partition, offset int) string {
		return fmt.Sprintf(`{"topic_id": "@a", "partition": %d, "offset": %d, "leader_epoch": -1, "metadata": "", "committed_at": 1060}`, partition, offset)
	}
	answer := func(rows ...string) string {
		return `{"groups": [{"group_id": "g", "offsets": [` + strings.Join(rows, ", ") + `]}]}`
	}
	n := play(t, ops.DefaultSettings(), append(nodeBrokers(), createA, claims("g", 1, 1).claimed(1, 1, 3),
		offsets("g", 3, 1, 5, 6), // at 1060
		asks("", answer(row(0, 5), row(1, 6))),
		asks(`, "partitions": [{"topic_id": "@a", "partition": 1}, {"topic_id": "@a", "partition": 7}]`, answer(row(1, 6))),
		step{"get-offsets", `{"groups": [{"group_id": "nobody"}]}`, `{"groups": [{"group_id": "nobody", "offsets": []}]}`, 0},
		step{"create-topics", `{"topics": [{"topic_id": "@a", "topic_name": "a", "num_partitions": 3}]}`, "", 1},
		offsets("g", 3, 2, 5, 6, 7),
	)...)
	n.settings.Limits.AnswerRows = 2
	n.later(asks("", string(ops.RequestTooLarge)), deleteA, asks("", answer()))
	require.EqualValues(t, 3, n.meta().Totals.GroupOffsets)
}

func TestDeleteOffsets(t *testing.T) {
	deletes := func(epoch int, partitions string) step {
		return step{"delete-offsets", fmt.Sprintf(`{"group_id": "g", "group_epoch": %d, "partitions": [%s]}`, epoch, partitions), `{"error": "NONE"}`, 1}
	}
	first, second := `{"topic_id": "@a", "partition": 0}`, `{"topic_id": "@a", "partition": 1}`
	n := play(t, ops.DefaultSettings(), append(nodeBrokers(), createA, claims("g", 1, 1).claimed(1, 1, 3), offsets("g", 3, 1, 5, 6),
		deletes(2, first).refused(ops.NotCoordinator),
		deletes(3, first), deletes(3, first).logs(0), deletes(3, "").logs(0))...)
	require.Equal(t, map[int32]int64{1: 6}, n.committed("g"))
	n.later(deletes(3, first+", "+second))
	require.Empty(t, n.committed("g"))
}

// A group goes with its last offset, over as many entries as it takes.
func TestDeleteGroups(t *testing.T) {
	n := newNode(t, rows(2))
	n.play(startMs, append(nodeBrokers(), step{"create-topics", `{"topics": [{"topic_id": "@a", "topic_name": "a", "num_partitions": 5}]}`, "", 1},
		claims("g", 1, 1).claimed(1, 1, 3), claims("busy", 1, 1).claimed(1, 1, 4), claims("bare", 1, 1).claimed(1, 1, 5),
		offsets("g", 3, 1, 1, 2, 3, 4, 5).logs(3), puts("busy", 4, 1, 1, "AA=="),
		step{"delete-groups", `{"groups": [{"group_id": "busy", "group_epoch": 4}, {"group_id": "g", "group_epoch": 2}, {"group_id": "x", "group_epoch": 1},
			{"group_id": "g", "group_epoch": 3}, {"group_id": "bare", "group_epoch": 5}, {"group_id": "g", "group_epoch": 3}]}`,
			`{"errors": ["NON_EMPTY_GROUP", "NOT_COORDINATOR", "GROUP_ID_NOT_FOUND", "NONE", "NONE", "GROUP_ID_NOT_FOUND"]}`, 4},
	)...)
	totals := n.meta().Totals
	require.Equal(t, []int64{1, 0}, []int64{totals.Groups, totals.GroupOffsets})
}

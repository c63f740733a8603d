package raftnode

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func topic(i byte) store.TopicID { return store.TopicID{14: 1, 15: i} }

func create(t *testing.T, n *Node, id byte, partitions int32) error {
	t.Helper()
	_, err := n.Propose(t.Context(), &ops.CreateTopicsRequest{
		Topics: []ops.CreateTopic{{TopicID: topic(id), TopicName: fmt.Sprint("topic", id), NumPartitions: partitions}},
	})
	return err
}

func TestWritesAreRefusedWithoutSpace(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		var free atomic.Int64
		free.Store(1000)
		n := single(t, func(c *Config) { c.DiskMinFree, c.Surroundings.FreeBytes = 100, free.Load })
		mustCommit(t, n, "a", 0)
		free.Store(99)
		eventually(t, func() bool { return n.health.space.shortageReason() != "" }, "low")
		last := n.raft.LastIndex()
		_, err := commit(t.Context(), n, "b", 0)
		requireCode(t, err, ops.StorageFull)
		require.Equal(t, last, n.raft.LastIndex(), "nothing was proposed")
		r, err := commit(t.Context(), n, "a", 0)
		require.NoError(t, err, "what changes nothing takes no space")
		require.True(t, r.Answer.(*ops.CommitFileResponse).Replayed)
		require.NoError(t, n.Ready(), "it answers")
		s, err := n.Cluster(t.Context())
		require.NoError(t, err)
		require.Equal(t, "not fit to lead: space", s.Members[0].Problem)
		require.Equal(t, "disk_low", s.Members[0].ProblemCode)
		_, err = n.Propose(t.Context(),
			&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: testTopic, Partition: 0, Offset: -1}}})
		require.NoError(t, err)
		_, err = n.Propose(t.Context(), &ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{testTopic}})
		require.NoError(t, err)
		_, err = n.Propose(t.Context(), &ops.PurgeDeletedLogsRequest{MaxBatches: 10})
		require.NoError(t, err)

		free.Store(124) // not enough to end it
		eventually(t, func() bool {
			return strings.HasPrefix(n.health.space.shortageReason(), "124 bytes are free in the data directory, 125 are required")
		}, "says what is enough")
		require.Never(t, func() bool { return n.health.space.shortageReason() == "" }, 3*spaceInterval, 10*time.Millisecond)
		free.Store(125)
		eventually(t, func() bool { return create(t, n, 1, 1) == nil }, "clears by itself")
	})
}

// A commit that was answered was refused when it came again at once, and the disk had become
// full: readers of the state did not see it yet.
func TestCommitIsRepeatedWithoutSpace(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		n := single(t, nil)
		for i := range 20 {
			mustCommit(t, n, fmt.Sprint(i), 0)
			n.health.space.diskLow.Store(true)
			r, err := commit(t.Context(), n, fmt.Sprint(i), 0)
			require.NoError(t, err)
			require.True(t, r.Answer.(*ops.CommitFileResponse).Replayed)
			n.health.space.diskLow.Store(false)
		}
	})
}

// Existing groups go on without space, but clients cannot use up what is left for deletions.
func TestGroupsGrowLittleWithoutSpace(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		var free atomic.Int64
		free.Store(1000)
		n := single(t, func(c *Config) { c.DiskMinFree, c.Surroundings.FreeBytes = 100, free.Load })
		register := func(incarnation string) *ops.RegisterNodeBrokerResponse {
			r, err := n.Propose(t.Context(),
				&ops.RegisterNodeBrokerRequest{NodeID: "b", IncarnationID: incarnation, Transient: true, Restarted: true})
			require.NoError(t, err)
			return r.Answer.(*ops.RegisterNodeBrokerResponse)
		}
		claim := func(b *ops.RegisterNodeBrokerResponse, id string) (Result, error) {
			return n.Propose(t.Context(),
				&ops.ClaimGroupsRequest{Groups: []ops.ClaimGroup{{GroupID: id, BrokerID: b.BrokerID, BrokerEpoch: b.BrokerEpoch}}})
		}
		_, err := claim(register("first"), "g")
		require.NoError(t, err)
		free.Store(0)
		n.health.space.measure()

		restarted := register("second")
		_, err = claim(restarted, "new")
		requireCode(t, err, ops.StorageFull)
		claimed, err := claim(restarted, "g")
		require.NoError(t, err)
		sequence := int64(0)
		put := func(member string, bytes int) error {
			_, err := n.Propose(t.Context(), &ops.PutGroupRequest{GroupID: "g", Type: ops.ConsumerGroupType,
				Sequence: sequence + 1, Follows: sequence,
				GroupEpoch:   claimed.Answer.(*ops.ClaimGroupsResponse).Groups[0].GroupEpoch,
				MemberStates: []ops.GroupMember{{MemberID: member, State: make([]byte, bytes)}}})
			if err == nil {
				sequence++
			}
			return err
		}
		const size = maxGroupGrowth * 2 / 5
		require.NoError(t, put("a", size))
		require.NoError(t, put("b", size))
		requireCode(t, put("c", size), ops.StorageFull)
		require.NoError(t, put("b", size), "as large as before")
		require.NoError(t, put("a", 0))
		require.NoError(t, put("c", size))
	})
}

// The bound of the state file leaves room to delete, and what was deleted counts.
func TestStateFileIsNeverQuiteFull(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: fills a state file of 64 MiB")
	}
	simtime.Run(t, func(t *testing.T) {
		n := single(t, func(c *Config) { c.StateMaxBytes = 64 << 20 })
		var err error
		made := byte(0)
		for ; made < 200 && err == nil; made++ {
			err = create(t, n, made, 2000)
		}
		requireCode(t, err, ops.StorageFull)
		require.NoError(t, n.Err())
		require.Greater(t, made, byte(5))
		for i := range made {
			_, err = n.Propose(t.Context(), &ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{topic(i)}})
			require.NoError(t, err)
			_, err = n.Propose(t.Context(), &ops.PurgeDeletedLogsRequest{MaxBatches: 1_000_000})
			require.NoError(t, err)
		}
		eventually(t, func() bool { return create(t, n, 250, 10) == nil }, "room again")
	})
}

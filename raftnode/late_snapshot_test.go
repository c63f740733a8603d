package raftnode

import (
	"bytes"
	"fmt"
	"io"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/simtime"
)

// The network delivers a snapshot after its sender has given up, and after the follower has caught up and compacted its log. raft
// installed the snapshot, and then panicked with "log not found" when it applied the entries after it again.
func TestLateSnapshotBelowTheLogIsRejected(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCluster(t, compacting)
		leader := c.nodes[c.leader()]
		follower := c.followers()[0]
		createTopic(t, leader)
		commitUntilCompacted := func(name string, beyond uint64) {
			for i := range 100 {
				mustCommit(t, leader, fmt.Sprint(name, i), 0)
			}
			eventually(t, func() bool {
				first, err := c.nodes[follower].log.FirstIndex()
				return err == nil && first > beyond+1
			}, "the follower's log is compacted")
		}
		commitUntilCompacted("before", 0)
		snapshot, stream, err := leader.snapshots.Open("newest")
		require.NoError(t, err)
		state, err := io.ReadAll(stream)
		require.NoError(t, err)
		require.NoError(t, stream.Close())
		commitUntilCompacted("after", snapshot.Index)

		addr, id := leader.raft.LeaderWithID()
		request := &raft.InstallSnapshotRequest{
			ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(addr),
			SnapshotVersion: snapshot.Version, Term: leader.raft.CurrentTerm(), LastLogIndex: snapshot.Index, LastLogTerm: snapshot.Term,
			Configuration: raft.EncodeConfiguration(snapshot.Configuration), ConfigurationIndex: snapshot.ConfigurationIndex,
			Size: snapshot.Size,
		}
		var response raft.InstallSnapshotResponse
		for _, member := range leader.raft.GetConfiguration().Configuration().Servers {
			if member.Address == c.nodes[follower].transport.LocalAddr() {
				err = leader.transport.InstallSnapshot(member.ID, member.Address, request, &response, bytes.NewReader(state))
			}
		}
		mustCommit(t, leader, "last", 0)
		require.Equal(t, 201, int(c.settled().Totals.Batches))
		require.ErrorContains(t, err, "is older than this node's log")
	})
}

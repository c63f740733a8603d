package raftnode

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// pruneFirst asks for the first ten offsets of a partition.
func pruneFirst(t *testing.T, n *Node, id store.TopicID) ops.PrunedLog {
	t.Helper()
	r, err := n.Propose(t.Context(),
		&ops.PruneDisklessLogsRequest{Requests: []ops.PruneLog{{TopicID: id, Partition: 1, HighestRemoteOffset: 9}}})
	require.NoError(t, err)
	return r.Answer.(*ops.PruneDisklessLogsResponse).Responses[0]
}

// A restored state does not know what was consolidated since the backup: nothing that it
// had is pruned, whoever leads.
func TestNothingIsPrunedAfterARestore(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		stream, _ := backupOf(t, 2)
		first, second := testConfig(t, "n1"), testConfig(t, "n2")
		first.RaftAddr, second.RaftAddr = simtime.FreeAddr(t), simtime.FreeAddr(t)
		peers := []Peer{{ID: "n1", Addr: first.RaftAddr}, {ID: "n2", Addr: second.RaftAddr}}
		first.Peers, second.Peers = peers, peers
		_, err := RestoreDir(bytes.NewReader(stream), first.DataDir, peers[0])
		require.NoError(t, err)
		n := openNode(t, first)
		ready(t, n)
		mustCommit(t, n, "after the restore", 1)
		require.True(t, pruneFirst(t, n, testTopic).Blocked)

		joins := openNode(t, second)
		eventually(t, func() bool { _, err := n.Join(t.Context(), peers[1]); return err == nil }, "n2 is added")
		ready(t, joins)
		eventually(t, func() bool { return len(voters(n.servers())) == 2 }, "n2 votes")
		eventually(t, func() bool { return n.Transfer(t.Context(), "n2") == nil }, "n1 hands over")
		eventually(t, func() bool { return joins.leadership.activeTerm() != nil }, "n2 leads")
		answer := pruneFirst(t, joins, testTopic)
		require.True(t, answer.Blocked)
		require.Zero(t, answer.BatchesDeleted)

		created := store.TopicID{15: 99}
		_, err = joins.Propose(t.Context(),
			&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: created, TopicName: "new", NumPartitions: 2}}})
		require.NoError(t, err)
		require.False(t, pruneFirst(t, joins, created).Blocked, "what it never had cannot be mistaken")
		cleanedIsPruned(t, joins)
	})
}

// cleanedIsPruned has an operator vouch for remote storage, once the state has the note.
func cleanedIsPruned(t *testing.T, n *Node) {
	t.Helper()
	eventually(t, func() bool { return meta(t, n).Doubt.Index > 0 }, "the state says that it was set back")
	_, err := n.Propose(t.Context(),
		&ops.OverrideSwitchRequest{TopicID: testTopic, Partition: 1, SealOffset: store.NoSwitch, RemoteCleaned: true})
	require.NoError(t, err)
	require.EqualValues(t, 1, pruneFirst(t, n, testTopic).BatchesDeleted)
}

func TestNothingIsPrunedAfterARecovery(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := testConfig(t, "n1")
		c.RaftAddr = simtime.FreeAddr(t)
		c.Peers = []Peer{{ID: "n1", Addr: c.RaftAddr}}
		n, err := Open(c)
		require.NoError(t, err)
		ready(t, n)
		createTopic(t, n)
		mustCommit(t, n, "a", 1)
		mustCommit(t, n, "b", 1)
		require.NoError(t, n.Close())
		recoverDir(t, c, c.Peers, false)
		n = openNode(t, c)
		ready(t, n)
		require.True(t, pruneFirst(t, n, testTopic).Blocked)
		cleanedIsPruned(t, n)
	})
}

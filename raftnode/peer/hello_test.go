package peer

import (
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// The side that dials believes no one else's yes.
func TestCheckAnswer(t *testing.T) {
	t.Parallel()
	wanted := Party{Cluster: ClusterID{1}, NodeID: "n2", Instance: InstanceID{2}}
	mine := &Hello{Party: Party{Cluster: ClusterID{1}, NodeID: "n1"}, Want: wanted.ServerID()}
	require.NoError(t, checkAnswer(KindRaft, mine, &answer{wanted, Accepted}))
	for _, change := range []func(*answer){
		func(a *answer) { a.Instance[0]++ },
		func(a *answer) { a.NodeID = "n3" },
		func(a *answer) { a.Cluster[0]++ },
		func(a *answer) { a.Verdict = RefusedMember },
	} {
		a := answer{wanted, Accepted}
		change(&a)
		require.ErrorIs(t, checkAnswer(KindRaft, mine, &a), ErrRefused)
	}
}

// A vote is for a directory: two nodes that swap addresses do not share one.
func TestVotesAreForDirectories(t *testing.T) {
	t.Parallel()
	var tr Transport
	a, b := ServerID("n1", InstanceID{1}), ServerID("n1", InstanceID{2})
	require.NotEqual(t, tr.EncodePeer(a, "h:1"), tr.EncodePeer(b, "h:1"))
	require.Equal(t, raft.ServerAddress("h:1"), tr.DecodePeer(tr.EncodePeer(a, "h:1")))
	addr, err := byIdentity{}.ServerAddr(a)
	require.NoError(t, err)
	require.EqualValues(t, a, addr)
}

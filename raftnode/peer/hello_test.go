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
	mine := &Hello{Cluster: ClusterID{1}, NodeID: "n1", Want: wanted.ServerID()}
	require.NoError(t, checkHelloResponse(KindRaft, mine, &helloResponse{Party: wanted, Verdict: Accepted}))
	for _, change := range []func(*helloResponse){
		func(a *helloResponse) { a.Instance[0]++ },
		func(a *helloResponse) { a.NodeID = "n3" },
		func(a *helloResponse) { a.Cluster[0]++ },
		func(a *helloResponse) { a.Verdict = RefusedMember },
	} {
		a := helloResponse{Party: wanted, Verdict: Accepted}
		change(&a)
		require.ErrorIs(t, checkHelloResponse(KindRaft, mine, &a), ErrRefused)
	}
}

// A vote is for a directory: two nodes that swap addresses do not share one.
func TestVotesAreForDirectories(t *testing.T) {
	t.Parallel()
	var tr Transport
	a, b := ServerID("n1", InstanceID{1}), ServerID("n1", InstanceID{2})
	require.NotEqual(t, tr.EncodePeer(a, "h:1"), tr.EncodePeer(b, "h:1"))
	require.Equal(t, raft.ServerAddress("h:1"), tr.DecodePeer(tr.EncodePeer(a, "h:1")))
	addr, err := serverIDProvider{}.ServerAddr(a)
	require.NoError(t, err)
	require.EqualValues(t, a, addr)
}

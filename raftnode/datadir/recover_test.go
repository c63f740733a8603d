package datadir

import (
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/raftnode/peer"
)

// A node that was to replace another directory has a placeholder for its address,
// which is none to go on at.
func TestRecoverANodeWithoutAddress(t *testing.T) {
	t.Parallel()
	id := Identity{NodeID: "n1", Instance: peer.InstanceID{1}}
	s := raft.Server{ID: id.ServerID(), Address: raft.ServerAddress(id.ServerID())}
	members := []RecoverMember{{ID: "n1", Instance: id.Instance.String(), Addr: peer.AddrOf(s)}}
	_, _, err := recoveredIdentity(&id, members, nil)
	require.ErrorContains(t, err, "peers: is required")
	_, servers, err := recoveredIdentity(&id, members, []peer.Peer{{ID: "n1", Addr: "127.0.0.1:7400"}})
	require.NoError(t, err)
	require.Equal(t, "127.0.0.1:7400", peer.AddrOf(servers[0]))
}

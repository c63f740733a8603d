package raftnode

import (
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func helloOf(from peer.Party, want raft.ServerID) *peer.Hello {
	return &peer.Hello{Party: from, Want: want}
}

// The rules of DESIGN.md, for a node that leads, or hears a leader, and one that
// cannot know who its members are.
func TestAdmitConnection(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCluster(t, nil)
		leader, follower := c.nodes[c.leader()], c.nodes[c.followers()[0]]
		cluster := leader.identity.Load().Cluster
		stranger := peer.Party{Cluster: cluster, NodeID: "n9", Instance: peer.InstanceID{9}}
		lostIts := follower.self()
		lostIts.Instance[0]++
		foreign := stranger
		foreign.Cluster[0]++
		empty := peer.Party{NodeID: "n9", Instance: peer.InstanceID{9}}
		for _, n := range []*Node{leader, follower} {
			member := c.nodes[c.followers()[1]].self()
			for _, kind := range []peer.Kind{peer.KindRaft, peer.KindTerm, peer.KindForward} {
				require.Equal(t, peer.Accepted, n.members.admitConnection(kind, helloOf(member, n.id())))
				require.Equal(t, peer.RefusedWant,
					n.members.admitConnection(kind, helloOf(member, peer.ServerID(n.config.NodeID, peer.InstanceID{7}))))
				require.Equal(t, peer.RefusedWant, n.members.admitConnection(kind, helloOf(member, "")))
				require.Equal(t, peer.RefusedMember, n.members.admitConnection(kind, helloOf(stranger, n.id())))
				require.Equal(t, peer.RefusedMember, n.members.admitConnection(kind, helloOf(lostIts, n.id())))
				require.Equal(t, peer.RefusedCluster, n.members.admitConnection(kind, helloOf(foreign, n.id())))
				require.Equal(t, peer.RefusedCluster, n.members.admitConnection(kind, helloOf(empty, n.id())))
			}
			require.Equal(t, peer.Accepted, n.members.admitConnection(peer.KindControl, helloOf(stranger, "")))
			require.Equal(t, peer.Accepted, n.members.admitConnection(peer.KindControl, helloOf(empty, "")))
			require.Equal(t, peer.RefusedCluster, n.members.admitConnection(peer.KindControl, helloOf(foreign, "")))
			require.Equal(t, peer.RefusedWant,
				n.members.admitConnection(peer.KindControl, helloOf(member, peer.ServerID("n9", peer.InstanceID{}))))
		}

		// Its leader may be one that joined while it was away.
		followerAt := c.followers()[0]
		for i := range c.nodes {
			if i != followerAt {
				c.stop(i)
			}
		}
		n := c.nodes[followerAt]
		eventually(t, func() bool {
			return n.members.admitConnection(peer.KindRaft, helloOf(stranger, n.id())) == peer.Accepted
		},
			"any node of the cluster may be its leader")
		require.Equal(t, peer.RefusedCluster, n.members.admitConnection(peer.KindRaft, helloOf(foreign, n.id())))

		config := testConfig(t, "n9")
		config.Peers = []Peer{{ID: "n8", Addr: simtime.FreeAddr(t)}, {ID: "n9", Addr: simtime.FreeAddr(t)}}
		alone := openNode(t, config)
		require.Equal(t, peer.RefusedForming, alone.members.admitConnection(peer.KindRaft, helloOf(stranger, alone.id())))
		require.Equal(t, peer.Accepted, alone.members.admitConnection(peer.KindControl, helloOf(stranger, "")))
	})
}

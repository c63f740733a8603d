package raftnode

import (
	"slices"

	"github.com/hashicorp/raft"
)

// maskCandidateID rewrites an incoming vote request so that this node can vote for a candidate that is not a voter in
// this node's configuration. A quorum may have promoted the candidate while this node was lagging.
//
// In Raft (Ongaro's thesis, section 4.1), a voter considers only the candidate's term and log. Otherwise the only node
// that has all committed entries might never be elected. hashicorp/raft, however, rejects such a candidate by its ID.
// The ID has no other use in these messages, so it is replaced by this node's own.
func (n *Node) maskCandidateID(rpc *raft.RPC) {
	var from *raft.RPCHeader
	switch m := rpc.Command.(type) {
	case *raft.RequestVoteRequest:
		from = &m.RPCHeader
	case *raft.RequestPreVoteRequest:
		from = &m.RPCHeader
	default:
		return
	}
	isVoter := func(s raft.Server) bool { return string(s.ID) == string(from.ID) && s.Suffrage == raft.Voter }
	if len(from.ID) > 0 && !slices.ContainsFunc(n.servers(), isVoter) {
		from.ID = []byte(n.id())
	}
}

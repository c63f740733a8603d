package raftnode

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/backoff"
)

// returnBackoff spaces the probes of a follower that the leader cannot reach.
var returnBackoff = backoff.Policy{First: 10 * time.Millisecond, Max: 250 * time.Millisecond}

// resumingTransport resumes the replication to a follower as soon as the follower returns.
//
// raft doubles its pause after each failed attempt to replicate, up to ten seconds, and nothing ends that pause early. A node that had
// been down for a while would wait that long for its first entry. The transport therefore reports a failed attempt only when the follower
// responds again.
type resumingTransport struct {
	watchedTransport
	node *Node
}

// AppendEntries implements raft.Transport.
func (t resumingTransport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse,
) error {
	err := t.watchedTransport.AppendEntries(id, target, request, response)
	isHeartbeat := request.PrevLogEntry == 0 && len(request.Entries) == 0 && request.LeaderCommitIndex == 0
	if err != nil && !isHeartbeat {
		// The probe is a heartbeat, because the request's commit index would be outdated, and a follower measures its staleness by it.
		t.awaitReturn(id, &raft.AppendEntriesRequest{RPCHeader: request.RPCHeader, Term: request.Term})
	}
	return err
}

// awaitReturn waits until the follower responds to a heartbeat, the follower is removed, or this node's leadership of the term ends.
func (t resumingTransport) awaitReturn(id raft.ServerID, heartbeat *raft.AppendEntriesRequest) {
	n := t.node
	isFollower := func(s raft.Server) bool { return s.ID == id }
	for attempt := 0; returnBackoff.Wait(n.ctx, attempt) == nil; attempt++ {
		isReplicating := n.raft.State() == raft.Leader && n.raft.CurrentTerm() == heartbeat.Term &&
			slices.ContainsFunc(n.servers(), isFollower)
		if !isReplicating || t.watchedTransport.AppendEntries(id, "", heartbeat, &raft.AppendEntriesResponse{}) == nil {
			return
		}
	}
}

package raftnode

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// When the leader's process ends, its kernel closes its raft connections and refuses new connections to its port. A voter that has
// seen both is a witness of the crash, and tries to start an early election (early_election.go) instead of waiting for the heartbeat
// timeout. A slow or frozen leader causes neither event.

// crashCheckBackoff spaces the probes of a leader whose connections have closed, and the polls for an early election.
var crashCheckBackoff = backoff.Policy{First: 2 * time.Millisecond, Max: 25 * time.Millisecond}

// inboundConns counts the open raft connections from each node. Its zero value is ready for use.
type inboundConns struct {
	// mu guards open. No other lock is taken under it.
	mu   sync.Mutex
	open map[raft.ServerID]int
}

// add changes the number of connections from a node by delta, and returns the new number.
func (c *inboundConns) add(from raft.ServerID, delta int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open == nil {
		c.open = map[raft.ServerID]int{}
	}
	c.open[from] += delta
	if c.open[from] == 0 {
		delete(c.open, from)
	}
	return c.open[from]
}

// count returns the number of open connections from a node.
func (c *inboundConns) count(from raft.ServerID) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.open[from]
}

// serveRaft passes an incoming connection to raft, and signals when the leader's last connection has closed. By then raft has processed
// every RPC from that leader, so this node's log no longer changes.
func (e *earlyElections) serveRaft(conn net.Conn, from peer.Party) {
	id := from.ServerID()
	e.inbound.add(id, 1)
	e.transport.Serve(conn, from)
	if e.inbound.add(id, -1) == 0 && id == e.leadership.knownLeader().id {
		wake.One(e.disconnected)
	}
}

// watchLeader investigates each disconnection of the leader, until the node stops. An investigation lasts at most one heartbeat
// timeout, after which raft's own timers apply.
func (e *earlyElections) watchLeader() {
	for !e.config.disableEarlyElections && wake.Wait(e.ctx, e.disconnected) == nil {
		leader := e.leadership.knownLeader()
		ctx, cancel := context.WithTimeout(e.ctx, e.config.HeartbeatTimeout)
		if e.hasCrashed(ctx, leader) {
			e.campaign(ctx, leader)
		}
		cancel()
	}
}

// isDisconnectedFrom reports whether this node still follows leader, and has no raft connection from it.
func (e *earlyElections) isDisconnectedFrom(leader leaderInfo) bool {
	follows := leader.id != "" && e.raft.State() == raft.Follower && e.leadership.knownLeader() == leader
	return follows && e.inbound.count(leader.id) == 0
}

// hasCrashed probes a leader that has disconnected. It returns true if the leader's port refuses the connection, or if the node there has
// restarted and no longer leads. Any other result causes another attempt, because a dying process may still accept a connection.
func (e *earlyElections) hasCrashed(ctx context.Context, leader leaderInfo) bool {
	for attempt := 0; e.isDisconnectedFrom(leader); attempt++ {
		report, err := e.probe(ctx, leader.id)
		switch {
		case errors.Is(err, syscall.ECONNREFUSED):
			return true
		case err == nil && report.Role != roleNames[raft.Leader]:
			// A node never leads twice in one term. A later term means that an election has already begun.
			return report.Term == leader.term
		case crashCheckBackoff.Wait(ctx, attempt) != nil:
			return false
		}
	}
	return false
}

// probe requests a member's report at the address from its last handshake. A refusal at an older address would prove nothing.
func (e *earlyElections) probe(ctx context.Context, id raft.ServerID) (*nodeReport, error) {
	conn, _, err := e.network.Dial(ctx, e.network.Heard(id), peer.KindControl, id)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	response, err := askControl(ctx, conn, controlRequest{Verb: verbReport})
	return response.Report, err
}

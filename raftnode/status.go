package raftnode

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/store"
)

// Status is a node's view of itself and its cluster.
type Status struct {
	NodeID     string
	ClusterID  string // 32 hexadecimal digits; empty until the cluster is formed
	Role       string // "leader", "follower", "candidate" or "shutdown"
	Term       uint64
	LeaderID   string // empty when none is known
	LeaderAddr string
	// LastIndex is the end of this node's log, CommitIndex the last index that it knows to be committed, and
	// AppliedIndex the last one in its state. AppliedIndex can stay behind CommitIndex, because raft's no-op and barrier
	// entries are not applied.
	LastIndex, CommitIndex, AppliedIndex uint64
	Peers                                []Peer // from raft's latest configuration
	Clock                                ClockStatus
	Fatal                                error // the error that stopped the node, if any
}

var roleNames = map[raft.RaftState]string{
	raft.Leader: "leader", raft.Follower: "follower", raft.Candidate: "candidate", raft.Shutdown: "shutdown",
}

// Status returns the node's current status. It contacts no other node.
func (n *Node) Status() Status {
	addr, id := n.raft.LeaderWithID()
	return Status{
		NodeID: n.config.NodeID, ClusterID: n.identity.Load().ClusterText(), Role: roleNames[n.raft.State()], Term: n.raft.CurrentTerm(),
		LeaderID: peer.NameOf(id), LeaderAddr: string(addr),
		LastIndex: n.raft.LastIndex(), CommitIndex: n.raft.CommitIndex(), AppliedIndex: n.fsm.Applied(),
		Peers: peersOf(n.servers()), Clock: n.clocks.status(), Fatal: n.Err(),
	}
}

// IsVoter reports whether this node has a vote in the latest configuration that it knows. A new or replaced node is a learner at first.
func (n *Node) IsVoter() bool {
	_, found := findServer(voters(n.servers()), n.members.id())
	return found
}

// Settings returns Config.Settings.
func (n *Node) Settings() ops.Settings { return n.config.Settings }

// FeatureLevel returns the feature level of this node's state, which determines the operations that may be proposed.
func (n *Node) FeatureLevel() uint64 { return n.fsm.FeatureLevel() }

// RaftAddr returns the address that the node listens on.
func (n *Node) RaftAddr() string { return n.network.Addr() }

// RaftAdvertised returns the raft address that the node advertises to the others.
func (n *Node) RaftAdvertised() string { return n.advertised }

// BytesByNode returns the bytes that this node has exchanged with each other node since its start, by node ID. It counts both directions
// of the connections that this node has opened, so the sum over all nodes has each byte once.
func (n *Node) BytesByNode() map[string]int64 { return n.network.BytesByNode() }

// readyLag is how many committed entries a node may have left to apply and still count as caught up.
const readyLag = 1000

// Ready returns nil if the node can serve requests: it is a member, knows a leader, its state is close to the commit
// index, and this release serves the state's feature level. Otherwise the error explains why not.
func (n *Node) Ready() error {
	if err := n.checkServing(); err != nil {
		return err
	}
	self := n.identity.Load()
	waiting := n.members.waitReason.Load()
	switch {
	case self.Removed:
		return ErrRemoved
	case !self.Joined && waiting != nil:
		return waiting.code.Errorf("not part of a cluster yet: %s", waiting.message)
	case !self.Joined:
		return problem.NotJoined.Errorf("not part of a cluster yet: waiting for its peers to respond, %s", peerList(n.config.Peers))
	}
	if err := n.repair.checkStateAvailable(); err != nil {
		return problem.StateCorrupt.Errorf("%w", err)
	}
	leader := n.LeaderID()
	switch lineage := n.Lineage(); {
	case lineage.Archive == store.ArchiveEnded:
		return problem.ClusterEnded.Errorf("%w", ops.NotOwner(lineage))
	case n.StoreReport().Mismatch:
		return problem.WrongStore.Errorf("%s", n.StoreReport().Problem)
	case lineage.Archive == store.ArchiveRestored && n.config.AwaitOwner && leader != "":
		return problem.WaitingForStore.Errorf(
			"this restored cluster is looking for the owner of its object store prefix; if this lasts, the object store is unavailable")
	case n.health.diskHangs(time.Now()):
		return problem.DiskHung.Errorf("a write to this node's raft log hangs: check its disk")
	case n.transport.IsMute():
		return errors.New("no entry has been committed for too long: this node is waiting for a new leader")
	case n.health.space.isBlocked():
		return problem.DiskFull.Errorf("entries wait for space on this node's disk")
	case leader == "":
		return n.noLeaderError()
	case leader == n.config.NodeID && n.leadership.activeTerm() == nil:
		return n.whyNotActive()
	case n.raft.CommitIndex() == 0:
		return errors.New("the leader has not reported yet")
	}
	// A follower's own commit index ends with its log, so one that is far behind would look caught up by that alone.
	commit := max(n.raft.CommitIndex(), n.health.freshness.leaderCommit())
	applied := n.fsm.Applied()
	if n.lastFSMIndex(commit) > applied+readyLag {
		return fmt.Errorf("the state is at %d of %d committed entries", applied, commit)
	}
	return n.checkServedLevel()
}

// slowDiskBlamedFor is how long after a slow append the disk is named as the likely reason for having no leader. It
// covers an election, in which a node writes only its term and its vote.
const slowDiskBlamedFor = 15 * time.Second

// noLeaderError returns an error with the most likely reason why this node knows no leader.
func (n *Node) noLeaderError() error {
	if refusal := n.members.waitReason.Load(); refusal != nil && refusal.message != "" {
		return problem.NoLeader.Errorf("no leader is known: %s", refusal.message)
	}
	if n.log.WasSlowWithin(time.Now(), slowDiskBlamedFor) {
		return problem.DiskSlow.Errorf(
			"no leader is known to this node, whose writes to the raft log are slow: check its disk; the other nodes may have a leader")
	}
	var names []string
	for _, s := range voters(n.servers()) {
		names = append(names, peer.NameOf(s.ID))
	}
	return problem.NoLeader.Errorf(
		"no leader is known: a quorum of the voters, %s, must be up and able to reach each other", strings.Join(names, ", "))
}

package raftnode

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/store"
)

// Status is what a node knows of itself and its cluster.
type Status struct {
	NodeID     string
	ClusterID  string // 32 hexadecimal digits; empty until the cluster is formed
	Role       string // "leader", "follower", "candidate" or "shutdown"
	Term       uint64
	LeaderID   string // empty when none is known
	LeaderAddr string
	// LastIndex is the end of this node's log, CommitIndex what it knows to be
	// committed, AppliedIndex what its state holds. The last one stays behind by
	// entries of raft's own that the state never sees.
	LastIndex, CommitIndex, AppliedIndex uint64
	Peers                                []Peer // by the latest configuration
	Clock                                ClockStatus
	Fatal                                error // why the node has stopped
}

var roles = map[raft.RaftState]string{
	raft.Leader: "leader", raft.Follower: "follower", raft.Candidate: "candidate", raft.Shutdown: "shutdown",
}

// Status does not wait for anything.
func (n *Node) Status() Status {
	addr, id := n.raft.LeaderWithID()
	return Status{
		NodeID: n.config.NodeID, ClusterID: n.identity.Load().ClusterText(), Role: roles[n.raft.State()], Term: n.raft.CurrentTerm(),
		LeaderID: peer.NameOf(id), LeaderAddr: string(addr),
		LastIndex: n.raft.LastIndex(), CommitIndex: n.raft.CommitIndex(), AppliedIndex: n.fsm.Applied(),
		Peers: peersOf(n.servers()), Clock: n.clocks.status(), Fatal: n.Err(),
	}
}

// Settings are those of the configuration.
func (n *Node) Settings() ops.Settings { return n.config.Settings }

// FeatureLevel is the level of this node's state, which says what may be logged.
func (n *Node) FeatureLevel() uint64 { return n.fsm.FeatureLevel() }

// RaftAddr is the address that the node listens on.
func (n *Node) RaftAddr() string { return n.network.Addr() }

// RaftAdvertised is where the node says that others reach it.
func (n *Node) RaftAdvertised() string { return n.advertised }

// readyLag is how many committed entries a follower's state may lack for it to be
// ready: a node that comes back is not counted on before it has caught up.
const readyLag = 1000

// Ready is nil when the node can serve: it has a leader, and a state that is near
// what is committed. Otherwise it says why not.
func (n *Node) Ready() error {
	if err := n.serving(); err != nil {
		return err
	}
	self := n.identity.Load()
	waiting := n.members.waiting.Load()
	switch {
	case self.Removed:
		return errRemoved
	case !self.Joined && waiting != nil:
		return fmt.Errorf("not part of a cluster yet: %s", *waiting)
	case !self.Joined:
		return fmt.Errorf("not part of a cluster yet: waiting for its peers to respond, %s", peerList(n.config.Peers))
	}
	if err := n.repair.stateHere(); err != nil {
		return err
	}
	leader := n.LeaderID()
	switch lineage := n.Lineage(); {
	case lineage.Archive == store.ArchiveEnded:
		return ops.NotOwner(lineage)
	case n.StoreReport().Mismatch:
		return errors.New(n.StoreReport().Problem)
	case lineage.Archive == store.ArchiveRestored && n.config.AwaitOwner && leader != "":
		return errors.New(
			"this restored cluster is looking for the owner of its object store prefix; if this lasts, the object store is unavailable")
	case n.health.diskHangs(time.Now()):
		return errors.New("a write to this node's raft log hangs: check its disk")
	case n.transport.IsMute():
		return errors.New("no entry has been committed for too long: this node is waiting for a new leader")
	case n.health.space.waits():
		return errors.New("entries wait for space on this node's disk")
	case leader == "":
		return n.leaderless()
	case leader == n.config.NodeID && n.leadership.leading() == nil:
		return errors.New("this node is assuming leadership")
	case n.raft.CommitIndex() == 0:
		return errors.New("the leader has not reported yet")
	}
	commit := max(n.raft.CommitIndex(), n.health.fresh.committed())
	applied := n.fsm.Applied()
	if n.lastSeen(commit) > applied+readyLag {
		return fmt.Errorf("the state is at %d of %d committed entries", applied, commit)
	}
	return nil
}

// slowDiskBlamedFor covers an election, in which a node writes only its term and its vote.
const slowDiskBlamedFor = 15 * time.Second

// leaderless says why this node may know no leader.
func (n *Node) leaderless() error {
	if refusal := n.members.waiting.Load(); refusal != nil && *refusal != "" {
		return fmt.Errorf("no leader is known: %s", *refusal)
	}
	if n.log.WasSlowWithin(time.Now(), slowDiskBlamedFor) {
		return errors.New("no leader is known to this node, whose writes to the raft log are slow: check its disk; the others may have one")
	}
	var names []string
	for _, s := range voters(n.servers()) {
		names = append(names, peer.NameOf(s.ID))
	}
	return fmt.Errorf("no leader is known: a quorum of the voters, %s, must be up and able to reach each other", strings.Join(names, ", "))
}

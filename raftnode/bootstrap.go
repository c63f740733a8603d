package raftnode

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/raftnode/peer"
)

const formRetry = 200 * time.Millisecond

// joinOrBootstrap makes this node part of its cluster, unless it is.
func (m *members) joinOrBootstrap() error {
	id := *m.identity.Load()
	switch {
	case id.Joined:
		m.warnOfPeers()
		return nil
	case len(id.Members) > 0:
		return m.become(id)
	default:
		return m.form(m.ctx)
	}
}

// form waits until this node is part of a cluster.
//
// It decides on the members when, in one round, all peers have answered with empty
// directories and with the same list. All who decide come to the same members,
// since an instance never changes. Once one has, the others adopt what its raft
// configuration says: see adopt and requestRejoin. A directory that is emptied between its
// answers to two peers has them form two clusters; at most one of these has a majority.
func (m *members) form(ctx context.Context) error {
	for {
		replies := m.askPeers(ctx)
		done, waiting, err := m.formRound(ctx, replies)
		if done || err != nil {
			return err
		}
		slices.Sort(waiting)
		reason := strings.Join(waiting, "; ")
		m.waiting.Store(&reason)
		m.quiet.Say(reason, func() { m.logger.Info("waiting to join a cluster", "for", reason) })
		if err := sleep.For(ctx, formRetry); err != nil {
			return err
		}
	}
}

// reply is what one of the peers said, or why it did not.
type reply struct {
	peer Peer
	*nodeReport
	err error
}

// silence says why a peer gave no answer, and what is to be done when nothing listens.
func (r *reply) silence() string {
	var dial *net.OpError
	if errors.As(r.err, &dial) && dial.Op == "dial" {
		return fmt.Sprintf("%s: is unreachable at %s (%v): start it there, or correct the peers", r.peer.ID, r.peer.Addr, dial.Err)
	}
	return fmt.Sprintf("%s: %v", r.peer.ID, r.err)
}

// askPeers asks every other peer for its report.
func (m *members) askPeers(ctx context.Context) []reply {
	others := slices.DeleteFunc(slices.Clone(m.config.Peers), func(p Peer) bool { return p.ID == m.config.NodeID })
	return inParallel(others, func(p Peer) reply {
		said, err := m.askAddr(ctx, p, controlRequest{Verb: verbReport})
		return reply{p, said.Report, err}
	})
}

// SurveyPeers asks the other configured peers once. allEmpty says that each has responded, belongs to no cluster, and was
// started with the same peers. withState is the ID of one that belongs to a cluster, if any does.
func (n *Node) SurveyPeers(ctx context.Context) (allEmpty bool, withState string) {
	allEmpty = true
	for _, r := range n.members.askPeers(ctx) {
		if r.err == nil && r.Cluster != (peer.ClusterID{}) {
			return false, r.peer.ID
		}
		allEmpty = allEmpty && r.err == nil && samePeers(r.Peers, n.config.Peers)
	}
	return allEmpty, ""
}

// formRound says whether this node is part of a cluster now, or why it waits.
func (m *members) formRound(ctx context.Context, replies []reply) (done bool, waiting []string, err error) {
	clusters := map[peer.ClusterID][]string{}
	members := []datadir.Member{{Peer: Peer{ID: m.config.NodeID, Addr: m.advertised}, Instance: m.identity.Load().Instance}}
	for _, r := range replies {
		switch {
		case r.err != nil:
			waiting = append(waiting, r.silence())
		case r.Cluster != peer.ClusterID{}:
			clusters[r.Cluster] = append(clusters[r.Cluster], r.peer.ID)
		case !samePeers(r.Peers, m.config.Peers):
			waiting = append(waiting,
				fmt.Sprintf("%s: was started with the peers %s, this node with %s", r.peer.ID, peerList(r.Peers), peerList(m.config.Peers)))
		case r.MayNotForm:
			waiting = append(waiting, r.peer.ID+": has not found its object store prefix free; see its /readyz")
		default:
			members = append(members, datadir.Member{Peer: r.peer, Instance: r.Instance})
		}
	}
	if len(clusters) == 0 {
		waiting = append(m.checkMayForm(ctx), waiting...) // first, because the peers usually wait for the same reason
	}
	switch {
	case len(clusters) > 1:
		return false, foreign(clusters), nil
	case len(clusters) == 1:
		return m.adopt(ctx, replies, waiting)
	case len(waiting) > 0:
		return false, waiting, nil
	}
	id := *m.identity.Load()
	id.Form(members)
	return true, nil, m.become(id)
}

// checkMayForm returns this node's own reason to wait, if any. Its peers wait too: once one of them has formed a
// cluster, this node joins it without asking.
func (m *members) checkMayForm(ctx context.Context) []string {
	if m.config.MayForm == nil {
		return nil
	}
	err := m.config.MayForm(ctx)
	m.mayForm.Store(err == nil)
	if err != nil {
		return []string{err.Error()}
	}
	return nil
}

func foreign(clusters map[peer.ClusterID][]string) (waiting []string) {
	for cluster, names := range clusters {
		slices.Sort(names)
		waiting = append(waiting,
			fmt.Sprintf("%s: belongs to cluster %s; the peers belong to different clusters", strings.Join(names, ", "), cluster))
	}
	return waiting
}

// become makes the node a member of a cluster that it forms: first the identity
// says so, then the log begins with the members' configuration, the same on all of
// them, and then, once the identity says that the log exists, others may talk to
// it.
func (m *members) become(id datadir.Identity) error {
	m.noting.Lock()
	err := id.Save(m.config.DataDir)
	m.noting.Unlock()
	if err != nil {
		return err
	}
	if err := m.beginLog(&id); err != nil {
		return err
	}
	return m.joined(id)
}

func (m *members) beginLog(id *datadir.Identity) error {
	var servers []raft.Server
	for _, founder := range id.Members {
		servers = append(servers,
			raft.Server{Suffrage: raft.Voter, ID: peer.ServerID(founder.ID, founder.Instance), Address: raft.ServerAddress(founder.Addr)})
	}
	err := m.raft.BootstrapCluster(raft.Configuration{Servers: servers}).Error()
	if errors.Is(err, raft.ErrCantBootstrap) { // begun before a crash
		return nil
	}
	return err
}

// joined says that the log exists.
func (m *members) joined(id datadir.Identity) error {
	err := m.note(func(now *datadir.Identity) {
		id.Corrupt = now.Corrupt
		id.Joined = true
		*now = id
	})
	if err != nil {
		return err
	}
	m.waiting.Store(nil)
	m.logger.Info("joined the cluster", "cluster", id.Cluster.String())
	return nil
}

// warnOfPeers says when this node was started with other peers than the members.
func (m *members) warnOfPeers() {
	if members := peersOf(m.servers()); len(m.config.Peers) > 0 && len(members) > 0 && !samePeers(m.config.Peers, members) {
		m.logger.Warn("the configured peers differ from the cluster membership; they are only used for discovery",
			"configured", peerList(m.config.Peers), "members", peerList(members))
	}
}

func samePeers(a, b []Peer) bool { return peerList(a) == peerList(b) }

// peerList is the peers as the command line takes them, by id.
func peerList(peers []Peer) string {
	return peer.FormatList(slices.SortedFunc(slices.Values(peers), func(a, b Peer) int { return strings.Compare(a.ID, b.ID) }))
}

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

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// formRetryInterval is the pause between attempts to form or join a cluster.
const formRetryInterval = 200 * time.Millisecond

// joinOrBootstrap makes this node a member of its cluster, and blocks until it is one. node.json records the progress,
// so that the node resumes after a crash:
//   - No members and not joined: the directory is new. The node polls its peers until it can form a cluster with them or
//     join theirs.
//   - Members, but not joined: the founding members are decided, and the log still has to be bootstrapped.
//   - Joined: the log exists, and there is nothing to do.
func (m *members) joinOrBootstrap() error {
	id := *m.identity.Load()
	switch {
	case id.Joined:
		m.warnIfPeersDiffer()
		return nil
	case len(id.Members) > 0:
		return m.bootstrap(id)
	default:
		return m.formCluster(m.ctx)
	}
}

// formCluster polls the configured peers until this node has formed a cluster with them, or has joined theirs.
//
// The node decides on the founding members when, in one round, all peers have reported an empty directory and the same
// peer list. All nodes that decide arrive at the same members, because a directory's instance ID never changes. Once one
// node has decided, the others can also join through its raft configuration: see joinExisting and requestRejoin.
//
// If a directory is emptied between its responses to two peers, those form two different clusters. At most one of them
// has a quorum.
func (m *members) formCluster(ctx context.Context) error {
	for {
		replies := m.askPeers(ctx)
		done, waiting, err := m.tryFormCluster(ctx, replies)
		if done || err != nil {
			return err
		}
		reason := strings.Join(waiting, "; ")
		m.waitReason.Store(&memberProblem{m.formCode(replies), reason})
		m.logLimiter.Say(reason, func() { m.logger.Info("waiting to join a cluster", "for", reason) })
		if err := sleep.For(ctx, formRetryInterval); err != nil {
			return err
		}
	}
}

// formCode returns the code for a round of formCluster that has formed no cluster. The object store is the cause if no peer belongs to a
// cluster, and Config.MayForm has failed on this node or on a peer.
func (m *members) formCode(replies []peerReply) problem.Code {
	isMember := func(r peerReply) bool { return r.err == nil && r.Cluster != peer.ClusterID{} }
	mayNotForm := func(r peerReply) bool { return r.err == nil && r.MayNotForm }
	switch {
	case slices.ContainsFunc(replies, isMember):
		return problem.NotJoined
	case m.formError != nil:
		return problem.CodeOf(m.formError, problem.NotJoined)
	case slices.ContainsFunc(replies, mayNotForm):
		return problem.WaitingForStore
	}
	return problem.NotJoined
}

// peerReply is a peer's report, or the error that prevented it.
type peerReply struct {
	peer Peer
	*nodeReport
	err error
}

// describeError returns why the peer did not respond, with advice if the connection could not be made.
func (r *peerReply) describeError() string {
	var dial *net.OpError
	if errors.As(r.err, &dial) && dial.Op == "dial" {
		return fmt.Sprintf("%s: is unreachable at %s (%v): start it there, or correct the peers", r.peer.ID, r.peer.Addr, dial.Err)
	}
	return fmt.Sprintf("%s: %v", r.peer.ID, r.err)
}

// askPeers requests the reports of all other configured peers in parallel.
func (m *members) askPeers(ctx context.Context) []peerReply {
	others := slices.DeleteFunc(slices.Clone(m.config.Peers), func(p Peer) bool { return p.ID == m.config.NodeID })
	return inParallel(others, func(p Peer) peerReply {
		response, err := m.askAddr(ctx, p, controlRequest{Verb: verbReport})
		return peerReply{p, response.Report, err}
	})
}

// SurveyPeers queries the other configured peers once. allEmpty reports whether each of them responded, belongs to no
// cluster, and was started with the same peers. withState is the ID of a peer that belongs to a cluster, if any does.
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

// tryFormCluster evaluates one round of replies. It forms a new cluster if all peers are empty and agree, and tries to
// join if some belong to one cluster. If done is false, waiting lists the reasons.
func (m *members) tryFormCluster(ctx context.Context, replies []peerReply) (done bool, waiting []string, err error) {
	clusters := map[peer.ClusterID][]string{}
	members := []datadir.Member{{ID: m.config.NodeID, Addr: m.advertised, Instance: m.identity.Load().Instance}}
	for _, r := range replies {
		switch {
		case r.err != nil:
			waiting = append(waiting, r.describeError())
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
		return false, describeClusters(clusters), nil
	case len(clusters) == 1:
		return m.joinExisting(ctx, replies, waiting)
	case len(waiting) > 0:
		return false, waiting, nil
	}
	id := *m.identity.Load()
	id.Form(members)
	return true, nil, m.bootstrap(id)
}

// checkMayForm calls Config.MayForm, and returns its error as a reason to wait. The result is also published in this
// node's report, so that the peers wait too. That is necessary because once a peer has formed a cluster, this node joins
// it without calling MayForm.
func (m *members) checkMayForm(ctx context.Context) []string {
	if m.config.MayForm == nil {
		return nil
	}
	err := m.config.MayForm(ctx)
	m.formError = err
	m.mayForm.Store(err == nil)
	if err != nil {
		return []string{err.Error()}
	}
	return nil
}

// describeClusters returns one line for each cluster that some of the peers belong to.
func describeClusters(clusters map[peer.ClusterID][]string) (waiting []string) {
	for cluster, names := range clusters {
		slices.Sort(names)
		waiting = append(waiting,
			fmt.Sprintf("%s: belongs to cluster %s; the peers belong to different clusters", strings.Join(names, ", "), cluster))
	}
	slices.Sort(waiting)
	return waiting
}

// bootstrap makes this node a founding member of the cluster that id describes.
func (m *members) bootstrap(id datadir.Identity) error {
	// The three steps are ordered so that a crash between any two is safe. First, node.json fixes the members, so that a
	// restart cannot decide on different ones. Second, the log gets its first entry: their configuration, which is
	// identical on all founders. Only then is the new identity published, and other nodes admitted.
	m.identityMu.Lock()
	err := id.Save(m.config.DataDir)
	m.identityMu.Unlock()
	if err != nil {
		return err
	}
	if err := m.bootstrapLog(&id); err != nil {
		return err
	}
	return m.markJoined(id)
}

// bootstrapLog writes the first log entry, a configuration in which all founders are voters. It is idempotent.
func (m *members) bootstrapLog(id *datadir.Identity) error {
	var servers []raft.Server
	for _, founder := range id.Members {
		servers = append(servers,
			raft.Server{Suffrage: raft.Voter, ID: peer.ServerID(founder.ID, founder.Instance), Address: raft.ServerAddress(founder.Addr)})
	}
	err := m.raft.BootstrapCluster(raft.Configuration{Servers: servers}).Error()
	if errors.Is(err, raft.ErrCantBootstrap) { // already written before a crash
		return nil
	}
	return err
}

// markJoined saves and publishes id with Joined set, which records that the log exists. From then on, checkLog treats an
// empty log as lost. A Corrupt mark that was set in the meantime is kept.
func (m *members) markJoined(id datadir.Identity) error {
	err := m.updateIdentity(func(now *datadir.Identity) {
		id.Corrupt = now.Corrupt
		id.Joined = true
		*now = id
	})
	if err != nil {
		return err
	}
	m.waitReason.Store(nil)
	m.logger.Info("joined the cluster", "cluster", id.Cluster.String())
	return nil
}

// warnIfPeersDiffer logs a warning if Config.Peers differs from the actual members.
func (m *members) warnIfPeersDiffer() {
	members := peersOf(m.servers())
	if len(m.config.Peers) > 0 && len(members) > 0 && !samePeers(m.config.Peers, members) {
		m.logger.Warn("the configured peers differ from the cluster membership; they are only used for discovery",
			"configured", peerList(m.config.Peers), "members", peerList(members))
	}
}

// samePeers reports whether a and b have the same IDs and addresses, in any order.
func samePeers(a, b []Peer) bool { return peerList(a) == peerList(b) }

// peerList formats peers as the command line takes them, sorted by ID.
func peerList(peers []Peer) string {
	return peer.FormatList(slices.SortedFunc(slices.Values(peers), func(a, b Peer) int { return strings.Compare(a.ID, b.ID) }))
}

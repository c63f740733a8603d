package raftnode

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/store"
)

// adopt is for a node with an empty directory whose peers have formed a cluster.
// It takes part when a peer's configuration holds this very directory, as a voter
// that missed the forming or as a learner; asks to be taken back when it holds
// another one under this name; else waits to be added. The silent ones are peers
// that gave no answer, and why.
func (m *members) adopt(ctx context.Context, replies []reply, silent []string) (done bool, waiting []string, err error) {
	replaced := false
	var formed []reply
	for _, r := range replies {
		if r.err != nil || r.Cluster == (peer.ClusterID{}) {
			continue
		}
		formed = append(formed, r)
		for _, s := range r.Servers {
			if s.ID == m.id() {
				return true, nil, m.adoptCluster(r.Cluster, latestDoubt(r.Cluster, replies))
			}
			replaced = replaced || peer.NameOf(s.ID) == m.config.NodeID
		}
	}
	if !replaced {
		return false, []string{fmt.Sprintf("%s: %s is not a member yet: run cpnode cluster join %s=%s",
			names(formed), m.config.NodeID, m.config.NodeID, m.advertised)}, nil
	}
	return false, slices.Concat(m.lost(replies), m.requestRejoin(ctx, formed), silent), nil
}

// adoptCluster makes the node part of a cluster that others formed. Its log begins
// empty: that it once existed is told by a term, which raft itself only moves on.
func (m *members) adoptCluster(cluster peer.ClusterID, doubt *store.TierDoubt) error {
	if err := m.log.KeepTerm(1); err != nil {
		return err
	}
	id := *m.identity.Load()
	id.Cluster = cluster
	id.Doubt = doubt
	return m.joined(id)
}

// latestDoubt is the latest note that the members of a cluster have.
func latestDoubt(cluster peer.ClusterID, replies []reply) (latest *store.TierDoubt) {
	for _, r := range replies {
		if r.err == nil && r.Cluster == cluster && r.Doubt != nil && (latest == nil || r.Doubt.Index > latest.Index) {
			latest = r.Doubt
		}
	}
	return latest
}

// requestRejoin asks the leader to take this node back in place of the directory that it
// had before. It need not be one of the peers that this node was started with.
func (m *members) requestRejoin(ctx context.Context, formed []reply) (waiting []string) {
	var all []Peer
	for _, r := range formed {
		all = append(all, r.peer)
	}
	for _, r := range formed {
		known := func(p Peer) bool { return p.ID == peer.NameOf(r.Leader) }
		if leader, ok := r.leader(); ok && !slices.ContainsFunc(all, known) {
			all = append(all, leader)
		}
	}
	for _, p := range all {
		said, err := m.askAddr(ctx, p, controlRequest{Verb: verbReadmit})
		switch {
		case err != nil:
			waiting = append(waiting, fmt.Sprintf("%s: %v", p.ID, err))
		case said.Error != nil:
			waiting = append(waiting,
				fmt.Sprintf("%s: %s has lost its data and requests to rejoin: %s", p.ID, m.config.NodeID, said.Error.Message))
		default:
			waiting = append(waiting, fmt.Sprintf("%s: is re-adding %s", p.ID, m.config.NodeID))
		}
	}
	return waiting
}

// lost says how many voters have lost their data, when the others are too few to
// elect a leader who could take them back.
func (m *members) lost(replies []reply) []string {
	present := map[string]peer.InstanceID{m.config.NodeID: m.identity.Load().Instance}
	servers := map[raft.ServerID]bool{}
	for _, r := range replies {
		if r.err != nil {
			continue
		}
		present[r.peer.ID] = r.Instance
		for _, s := range r.Servers {
			servers[s.ID] = servers[s.ID] || s.Voter
		}
	}
	all := 0
	gone := 0
	for id, voter := range servers {
		if !voter {
			continue
		}
		all++
		if instance, answers := present[peer.NameOf(id)]; answers && instance.String() != peer.InstanceOf(id) {
			gone++
		}
	}
	if all-gone > all/2 {
		return nil
	}
	return []string{fmt.Sprintf("%d of %d voters have lost their data: see cpnode recover", gone, all)}
}

func names(replies []reply) string {
	var all []string
	for _, r := range replies {
		all = append(all, r.peer.ID)
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

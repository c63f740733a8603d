package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/internal/storeretry"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/server/internal/storehealth"
)

const peerRetry = 500 * time.Millisecond

// errNotLost ends an automatic restore. The node starts as any empty one, and does not try again: it would otherwise
// take a running cluster over at that cluster's next outage.
var errNotLost = errors.New("restore.cluster.id is ignored")

// restores reports whether this node is the one that restores: that with the greatest ID. A StatefulSet updates that pod
// first, and no other until it is ready.
func (c *Config) restores() bool {
	return c.RestoreClusterID != "" && !slices.ContainsFunc(c.Node.Peers, func(p raftnode.Peer) bool { return p.ID > c.Node.NodeID })
}

func (c *Config) validateRestore() error {
	if c.RestoreClusterID != "" && !c.archives() {
		return errors.New("restore.cluster.id: requires the lost cluster's object store, and archive.enable")
	}
	return nil
}

// restoreIfLost fills an empty data directory from the archive: see Config.RestoreClusterID.
func (s *Server) restoreIfLost(ctx context.Context) error {
	if !s.config.restores() {
		return nil
	}
	unused, err := datadir.ClearUnused(s.config.Node.DataDir)
	if err != nil || !unused {
		return err
	}
	switch err := s.restore(storeretry.Patient(ctx)); {
	case errors.Is(err, errNotLost):
		s.logger.Warn(err.Error())
	case err != nil:
		return fmt.Errorf("restore.cluster.id: %w", err)
	}
	return nil
}

func (s *Server) restore(ctx context.Context) error {
	self, err := s.awaitEmptyPeers(ctx)
	if err != nil {
		return err
	}
	before, err := s.lostArchive(ctx)
	if err != nil {
		return err
	}
	if _, err := datadir.ClearUnused(s.config.Node.DataDir); err != nil {
		return err
	}
	s.logger.Info("all nodes are empty: replaying the archive", "cluster", before.ClusterID)
	report, point, err := archive.Restore(ctx, archive.RestoreOptions{
		Source:  archive.Source{Objects: s.objects},
		Confirm: func(archive.Point) error { return s.confirmLost(ctx, before) },
	}, s.config.Node.DataDir, self)
	if err != nil {
		return err
	}
	s.logger.Warn("restored from the archive; cpnode check --objects verifies the records", "from", point.ClusterID,
		"cluster", report.ClusterID, "index", point.Index, "last_change", time.UnixMilli(point.TimeMs).UTC())
	return nil
}

// awaitEmptyPeers runs a node that never forms a cluster, to ask the peers over their authenticated transport.
func (s *Server) awaitEmptyPeers(ctx context.Context) (self raftnode.Peer, err error) {
	c := s.config.raftConfig()
	c.Logger, c.Registerer = s.logger, nil
	c.MayForm = func(context.Context) error {
		return errors.New("this node restores once all peers respond and are empty")
	}
	node, err := raftnode.Open(c)
	if err != nil {
		return self, s.explainOpen(err)
	}
	defer func() { err = errors.Join(err, node.Close()) }()
	for {
		switch allEmpty, withState := node.SurveyPeers(ctx); {
		case withState != "":
			return self, fmt.Errorf("%w: node %s has state", errNotLost, withState)
		case allEmpty:
			return raftnode.Peer{ID: c.NodeID, Addr: node.RaftAdvertised()}, nil
		}
		if err := sleep.For(ctx, peerRetry); err != nil {
			return self, err
		}
	}
}

// lostArchive describes the archive of the cluster to restore, which must own the prefix.
func (s *Server) lostArchive(ctx context.Context) (owner archive.Summary, _ error) {
	all, err := archive.Inspect(ctx, s.objects)
	if err != nil {
		return owner, err
	}
	if len(all) == 0 { // an empty cluster must not pass for the restored one
		return owner, errors.New("the object store prefix has no archive: correct it, or unset this key to form a new cluster")
	}
	owner = all[len(all)-1]
	if owner.ClusterID != s.config.RestoreClusterID {
		return owner, fmt.Errorf("%w: cluster %s owns the prefix, not %s", errNotLost, owner.ClusterID, s.config.RestoreClusterID)
	}
	return owner, nil
}

// confirmLost is the last step before the claim. Empty peers prove nothing about a cluster that runs elsewhere.
func (s *Server) confirmLost(ctx context.Context, before archive.Summary) error {
	s.logger.Info("waiting to see whether a node of the lost cluster is still running", "cluster", before.ClusterID)
	responded, err := storehealth.CallRoll(ctx, s.objects, before.ClusterID, s.config.StoreProbeInterval)
	if err != nil {
		return err
	}
	after, err := s.lostArchive(ctx)
	if err != nil {
		return err
	}
	if responded || after.Tail != before.Tail { // releases before 0.4.0 know no roll call
		return fmt.Errorf("%w: cluster %s is running or being restored elsewhere; to replace it, stop it and restart this node",
			errNotLost, before.ClusterID)
	}
	return nil
}

// joinPeers adds the empty peers to a cluster that has replaced the lost one, and returns once all are members.
func (s *Server) joinPeers(ctx context.Context) {
	for {
		status := s.node.Status()
		missing := slices.DeleteFunc(slices.Clone(s.config.Node.Peers), func(p raftnode.Peer) bool {
			return slices.ContainsFunc(status.Peers, func(member raftnode.Peer) bool { return member.ID == p.ID })
		})
		if len(missing) == 0 || status.ClusterID == s.config.RestoreClusterID {
			return
		}
		for _, p := range missing {
			if _, err := s.node.Join(ctx, p); err != nil {
				s.logger.Debug("a peer has not joined the restored cluster yet", "peer", p.ID, "error", err)
			}
		}
		if sleep.For(ctx, peerRetry) != nil {
			return
		}
	}
}

package server

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/archive/liveness"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/words"
	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/internal/storeio/storeretry"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/server/internal/storehealth"
)

const peerRetry = 500 * time.Millisecond

// notLost ends an automatic restore. The node starts as any empty one, and does not try again, also after a restart: it
// would otherwise take a running cluster over at that cluster's next outage.
type notLost string

func (n notLost) Error() string { return "restore.cluster.id is ignored: " + string(n) }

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
	dir := s.config.Node.DataDir
	if !s.config.restores() {
		return datadir.RemoveRestoreNote(dir)
	}
	unused, err := datadir.ClearUnused(dir)
	if err != nil {
		return err
	}
	if !unused {
		return datadir.RemoveRestoreNote(dir)
	}
	note, err := datadir.ReadRestoreNote(dir, s.config.RestoreClusterID)
	if err == nil && note.Stale == "" {
		err = s.restore(storeretry.Patient(ctx), &note)
	}
	if why, stale := errors.AsType[notLost](err); stale {
		note.Stale = fmt.Sprintf("at %s, %s", time.Now().UTC().Format(time.RFC3339), string(why))
		err = note.Save(dir)
	}
	if err != nil {
		return fmt.Errorf("restore.cluster.id: %w", err)
	}
	if note.Stale != "" {
		s.restoreIgnored = fmt.Errorf("%w; to enable it again, stop that cluster, start this node once without the key or delete %s, "+
			"and then start it with the key", notLost(note.Stale), filepath.Join(dir, datadir.RestoreNoteFile))
		s.logger.Warn(s.restoreIgnored.Error())
	}
	return nil
}

// explainRefusalToForm keeps an empty node from advising to set restore.cluster.id to the value that it has.
func (s *Server) explainRefusalToForm(mayForm func(context.Context) error) func(context.Context) error {
	lost := s.config.RestoreClusterID
	return func(ctx context.Context) error {
		err := mayForm(ctx)
		owned, hasCode := errors.AsType[*problem.Error](err)
		switch {
		case !hasCode || lost == "" || owned.Owner != lost:
			return err
		case s.restoreIgnored != nil:
			return owned.Code.Errorf("cluster %s owns its object store prefix, and %w", lost, s.restoreIgnored)
		}
		return owned.Code.Errorf("cluster %s owns its object store prefix, and restore.cluster.id names it: the node with the greatest "+
			"ID restores it, or reports why it does not", lost)
	}
}

// explainNoLeader adds why a member has not recovered its cluster to the reason for which it is not ready.
func (s *Server) explainNoLeader(err error) error {
	if s.restoreIgnored == nil {
		return err
	}
	if status := s.node.Status(); status.LeaderID != "" || status.ClusterID != s.config.RestoreClusterID {
		return err
	}
	return fmt.Errorf("%w; %w", err, s.restoreIgnored)
}

func (s *Server) restore(ctx context.Context, note *datadir.RestoreNote) error {
	self, err := s.awaitEmptyPeers(ctx)
	if err != nil {
		return err
	}
	before, err := s.lostArchive(ctx, note)
	if err != nil {
		return err
	}
	dir := s.config.Node.DataDir
	if _, err := datadir.ClearUnused(dir); err != nil {
		return err
	}
	s.logger.Info("all nodes are empty: replaying the archive", "cluster", before.ClusterID)
	var choice error // that only the operator can make
	confirmed := false
	var source *liveness.Source
	defer func() {
		if source != nil {
			source.Close()
		}
	}()
	report, point, err := archive.Restore(ctx, archive.RestoreOptions{
		Objects: s.objects,
		OnLoss: func(loss archive.Loss) error {
			choice = s.weighLoss(loss)
			if confirmed {
				return choice
			}
			return nil // a cluster that still runs must disarm the key, whatever its bucket lacks
		},
		BeforeClaim: func(t archive.Takeover) error {
			if err := s.confirmLost(ctx, note, before, self, t.FormerNodes); err != nil {
				return err
			}
			if before.Copy != nil && s.config.Objects == nil {
				if source, err = s.checkSource(ctx, &before, self); err != nil {
					return err
				}
			}
			if choice != nil {
				return choice
			}
			confirmed = true
			// The note comes first, so that a restart recognizes the claim whenever the restore is interrupted.
			note.Claims = append(note.Claims, t.ClusterID)
			return note.Save(dir)
		},
	}, dir, self)
	if err != nil {
		return err
	}
	s.logger.Warn("restored from the archive; cpnode check --objects verifies the records", "from", point.ClusterID,
		"cluster", report.ClusterID, "index", point.Index, "last_change", time.UnixMilli(point.TimeMs).UTC())
	if before.Copy != nil {
		s.endSource(ctx, source, &before, report.ClusterID)
	}
	return datadir.RemoveRestoreNote(dir)
}

// weighLoss returns an error if missing objects leave a choice between two states. The node then does not start, and looks again
// at its next start, so a copy that is still catching up needs no operator.
func (s *Server) weighLoss(loss archive.Loss) error {
	since := time.UnixMilli(loss.SinceMs).UTC()
	if loss.Complete == nil {
		s.logger.Warn("objects are missing, and no state in the window has all of its objects: some records will be unreadable",
			"objects", loss.Objects, "oldest", since)
		return nil
	}
	back := time.Duration(max(0, loss.At.TimeMs-loss.Complete.TimeMs)) * time.Millisecond
	return fmt.Errorf("nothing is restored, because the newest state is missing %s, the oldest from %s: start this node again once "+
		"the store is complete, or run cpnode restore --from-bucket on its empty data directory, either with --to %d, "+
		"which loses the last %s and %s, or with --allow-missing-objects, which leaves those objects' records unreadable "+
		"unless repair.copy.url names a mirror's copy from which the cluster can repair the objects",
		words.Counted(loss.Objects, "object"), since.Format(time.RFC3339), loss.Complete.Index,
		back, words.Counted(loss.LaterOffsets, "offset"))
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
			return self, notLost("node " + withState + " had state")
		case allEmpty:
			return raftnode.Peer{ID: c.NodeID, Addr: node.RaftAdvertised()}, nil
		}
		if err := sleep.For(ctx, peerRetry); err != nil {
			return self, err
		}
	}
}

// lostArchive describes the archive of the cluster to restore. The newest claim must be that cluster's, or that of an
// interrupted restore of this node. It drops all other claims from the note, which bounds it.
func (s *Server) lostArchive(ctx context.Context, note *datadir.RestoreNote) (archive.Summary, error) {
	all, err := archive.Inspect(ctx, s.objects)
	if err != nil {
		return archive.Summary{}, err
	}
	if len(all) == 0 { // an empty cluster must not pass for the restored one
		return archive.Summary{}, errors.New("the object store prefix has no archive: correct it, or unset this key to form a new cluster")
	}
	owner := all[len(all)-1].ClusterID
	note.Claims = slices.DeleteFunc(note.Claims, func(claim string) bool { return claim != owner })
	lost := slices.IndexFunc(all, func(a archive.Summary) bool { return a.ClusterID == note.Cluster })
	if lost < 0 || owner != note.Cluster && len(note.Claims) == 0 {
		return archive.Summary{}, notLost(fmt.Sprintf("cluster %s owned the prefix, not %s", owner, note.Cluster))
	}
	return all[lost], nil
}

// confirmLost is the last step before the claim. Empty peers prove nothing about a cluster that runs elsewhere.
func (s *Server) confirmLost(
	ctx context.Context, note *datadir.RestoreNote, before archive.Summary, self raftnode.Peer, formerNodes []string,
) error {
	if before.Ended && len(note.Claims) > 0 {
		s.logger.Info("continuing the interrupted restore", "cluster", before.ClusterID, "claim", note.Claims[0])
		_, err := s.lostArchive(ctx, note)
		return err
	}
	if len(formerNodes) == 0 {
		s.logger.Warn("the archive has no node addresses, so a node that is still running but cut off from the bucket cannot be " +
			"detected: stop any such node now")
	}
	return s.confirmStopped(ctx, self, formerNodes, func() (bool, error) {
		after, err := s.lostArchive(ctx, note)
		return after.Tail != before.Tail, err
	})
}

// confirmStopped is the guard of a restore and of a recovery. It returns a notLost if a node of Config.RestoreClusterID responds, at its
// former address or through the bucket, or if the archive has grown by the end.
func (s *Server) confirmStopped(ctx context.Context, self raftnode.Peer, formerNodes []string, hasGrown func() (bool, error)) error {
	cluster := s.config.RestoreClusterID
	s.logger.Info("waiting to see whether a node of the lost cluster is still running", "cluster", cluster)
	options, err := s.peerOptions(self)
	if err != nil {
		return err
	}
	check := liveness.Check{
		Cluster: cluster, Nodes: formerNodes, Peer: options, Objects: s.objects,
		RollCall: storehealth.RollCallWait(s.config.StoreProbeInterval), HasGrown: func(context.Context) (bool, error) { return hasGrown() },
	}
	return notLostIfRunning(check.Run(ctx))
}

// notLostIfRunning converts the evidence of a running cluster to a notLost, and returns any other error as it is.
func notLostIfRunning(err error) error {
	if running, ok := errors.AsType[*liveness.RunningError](err); ok {
		return notLost(running.Error())
	}
	return err
}

// checkSource looks for the lost cluster in the store that a mirror has copied from.
func (s *Server) checkSource(ctx context.Context, copied *archive.Summary, self raftnode.Peer) (*liveness.Source, error) {
	options, err := s.peerOptions(self)
	if err != nil {
		return nil, err
	}
	own, err := s.config.ObjectStoreWithSecret()
	if err != nil {
		return nil, err
	}
	source, err := liveness.CheckSource(ctx, own, copied, options, func(time.Duration) {})
	return source, notLostIfRunning(err)
}

// endSource tries to end the cluster that a mirror has copied here, and logs the outcome. source may be nil.
func (s *Server) endSource(ctx context.Context, source *liveness.Source, copied *archive.Summary, by string) {
	err := errors.New("the program that embeds this node supplies its object store")
	if source != nil {
		err = source.End(ctx, by)
	}
	if err == nil {
		s.logger.Info("ended the old cluster through its own object store", "source", copied.Copy.Source)
		return
	}
	s.logger.Warn("the prefix was a mirror's copy, and the old cluster was NOT ended: "+
		"run cpnode archive end --cluster "+copied.ClusterID+" on its own object store", "source", copied.Copy.Source, "error", err)
}

// peerOptions lets this node ask others who they are while it is not open.
func (s *Server) peerOptions(self raftnode.Peer) (peer.Options, error) {
	c := s.config.raftConfig()
	security, err := c.Security().Open(s.logger)
	return peer.Options{
		Security: security, Dial: c.Surroundings.Dial, Self: func() peer.Party { return peer.Party{NodeID: self.ID, Addr: self.Addr} },
	}, err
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

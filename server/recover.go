package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/internal/base/durable"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/store"
)

const (
	// silentPeerWait is short, because the nodes of an intact cluster that start together wait for each other.
	silentPeerWait = 10 * time.Second
	// recoveringFile holds the former cluster ID during a recovery, whose first step changes that of the directory.
	recoveringFile = "recovering"
)

// recoverIfLastCopy does what cpnode recover does, if this node has the only state that is left of the cluster in
// Config.RestoreClusterID. Unlike a restore, that keeps the records which are not archived. A recovery changes the cluster's ID, so
// the key cannot cause a second one.
func (s *Server) recoverIfLastCopy(ctx context.Context) error {
	c := &s.config.Node
	lost := s.config.RestoreClusterID
	id, err := datadir.Read(c.DataDir)
	if err != nil || !id.Joined { // opening the node reports the error
		return nil
	}
	marker := filepath.Join(c.DataDir, recoveringFile)
	if id.ClusterText() == lost {
		err := s.checkLastCopy(ctx)
		if err == nil {
			return s.recoverDir(ctx, marker)
		}
		s.restoreIgnored = fmt.Errorf("restore.cluster.id was ignored at this node's start: %w", err)
		s.logger.Warn(s.restoreIgnored.Error())
	}
	// No node runs while it has the marker. So a directory with the marker and a new ID has left its cluster, and nobody has joined it.
	switch begun, err := os.ReadFile(marker); {
	case errors.Is(err, fs.ErrNotExist):
		return ctx.Err()
	case err != nil:
		return err
	case lost != "" && string(begun) == lost && id.ClusterText() != lost:
		return s.recoverDir(ctx, marker)
	}
	return removeMarker(marker)
}

func (s *Server) recoverDir(ctx context.Context, marker string) error {
	c := &s.config.Node
	if err := writeMarker(marker, s.config.RestoreClusterID); err != nil {
		return fmt.Errorf("restore.cluster.id: %w", err)
	}
	report, err := raftnode.RecoverDir(ctx, c.Child, c.DataDir, c.Peers, false)
	if err != nil {
		return fmt.Errorf("restore.cluster.id: %w", err)
	}
	s.logger.Warn("recovered from this node's data, because all other nodes are empty", "from", s.config.RestoreClusterID,
		"cluster", report.NewClusterID, "index", report.LastIndex)
	return removeMarker(marker)
}

// writeMarker does not truncate the file, because a repeated recovery must not lose it in a crash.
func writeMarker(path, cluster string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(cluster)
	return errors.Join(err, f.Sync(), f.Close(), durable.Sync(durable.Machine, filepath.Dir(path)))
}

func removeMarker(path string) error {
	return errors.Join(os.Remove(path), durable.Sync(durable.Machine, filepath.Dir(path)))
}

// checkLastCopy returns nil only if the cluster cannot have a quorum, and neither a node nor the archive has more of its log.
func (s *Server) checkLastCopy(ctx context.Context) error {
	c := &s.config.Node
	self := slices.IndexFunc(c.Peers, func(p raftnode.Peer) bool { return p.ID == c.NodeID })
	if self < 0 {
		return errors.New("peers does not list this node and the other members")
	}
	empty, err := s.findEmptyPeers(ctx, c.Peers[self])
	if err != nil {
		return err
	}
	own, err := raftnode.RecoverDir(ctx, c.Child, c.DataDir, c.Peers, true)
	if err != nil {
		return err
	}
	if own.Removed {
		return errors.New("this node was removed from that cluster: empty its data directory too, to restore from the archive")
	}
	others := slices.DeleteFunc(own.Members, func(m datadir.RecoverMember) bool { return m.ID == c.NodeID })
	if !slices.ContainsFunc(others, func(m datadir.RecoverMember) bool { return m.Voter }) {
		return errors.New("this node is the only voter, so the cluster has not lost its quorum")
	}
	var formerNodes []string
	for _, m := range others {
		if m.Addr != "" {
			formerNodes = append(formerNodes, m.Addr)
		}
		switch instance, isPeer := empty[m.ID]; {
		case !isPeer:
			return fmt.Errorf("the member %s is not among the peers, and may have state: add it, or use cpnode recover", m.ID)
		case instance == m.Instance:
			return fmt.Errorf("node %s has not lost its data directory, and joins automatically", m.ID)
		}
	}
	origin := store.RestoreOrigin{ClusterID: s.config.RestoreClusterID, Term: own.LastTerm, Index: own.LastIndex}
	ahead, _, err := archive.Ahead(ctx, s.objects, origin)
	if err != nil {
		return fmt.Errorf("the archive cannot be compared with this node (%w): restart the node once the comparison is possible", err)
	}
	if ahead {
		return errors.New("the archive has writes that this node lacks: to restore from it, start all nodes with empty data directories")
	}
	// The empty peers have the members' names, but the members themselves may still run elsewhere.
	err = s.confirmStopped(ctx, c.Peers[self], formerNodes, func() (bool, error) {
		ahead, _, err := archive.Ahead(ctx, s.objects, origin)
		return ahead, err
	})
	if why, isRunning := errors.AsType[notLost](err); isRunning {
		return errors.New(string(why))
	}
	return err
}

// findEmptyPeers returns the instance IDs of the other peers by their names, or an error unless all respond and are empty.
func (s *Server) findEmptyPeers(ctx context.Context, self raftnode.Peer) (map[string]string, error) {
	c := &s.config.Node
	options, err := s.peerOptions(self)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, silentPeerWait)
	defer cancel()
	empty := map[string]string{}
	var silentBefore error
	for {
		var silent error
		for _, p := range c.Peers {
			if p.ID == c.NodeID {
				continue
			}
			switch other, err := peer.Identify(ctx, p.Addr, options); {
			case err != nil || other.NodeID != p.ID:
				silent = cmp.Or(silent, // it may have used up the time of the others
					fmt.Errorf("node %s did not respond at %s, and may have state: restart this node once it runs", p.ID, p.Addr))
			case other.Cluster != peer.ClusterID{}:
				return nil, fmt.Errorf("node %s had state too: if the quorum is permanently lost, empty all data directories except the "+
					"most up-to-date one, and then restart its node", p.ID)
			default:
				empty[p.ID] = other.Instance.String()
			}
		}
		if silent == nil {
			return empty, nil
		}
		if ctx.Err() != nil { // the round was cut short, so it may blame a node that responds
			return nil, cmp.Or(silentBefore, silent)
		}
		silentBefore = silent
		sleep.For(ctx, peerRetry)
	}
}

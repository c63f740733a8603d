package datadir

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/fsm"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/raftnode/raftlog"
	"github.com/cpnode/cpnode/store"
)

// RecoverReport describes the directory from which a cluster that has lost its quorum is recovered, and the result.
type RecoverReport struct {
	NodeID       string `json:"node_id"`
	ClusterID    string `json:"cluster_id"`
	LastIndex    uint64 `json:"last_index"` // the last index in the log, the snapshot or the state
	LastTerm     uint64 `json:"last_term"`  // the term of that entry
	CurrentTerm  uint64 `json:"current_term"`
	AppliedIndex uint64 `json:"applied_index"` // everything up to here was committed
	// SnapshotIndex is the index of the newest snapshot, or 0 if there is none.
	SnapshotIndex uint64 `json:"snapshot_index"`
	// Members is the latest configuration, committed or not.
	Members []RecoverMember `json:"members"`
	// Uncertain is how many entries after AppliedIndex may not have been committed. Recovery commits them. Entries that
	// the lost nodes committed after LastIndex are lost, and their number cannot be determined from this directory.
	Uncertain uint64 `json:"uncertain_entries"`
	// Forked means that the cluster has found archived entries that are missing from this log, however long the log is.
	Forked bool `json:"forked,omitempty"`
	// Removed means that this node had been removed from the cluster, so it lacks everything committed since.
	Removed    bool `json:"removed,omitempty"`
	stateAhead bool // the state is ahead of the log, so the log is ignored

	// NewInstance and NewClusterID are the node's new identity. They are empty for a dry run.
	NewInstance  string `json:"new_instance,omitempty"`
	NewClusterID string `json:"new_cluster_id,omitempty"`
	// RaisedFrom is the feature level of the state, if the recovery has raised that level to ops.PreviousFeatureLevel.
	RaisedFrom uint64 `json:"raised_from_level,omitempty"`
}

// RecoverMember is one member of the former configuration.
type RecoverMember struct {
	ID       string `json:"id"`
	Instance string `json:"instance"` // 32 hexadecimal digits
	Addr     string `json:"addr"`     // empty if it was still waiting to replace another directory
	Voter    bool   `json:"voter"`
}

// Recover turns the directory of a stopped node into a new cluster, for when a quorum of the voters is permanently lost.
// With dryRun, it only reports.
//
// The node becomes the only voter. It gets a new instance ID and cluster ID, so that old members which return are
// rejected. The other peers become placeholder learners, each of which is replaced when that node starts with an empty
// directory. peers must include this node; if it is empty, the cluster is this node alone, at its former address.
//
// An interrupted recovery must be run again with peers, because the node has already left its cluster.
//
// The error is raftlog.ErrLocked while the node is running, ErrNotDataDir, raftlog.ErrDamaged, raftlog.ErrLost,
// store.ErrCorrupt (also if node.json marks the state as corrupt), or describes invalid peers.
func Recover(
	ctx context.Context, child store.Child, dir string, peers []peer.Peer, dryRun bool, gap GapOptions,
) (r RecoverReport, err error) {
	id, lock, err := lockStopped(dir)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	switch {
	case !id.Joined:
		return r, fmt.Errorf("%w: %s was never part of a cluster; there is nothing to recover", ErrNotDataDir, dir)
	case id.Corrupt != "": // the next start would discard the state, with no other node to fetch one from
		return r, fmt.Errorf("%w: the node was about to replace its state, because: %s; to recover from this node anyway, see Diverged "+
			"cluster in docs/operating.md",
			store.ErrCorrupt, id.Corrupt)
	}
	if r, err = examine(ctx, child, dir, &id); err != nil || dryRun {
		return r, err
	}
	next, servers, err := recoveredIdentity(&id, r.Members, peers)
	if err != nil {
		return r, err
	}
	// The new identity is saved first. The next step commits entries that the old cluster may not have committed, so
	// from here on the directory must never rejoin that cluster, even after a crash.
	next.Doubt = rollbackNoteForAll(r.LastIndex)
	if err := next.Save(dir); err != nil {
		return r, err
	}
	doubt, err := rewriteMembers(child, dir, &r, next.Cluster, servers, gap)
	if err == nil {
		next.Doubt = doubt
		err = next.Save(dir)
	}
	if err != nil {
		return r, fmt.Errorf("the node has left its cluster and is not recovered yet; run it again, with peers: %w", err)
	}
	r.NewInstance = next.Instance.String()
	r.NewClusterID = next.Cluster.String()
	return r, nil
}

// examine verifies the directory and builds its report. It changes nothing.
func examine(ctx context.Context, child store.Child, dir string, id *Identity) (RecoverReport, error) {
	found, err := checkLocked(ctx, child, dir, id)
	if err != nil {
		return RecoverReport{}, err
	}
	r := RecoverReport{
		NodeID: id.NodeID, ClusterID: id.Cluster.String(), CurrentTerm: found.Log.CurrentTerm,
		AppliedIndex: found.State.AppliedIndex, SnapshotIndex: found.SnapshotIndex, Removed: id.Removed, Forked: found.State.Forked,
	}
	if err := found.Err(); err != nil {
		return r, err
	}
	at, err := snapshotPosition(dir, r.AppliedIndex)
	if err != nil {
		return r, err
	}
	servers, err := r.readLog(filepath.Join(dir, LogFile), at, found.State.AppliedTerm)
	for _, s := range servers {
		r.Members = append(r.Members, RecoverMember{peer.NameOf(s.ID), peer.InstanceOf(s.ID), peer.AddrOf(s), s.Suffrage == raft.Voter})
	}
	if r.LastIndex > r.AppliedIndex {
		r.Uncertain = r.LastIndex - r.AppliedIndex
	}
	return r, err
}

// ReadEntry returns the Raft log entry of a stopped node at an index, or nil if the log does not have the entry.
func ReadEntry(dir string, index uint64) (_ *raft.Log, err error) {
	_, lock, err := lockStopped(dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	log, err := raftlog.Read(filepath.Join(dir, LogFile))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	var entry raft.Log
	if err = log.GetLog(index, &entry); errors.Is(err, raft.ErrLogNotFound) {
		return nil, nil
	}
	return &entry, err
}

// snapshotPosition returns the position of the newest sync record that matches the state, or the zero value if there is
// none.
func snapshotPosition(dir string, applied uint64) (fsm.Position, error) {
	record, ok, err := store.NewestRecord(filepath.Join(dir, StateFile), applied)
	if err != nil || !ok {
		return fsm.Position{}, err
	}
	return fsm.DecodePosition(record.Part)
}

// readLog scans the log after the snapshot position at. It sets LastIndex, LastTerm and stateAhead, and returns the
// latest configuration.
func (r *RecoverReport) readLog(path string, at fsm.Position, appliedTerm uint64) (_ []raft.Server, err error) {
	log, err := raftlog.Read(path)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	servers := at.Configuration.Servers
	r.LastIndex = at.Index
	r.LastTerm = at.Term
	// A state that came from another node can be ahead of the log, and the log can hold uncommitted entries at the same
	// indexes. The log is used only if it has the state's last entry with the same term, which by Raft's log matching
	// property makes it the same history. Otherwise everything after the snapshot is ignored.
	r.stateAhead = r.AppliedIndex > at.Index
	err = log.Each(at.Index+1, func(entry *raft.Log) error {
		if entry.Type == raft.LogConfiguration {
			servers = raft.DecodeConfiguration(entry.Data).Servers
		}
		r.LastIndex = entry.Index
		r.LastTerm = entry.Term
		if entry.Index == r.AppliedIndex && entry.Term == appliedTerm {
			r.stateAhead = false
		}
		return nil
	})
	if r.stateAhead {
		r.LastIndex = r.AppliedIndex
		r.LastTerm = appliedTerm
		servers = at.Configuration.Servers
	}
	return servers, err
}

// recoveredIdentity returns the node's new identity, and the configuration of the new cluster.
func recoveredIdentity(id *Identity, members []RecoverMember, peers []peer.Peer) (Identity, []raft.Server, error) {
	next := *id
	next.Members = nil
	next.Removed = false
	rand.Read(next.Instance[:]) // never fails
	h := sha256.Sum256([]byte(id.Cluster.String() + "\n" + next.Instance.String() + "\n"))
	copy(next.Cluster[:], h[:])
	if len(peers) == 0 {
		for _, m := range members {
			if m.Instance == id.Instance.String() && m.Addr != "" {
				peers = []peer.Peer{{ID: id.NodeID, Addr: m.Addr}}
			}
		}
	}
	if len(peers) == 0 {
		return next, nil, errors.New("peers: is required: the node does not know its former raft address")
	}
	if err := peer.CheckList(peers, id.NodeID); err != nil {
		return next, nil, fmt.Errorf("Peers: %w", err)
	}
	var servers []raft.Server
	for _, p := range peers {
		if p.ID == id.NodeID {
			servers = append(servers, raft.Server{Suffrage: raft.Voter, ID: next.ServerID(), Address: raft.ServerAddress(p.Addr)})
		} else { // a placeholder with the zero instance ID, which the peer replaces like a lost directory
			servers = append(servers,
				raft.Server{Suffrage: raft.Nonvoter, ID: peer.ServerID(p.ID, peer.InstanceID{}), Address: raft.ServerAddress(p.Addr)})
		}
	}
	return next, servers, nil
}

// rewriteMembers applies the whole log to the state, and takes a snapshot whose configuration is servers, after which
// the log is empty. It returns the rollback note for the resulting state.
func rewriteMembers(
	child store.Child, dir string, r *RecoverReport, cluster peer.ClusterID, servers []raft.Server, gap GapOptions,
) (doubt *store.TierDoubt, err error) {
	state, err := store.Open(filepath.Join(dir, StateFile), store.Options{Child: child, Sync: store.SyncInterval})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, state.Close()) }()
	var formerCluster peer.ClusterID
	err = state.Update(func(tx *store.WriteTx) error {
		formerCluster = tx.Meta().ClusterID
		tx.SetClusterID(cluster)
		return nil
	})
	if err != nil {
		return nil, err
	}
	machine, err := fsm.New(state, fsm.Owner{Stopped: func(error) {}, NoSpace: func(error) bool { return false }})
	if err != nil {
		return nil, err
	}
	snapshots := &Snapshots{Store: state, Stream: machine.Stream}
	log, err := raftlog.Open(filepath.Join(dir, LogFile), raftlog.Options{Kind: raftlog.WAL, Snapshots: snapshots})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	config := raft.DefaultConfig()
	config.LocalID = servers[0].ID
	config.Logger = hclog.NewNullLogger()
	if err := r.forceConfiguration(config, machine, log, snapshots, raft.Configuration{Servers: servers}); err != nil {
		return nil, err
	}
	origin := store.RestoreOrigin{ClusterID: formerCluster.String(), Term: r.LastTerm, Index: r.LastIndex}
	gaps, err := recoveredGaps(state, gap, dir)
	if err != nil {
		return nil, err
	}
	raised, err := beginLineage(state, nil, origin, gaps)
	if err != nil {
		return nil, err
	}
	r.RaisedFrom = raisedFrom(raised)
	if err := machine.Sync(); err != nil {
		return nil, err
	}
	err = state.View(func(tx *store.ReadTx) (err error) {
		doubt, err = rollbackNote(tx)
		return err
	})
	return doubt, err
}

// recoveredGaps measures the offset gaps of a recovered state, with a temporary work directory in dir.
func recoveredGaps(state *store.Store, gap GapOptions, dir string) (*gapSizer, error) {
	work := filepath.Join(dir, workDir)
	if err := os.MkdirAll(work, 0o700); err != nil { // an interrupted recovery may have left the directory
		return nil, err
	}
	gaps, err := newGapSizer(state, gap, work)
	return gaps, errors.Join(err, os.RemoveAll(work))
}

// forceConfiguration runs raft.RecoverCluster, which replays the log and takes a snapshot with the given members.
func (r *RecoverReport) forceConfiguration(
	config *raft.Config, machine *fsm.FSM, log *raftlog.Store, snapshots *Snapshots, members raft.Configuration,
) error {
	if r.stateAhead {
		if err := discardLog(machine, log, snapshots,
			fsm.Position{Index: r.LastIndex, Term: r.LastTerm, Configuration: members, ConfigurationIndex: 1}); err != nil {
			return err
		}
	}
	// A no-op entry gives the new snapshot a higher index than any earlier one. Otherwise the earlier snapshot, with the
	// old members, would remain in effect.
	mark := &raft.Log{Index: r.LastIndex + 1, Term: max(r.LastTerm, r.CurrentTerm), Type: raft.LogNoop}
	if err := errors.Join(log.KeepTerm(mark.Term), log.StoreLog(mark)); err != nil {
		return err
	}
	err := raft.RecoverCluster(config, machine, log, log, snapshots, nil, members)
	if stopped := machine.Err(); stopped != nil { // raft ignores the state machine's errors
		err = stopped
	}
	if err != nil {
		return fmt.Errorf("recover: %w", err)
	}
	return nil
}

// discardLog empties the log, and then takes a snapshot at the state's own position. Without that snapshot, the new
// cluster would reuse indexes that the state treats as already applied. In the opposite order, a crash in between would
// leave stale entries that appear to follow the state.
func discardLog(machine *fsm.FSM, log *raftlog.Store, snapshots *Snapshots, at fsm.Position) error {
	if err := log.Clear(); err != nil {
		return err
	}
	sink, err := snapshots.Create(raft.SnapshotVersionMax, at.Index, at.Term, at.Configuration, at.ConfigurationIndex, nil)
	if err != nil {
		return err
	}
	state, err := machine.Snapshot()
	if err != nil {
		return err
	}
	defer state.Release()
	return state.Persist(sink)
}

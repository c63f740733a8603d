package datadir

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/fsm"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/raftnode/raftlog"
	"github.com/cpnode/cpnode/store"
)

// RestoreReport describes the directory that Restore created.
type RestoreReport struct {
	NodeID       string `json:"node_id"`
	ClusterID    string `json:"cluster_id"` // newly generated
	Index        uint64 `json:"index"`      // index of the last log entry in the state
	Term         uint64 `json:"term"`
	Digest       string `json:"digest"`
	FeatureLevel uint64 `json:"feature_level"`
	// RaisedFrom is the feature level of the restored state, if the restore has raised that level to FeatureLevel.
	RaisedFrom uint64 `json:"raised_from_level,omitempty"`
	// FormerClusterID is the cluster whose state was restored.
	FormerClusterID string `json:"-"`
}

// Restore creates the data directory of a single-node cluster from a backup. The log continues after the backup's index.
// The cluster ID and instance ID are new, so the nodes of the original cluster reject this one. Other nodes then join
// with empty directories.
//
// dir is created, or must be empty. After an error, what was written to it is removed. The errors include ErrNotEmpty,
// raftlog.ErrLocked, and store.ErrStream or store.ErrSchema for an unusable backup.
func Restore(from io.Reader, dir string, self peer.Peer, gap GapOptions) (RestoreReport, error) {
	return RestoreFrom(backup{Reader: from}, dir, self, gap)
}

// RestoreReadOnly is like Restore, for a cluster that serves only consumers and changes nothing in the object store.
// owner is the ID of the cluster that owns the prefix; if it is empty, the backup's cluster is assumed.
func RestoreReadOnly(from io.Reader, dir string, self peer.Peer, owner string) (RestoreReport, error) {
	return RestoreFrom(backup{from, true, owner}, dir, self, GapOptions{})
}

// Origin supplies the state that RestoreFrom restores.
type Origin interface {
	// Stream calls install with a backup stream, and with the lineage of the new cluster (its origin and its relation to the
	// archive) or nil for the default. workDir is an empty directory on the same file system, which is removed afterwards.
	Stream(clusterID, workDir string, install func(io.Reader, *store.Lineage) error) error
	// Installed is given the new cluster's first state, before the directory becomes usable.
	Installed(state *Sending) error
}

// backup is the Origin of a backup file.
type backup struct {
	io.Reader
	readOnly bool
	owner    string
}

// Stream implements Origin. It installs the backup with the default lineage.
func (b backup) Stream(_, _ string, install func(io.Reader, *store.Lineage) error) error {
	return install(b.Reader, nil)
}

// Installed implements Origin. A backup file has no use for the new state.
func (backup) Installed(*Sending) error { return nil }

// workDir is a subdirectory that exists while a restore runs. If it exists and node.json does not, a restore was killed.
const workDir = "restoring"

// RestoreFrom is like Restore, but obtains the state from origin.
func RestoreFrom(origin Origin, dir string, self peer.Peer, gap GapOptions) (r RestoreReport, err error) {
	if !peer.ValidNodeID(self.ID) {
		return r, fmt.Errorf("%q is not a valid node id", self.ID)
	}
	if err := peer.ValidAddr(self.Addr, false); err != nil {
		return r, err
	}
	lock, err := LockDir(dir)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if err := removeKilledRestore(dir); err != nil {
		return r, err
	}
	if err := checkEmpty(dir); err != nil {
		return r, err
	}
	if r, err = restoreInto(origin, dir, self, gap); err != nil {
		return r, errors.Join(err, removeContents(dir))
	}
	return r, nil
}

// removeKilledRestore removes the files that a killed restore left in dir. It does nothing in any other directory.
func removeKilledRestore(dir string) (err error) {
	_, workDirErr := os.Stat(filepath.Join(dir, workDir))
	_, identityErr := os.Stat(filepath.Join(dir, IdentityFile))
	wasKilled := workDirErr == nil && errors.Is(identityErr, fs.ErrNotExist)
	if !wasKilled {
		return nil
	}
	for _, name := range []string{StateFile, StateFile + ".install", RecordsFile, LogFile, workDir} {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
	}
	return err
}

// restoreInto creates the state, the log and the identity in an empty, locked directory. The identity is written last,
// so that a node can never start on a partial restore.
func restoreInto(origin Origin, dir string, self peer.Peer, gap GapOptions) (r RestoreReport, err error) {
	id := Identity{Format: identityFormat, NodeID: self.ID, Joined: true}
	rand.Read(id.Instance[:]) // never fails
	id.Form([]Member{{self, id.Instance}})
	work := filepath.Join(dir, workDir)
	if err := os.Mkdir(work, 0o700); err != nil {
		return r, err
	}
	m, raised, err := restoreState(origin, dir, &id, self.Addr, gap)
	if err != nil {
		return r, err
	}
	if err := createEmptyLog(filepath.Join(dir, LogFile), m.AppliedTerm); err != nil {
		return r, err
	}
	return RestoreReport{
		NodeID: self.ID, ClusterID: id.Cluster.String(), Index: m.AppliedIndex, Term: m.AppliedTerm,
		Digest: m.Digest.String(), FeatureLevel: raised.To, RaisedFrom: raisedFrom(raised),
		FormerClusterID: peer.ClusterID(m.ClusterID).String(),
	}, errors.Join(id.Save(dir), os.RemoveAll(work))
}

// raisedFrom returns the former feature level, or 0 if the level has not changed.
func raisedFrom(raised ops.FeatureLevelRaised) uint64 {
	if raised.From == raised.To {
		return 0
	}
	return raised.From
}

// restoreState creates the new cluster's state file, and records the rollback in id.Doubt. It returns the metadata of the state as
// it was received.
func restoreState(
	origin Origin, dir string, id *Identity, addr string, gap GapOptions,
) (m store.Meta, raised ops.FeatureLevelRaised, err error) {
	s, err := store.Open(filepath.Join(dir, StateFile), store.Options{})
	if err != nil {
		return m, raised, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	alone := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: id.ServerID(), Address: raft.ServerAddress(addr)}}}
	err = origin.Stream(id.Cluster.String(), filepath.Join(dir, workDir), func(from io.Reader, lineage *store.Lineage) error {
		if err := install(from, s, alone); err != nil {
			return err
		}
		var former peer.ClusterID
		err := s.Update(func(tx *store.WriteTx) (err error) {
			former = tx.Meta().ClusterID
			m = tx.Meta()
			tx.SetClusterID(id.Cluster)
			id.Doubt, err = rollbackNote(&tx.ReadTx)
			return errors.Join(err, ops.Supported(m.FeatureLevel))
		})
		if err != nil {
			return err
		}
		file, _ := origin.(backup)
		isReadOnly := file.readOnly || (lineage != nil && lineage.Archive == store.ArchiveReadOnly)
		var gaps *gapSizer
		if !isReadOnly {
			if gaps, err = newGapSizer(s, gap, filepath.Join(dir, workDir)); err != nil {
				return err
			}
		}
		if raised, err = beginLineage(s, lineage, store.RestoreOrigin{Backup: true}, gaps); err != nil {
			return err
		}
		if file.readOnly {
			return makeReadOnly(s, cmp.Or(file.owner, former.String()))
		}
		return nil
	})
	if err != nil {
		return m, raised, err
	}
	snapshot, err := s.Snapshot()
	if err != nil {
		return m, raised, err
	}
	first := NewSending(snapshot)
	return m, raised, errors.Join(origin.Installed(first), first.Close())
}

// install installs the stream like another node's snapshot, with members as the configuration at its index.
func install(from io.Reader, s *store.Store, members raft.Configuration) error {
	received, err := s.Receive()
	if err != nil {
		return err
	}
	defer received.Abort()
	if _, err := io.Copy(received, from); err != nil {
		return err
	}
	info, err := received.Finish()
	if err != nil {
		return err
	}
	if info.Index == 0 {
		return fmt.Errorf("%w: it was taken from a node with an empty state", store.ErrStream)
	}
	machine, err := fsm.New(s, fsm.Owner{Stopped: func(error) {}, NoSpace: func(error) bool { return false }})
	if err != nil {
		return err
	}
	at := fsm.Position{Index: info.Index, Term: info.Term, Configuration: members, ConfigurationIndex: info.Index}
	return machine.Restore(&fsm.Received{Receiver: received, At: at})
}

// createEmptyLog creates a raft log without entries whose current term is term, so that the node never votes in a term
// before the state's last. Since it is empty, the node can still choose where its entries are stored.
func createEmptyLog(path string, term uint64) error {
	log, err := raftlog.Open(path, raftlog.Options{Kind: raftlog.BoltDB})
	if err != nil {
		return err
	}
	return errors.Join(log.KeepTerm(term), log.Close())
}

// checkEmpty returns ErrNotEmpty if dir contains anything but ignorable entries.
func checkEmpty(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !isIgnorableEntry(e.Name()) {
			return fmt.Errorf("%w: %s contains %s; specify an empty or new directory", ErrNotEmpty, dir, e.Name())
		}
	}
	return nil
}

// removeContents removes everything from dir except ignorable entries.
func removeContents(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if !isIgnorableEntry(e.Name()) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	return err
}

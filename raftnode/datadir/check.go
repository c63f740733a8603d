package datadir

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/fsm"
	"github.com/cpnode/cpnode/raftnode/raftlog"
	"github.com/cpnode/cpnode/store"
)

// Report is the result of Check.
type Report struct {
	NodeID    string         `json:"node_id"`
	ClusterID string         `json:"cluster_id,omitempty"` // empty: no cluster was formed yet
	State     store.Report   `json:"state"`
	Log       raftlog.Report `json:"log"`
	// SnapshotIndex is the index of the newest snapshot, or 0 if there is none.
	SnapshotIndex uint64 `json:"snapshot_index"`
	received      uint64 // fsm.Position.Received of that snapshot

	// Problem describes an inconsistency between the state, the snapshot and the log. It is empty if there is none.
	Problem string `json:"problem,omitempty"`
}

// Err returns nil if the directory is intact. Otherwise the error wraps store.ErrCorrupt, raftlog.ErrDamaged or
// raftlog.ErrLost.
func (r *Report) Err() error {
	err := errors.Join(r.State.Err(), r.Log.Err())
	if r.Problem != "" {
		err = errors.Join(err, fmt.Errorf("%w: %s", raftlog.ErrLost, r.Problem))
	}
	return err
}

// Check verifies the state file and the raft log of a stopped node, each in a child process, and that they are
// consistent with each other. It changes nothing.
//
// Damage is described in the report. An error means that the directory could not be checked, such as raftlog.ErrLocked
// while its node is running, or ErrNotDataDir.
func Check(ctx context.Context, child store.Child, dir string) (r Report, err error) {
	id, lock, err := lockStopped(dir)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	return checkLocked(ctx, child, dir, &id)
}

// checkLocked implements Check for a directory that the caller has locked.
func checkLocked(ctx context.Context, child store.Child, dir string, id *Identity) (r Report, err error) {
	r.ClusterID = id.ClusterText()
	r.NodeID = id.NodeID
	if r.State, err = child.Check(ctx, filepath.Join(dir, StateFile)); err != nil {
		return r, err
	}
	if r.Log, err = raftlog.CheckInChild(ctx, child, filepath.Join(dir, LogFile)); err != nil {
		return r, err
	}
	if err := r.findSnapshot(dir); err != nil {
		return r, err
	}
	if r.Problem == "" {
		r.Problem = r.findInconsistency()
	}
	return r, nil
}

// lockStopped reads the identity of an existing data directory and locks it, which fails while its node is running.
// Unlike LockDir, it does not create the directory.
func lockStopped(dir string) (Identity, *Lock, error) {
	id, err := Read(dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: %s has no %s", ErrNotDataDir, dir, IdentityFile)
	}
	if err != nil {
		return id, nil, err
	}
	lock, err := LockDir(dir)
	return id, lock, err
}

// CopyState copies the state file of a stopped node to a new file at path. The error is raftlog.ErrLocked,
// ErrNotDataDir, or an I/O error.
func CopyState(dir, path string) (err error) {
	_, lock, err := lockStopped(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	from, err := os.Open(filepath.Join(dir, StateFile))
	if err != nil {
		return err
	}
	defer from.Close() //nolint:errcheck // it was only read
	to, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.Close())
}

// findSnapshot sets the report's snapshot fields from the newest sync record that matches the state file.
func (r *Report) findSnapshot(dir string) error {
	record, ok, err := store.NewestRecord(filepath.Join(dir, StateFile), r.State.AppliedIndex)
	if err != nil || !ok {
		return err
	}
	at, err := fsm.DecodePosition(record.Part)
	if err != nil {
		r.Problem = err.Error()
	}
	r.SnapshotIndex = at.Index
	r.received = at.Received
	return nil
}

// findInconsistency describes a gap between the snapshot, the log and the state, or returns "" if there is none. It also
// returns "" if one of the files is damaged, because its indexes then mean nothing.
func (r *Report) findInconsistency() string {
	last := max(r.Log.LastIndex, r.SnapshotIndex, r.received)
	switch {
	case r.State.Err() != nil || r.Log.Err() != nil:
		return ""
	case last < r.State.AppliedIndex:
		return fmt.Sprintf("the log ends at %d, the state at %d", last, r.State.AppliedIndex)
	case r.Log.FirstIndex > r.SnapshotIndex+1:
		return fmt.Sprintf("the log begins at %d, the snapshot ends at %d", r.Log.FirstIndex, r.SnapshotIndex)
	}
	return ""
}

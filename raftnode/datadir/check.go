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

// Report is what Check found in a data directory.
type Report struct {
	NodeID    string         `json:"node_id"`
	ClusterID string         `json:"cluster_id,omitempty"` // empty: no cluster was formed yet
	State     store.Report   `json:"state"`
	Log       raftlog.Report `json:"log"`
	// SnapshotIndex is that of the newest snapshot, 0 when there is none.
	SnapshotIndex uint64 `json:"snapshot_index"`
	received      uint64 // of its position

	// Problem says that the parts do not belong together, empty when they do.
	Problem string `json:"problem,omitempty"`
}

// Err is nil for a directory that is whole; else it wraps store.ErrCorrupt,
// raftlog.ErrDamaged or raftlog.ErrLost.
func (r *Report) Err() error {
	err := errors.Join(r.State.Err(), r.Log.Err())
	if r.Problem != "" {
		err = errors.Join(err, fmt.Errorf("%w: %s", raftlog.ErrLost, r.Problem))
	}
	return err
}

// Check checks the state file and the raft log of a stopped node, each in a
// child process, and whether they belong together. It changes nothing. Damage is in
// the report; the error says that the directory could not be checked: raftlog.ErrLocked
// while its node runs, ErrNotDataDir.
func Check(ctx context.Context, child store.Child, dir string) (r Report, err error) {
	id, lock, err := lockStopped(dir)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	return checkLocked(ctx, child, dir, &id)
}

// checkLocked is Check of a directory that the caller has locked.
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
		r.Problem = r.together()
	}
	return r, nil
}

// lockStopped takes the directory of a node that does not run, and makes none.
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

// CopyState copies the state file of a stopped node to a new file at path. Errors:
// raftlog.ErrLocked, ErrNotDataDir, or of the files.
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

// findSnapshot finds the record that the state file goes with.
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

// together says what is missing between snapshot, log and state, of parts that are
// each whole.
func (r *Report) together() string {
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

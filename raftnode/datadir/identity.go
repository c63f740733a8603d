package datadir

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/durable"
	"github.com/cpnode/cpnode/internal/base/textfile"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/raftnode/raftlog"
	"github.com/cpnode/cpnode/store"
)

// These errors describe a data directory that this node must not use.
var (
	// ErrNotDataDir means that the directory contains something other than a node's data.
	ErrNotDataDir = errors.New("not a cpnode data directory")
	// ErrNotEmpty means that the target directory of a restore is not empty.
	ErrNotEmpty = errors.New("directory is not empty")
	// ErrOtherNode means that the directory belongs to a node with another ID.
	ErrOtherNode = errors.New("data directory belongs to another node")
	// ErrOtherCluster means that the state file belongs to another cluster than the directory.
	ErrOtherCluster = errors.New("state belongs to another cluster")
	// ErrNewerRelease means that the directory has a format of a newer release.
	ErrNewerRelease = errors.New("written by a newer version")
)

// Member is a founding member of a cluster, with the data directory that it had at the time.
type Member struct {
	peer.Peer
	Instance peer.InstanceID `json:"instance"`
}

// Identity is the content of node.json. Each change is saved before the node acts on it, so that a crash cannot make the
// node forget a decision. These events set its fields:
//
//	directory created   NodeID, Instance
//	cluster formed      Cluster, Members: the same on every founder
//	cluster joined      Cluster: this node was added to a cluster that others formed
//	log created         Joined: from now on, a missing log means data loss
//	node removed        Removed: the cluster continues without this directory
//	state found bad     Corrupt: why the state must not be used; cleared by the repair
type Identity struct {
	Format   int             `json:"format"`
	NodeID   string          `json:"node_id"`
	Instance peer.InstanceID `json:"instance"`
	Cluster  peer.ClusterID  `json:"cluster"`
	Members  []Member        `json:"members,omitempty"`
	Joined   bool            `json:"joined"`
	Removed  bool            `json:"removed,omitempty"`
	Corrupt  string          `json:"corrupt,omitempty"`
	// Replacing is set at the first start after Corrupt, and is cleared together with it.
	Replacing *Replacement `json:"replacing,omitempty"`
	// SettledMs is a recent reading of this node's clock, taken while the clock was stable, and refreshed about every
	// ten minutes. A clock that shows an earlier time after a restart is probably behind.
	SettledMs int64 `json:"settled_ms,omitempty"`
	// Doubt is the rollback note: it records that a restore or recovery has rolled the cluster's state back. Tiered storage may then
	// hold records that the state does not know, and cannot be trusted until an operator confirms it. See rollback.go.
	Doubt *store.TierDoubt `json:"tier_doubt,omitempty"`
}

// Replacement records a repair of the state, from before the damaged file is moved aside until a new state is installed.
type Replacement struct {
	// Position is the encoded fsm.Position of the damaged file's newest sync record. raft is given it as its snapshot.
	Position []byte `json:"position"`
}

// These are the format version of node.json and the names of the directory's files. Since format 2, raft server IDs
// include the instance ID.
const (
	identityFormat = 2
	IdentityFile   = "node.json"
	StateFile      = "state.db"
	RecordsFile    = "state.sync" // the state's sync records
	LogFile        = "raft.db"
)

// Formed reports whether the directory belongs to a cluster.
func (id *Identity) Formed() bool { return id.Cluster != peer.ClusterID{} }

// ClusterText returns the cluster ID in hexadecimal, or "" if there is none yet.
func (id *Identity) ClusterText() string {
	if !id.Formed() {
		return ""
	}
	return id.Cluster.String()
}

// ServerID returns the directory's raft server ID.
func (id *Identity) ServerID() raft.ServerID { return peer.ServerID(id.NodeID, id.Instance) }

// Form sets the founding members, sorted by ID, and derives the cluster ID from them. Founders that pass the same
// members thus get the same cluster ID without further agreement.
func (id *Identity) Form(members []Member) {
	members = slices.SortedFunc(slices.Values(members), func(a, b Member) int { return strings.Compare(a.ID, b.ID) })
	h := sha256.New()
	for _, m := range members {
		fmt.Fprintf(h, "%s=%s %s\n", m.ID, m.Addr, m.Instance)
	}
	id.Members = members
	copy(id.Cluster[:], h.Sum(nil))
}

// Load reads the identity of a data directory that the caller has locked, and checks that it belongs to nodeID. In an
// empty directory it creates a new identity.
func Load(dir, nodeID string) (Identity, error) {
	id, err := Read(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return newIdentity(dir, nodeID)
	case err != nil:
		return id, err
	case id.NodeID != nodeID:
		return id, fmt.Errorf("%w: %s belongs to %s, not to %s; start that node with its own id, and give each node its own directory",
			ErrOtherNode, dir, id.NodeID, nodeID)
	}
	return id, nil
}

// trailingComma matches the comma that remains when an operator deletes the line "corrupt", as the manual instructs for
// a diverged cluster.
var trailingComma = regexp.MustCompile(`,\s*}\s*$`)

// Read reads node.json in dir. The error wraps fs.ErrNotExist if there is no such file.
func Read(dir string) (id Identity, err error) {
	path := filepath.Join(dir, IdentityFile)
	data, err := os.ReadFile(path)
	if err != nil {
		return id, err
	}
	err = json.Unmarshal(trailingComma.ReplaceAll(textfile.Decode(data), []byte("}")), &id)
	switch {
	case err != nil:
		return id, fmt.Errorf("%w: %s: %w; correct it or start with an empty directory", ErrNotDataDir, path, err)
	case id.Format > identityFormat:
		return id, fmt.Errorf("%w: %s has format %d, this version supports %d", ErrNewerRelease, path, id.Format, identityFormat)
	case id.Format != identityFormat:
		return id, fmt.Errorf("%w: %s is not in format %d; restore it or start with an empty directory",
			ErrNotDataDir, path, identityFormat)
	}
	return id, nil
}

// isIgnorableEntry reports whether a directory with an entry of this name still counts as empty. A fresh file system has
// lost+found, and the macOS Finder leaves .DS_Store. The restore note must outlast a failed restore.
func isIgnorableEntry(name string) bool {
	return name == "lost+found" || name == ".DS_Store" || name == RestoreNoteFile
}

// newIdentity creates node.json with a random instance ID. It rejects a directory that is not empty, so that existing
// data never gets a new identity.
func newIdentity(dir, nodeID string) (Identity, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return Identity{}, err
	}
	if slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() == workDir }) {
		return Identity{}, fmt.Errorf("%w: a restore into %s was interrupted; run the same cpnode restore again", ErrNotDataDir, dir)
	}
	for _, e := range entries {
		// A crash can leave the temporary file.
		if !isIgnorableEntry(e.Name()) && e.Name() != IdentityFile+".tmp" {
			return Identity{},
				fmt.Errorf("%w: %s contains %s but no %s; specify an empty or new directory", ErrNotDataDir, dir, e.Name(), IdentityFile)
		}
	}
	id := Identity{Format: identityFormat, NodeID: nodeID}
	if _, err := io.ReadFull(rand.Reader, id.Instance[:]); err != nil {
		return id, err
	}
	return id, id.Save(dir)
}

// Save replaces node.json atomically and durably.
func (id *Identity) Save(dir string) error {
	data, err := json.MarshalIndent(id, "", "  ")
	if err != nil {
		return err
	}
	path := filepath.Join(dir, IdentityFile)
	f, err := os.OpenFile(path+".tmp", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(append(data, '\n'))
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(path+".tmp", path); err != nil {
		return err
	}
	return durable.Sync(durable.Machine, dir)
}

// Lock is this process's exclusive lock on a data directory.
type Lock struct{ dir *os.File }

// Close releases the lock. It unlocks explicitly, because a child process that is just being started shares the
// descriptor until its exec, and closing alone would then leave the lock held.
func (l *Lock) Close() error {
	return errors.Join(syscall.Flock(int(l.dir.Fd()), syscall.LOCK_UN), l.dir.Close())
}

// LockDir creates the directory if necessary, and locks it until the Lock is closed. It returns raftlog.ErrLocked if the
// directory is already locked.
func LockDir(dir string) (*Lock, error) {
	var d *os.File
	err := os.MkdirAll(dir, 0o700)
	if err == nil {
		d, err = os.Open(dir)
	}
	if errors.Is(err, os.ErrPermission) {
		return nil, fmt.Errorf("data directory: %w; change its owner to user %d, which runs this "+
			"process, or choose another directory", err, os.Getuid())
	}
	if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	if err := syscall.Flock(int(d.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		err = fmt.Errorf("%w: %s; stop that process or specify another directory", raftlog.ErrLocked, dir)
		return nil, errors.Join(err, d.Close())
	}
	return &Lock{d}, nil
}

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

	"github.com/cpnode/cpnode/internal/durable"
	"github.com/cpnode/cpnode/internal/textfile"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/raftnode/raftlog"
	"github.com/cpnode/cpnode/store"
)

// Errors of a data directory that this node must not use.
var (
	// ErrNotDataDir: the directory holds something else.
	ErrNotDataDir = errors.New("not a cpnode data directory")
	// ErrNotEmpty: something is in a directory that is to be made anew.
	ErrNotEmpty = errors.New("directory is not empty")
	// ErrOtherNode: the directory belongs to a node of another name.
	ErrOtherNode = errors.New("data directory belongs to another node")
	// ErrOtherCluster: the directory holds the state of another cluster than its own.
	ErrOtherCluster = errors.New("state belongs to another cluster")
	// ErrNewerRelease: the directory was written by a release that knows more.
	ErrNewerRelease = errors.New("written by a newer version")
)

// Member is a peer and the data directory it had when the cluster was formed.
type Member struct {
	peer.Peer
	Instance peer.InstanceID `json:"instance"`
}

// Identity is what the file node.json holds. It is written before anything it
// says is acted upon:
//
//	new directory    instance
//	cluster formed   cluster, members: decided, the same on every member
//	cluster adopted  cluster: this node was added to one that others formed
//	log begun        joined: the log exists, and must exist ever after
//	removed          removed: the cluster goes on without this directory
//	corrupt          corrupt: why the state must not be used
type Identity struct {
	Format   int             `json:"format"`
	NodeID   string          `json:"node_id"`
	Instance peer.InstanceID `json:"instance"`
	Cluster  peer.ClusterID  `json:"cluster"`
	Members  []Member        `json:"members,omitempty"`
	Joined   bool            `json:"joined"`
	Removed  bool            `json:"removed,omitempty"`
	Corrupt  string          `json:"corrupt,omitempty"`
	// Replacing goes with Corrupt, from the next start on.
	Replacing *Replacement `json:"replacing,omitempty"`
	// SettledMs is what this node's clock said when it had last settled, or up to
	// settledAge before: one that says less after a start is probably behind.
	SettledMs int64 `json:"settled_ms,omitempty"`
	// Doubt says that the cluster goes on from a state that was set back.
	Doubt *store.TierDoubt `json:"tier_doubt,omitempty"`
}

// Replacement is in node.json from before the damaged file is put aside until there
// is another one.
type Replacement struct {
	// Position is where in the log the newest record of the damaged file stood, as
	// the record holds it: what raft takes for its snapshot.
	Position []byte `json:"position"`
}

// identityFormat 2 goes with raft server ids that hold the instance.
const (
	identityFormat = 2
	IdentityFile   = "node.json"
	StateFile      = "state.db"
	RecordsFile    = "state.sync" // where the store keeps the records of the state
	LogFile        = "raft.db"
)

// Formed says whether the directory belongs to a cluster.
func (id *Identity) Formed() bool { return id.Cluster != peer.ClusterID{} }

// ClusterText is the id of that cluster for people, empty without one.
func (id *Identity) ClusterText() string {
	if !id.Formed() {
		return ""
	}
	return id.Cluster.String()
}

// ServerID is what raft knows the directory by.
func (id *Identity) ServerID() raft.ServerID { return peer.ServerID(id.NodeID, id.Instance) }

// Form fixes the members, in order of their ids, and with them the cluster's id.
func (id *Identity) Form(members []Member) {
	members = slices.SortedFunc(slices.Values(members), func(a, b Member) int { return strings.Compare(a.ID, b.ID) })
	h := sha256.New()
	for _, m := range members {
		fmt.Fprintf(h, "%s=%s %s\n", m.ID, m.Addr, m.Instance)
	}
	id.Members = members
	copy(id.Cluster[:], h.Sum(nil))
}

// Load reads the identity of a locked data directory, or makes one for a
// directory that is empty.
func Load(dir, nodeID string) (Identity, error) {
	id, err := Read(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return newIdentity(dir, nodeID)
	case err != nil:
		return id, err
	case id.NodeID != nodeID:
		return id, fmt.Errorf("%w: %s belongs to %s, not to %s; give each node its own directory", ErrOtherNode, dir, id.NodeID, nodeID)
	}
	return id, nil
}

// lastComma is left by an operator who removes the line "corrupt", as the manual says for a divided cluster.
var lastComma = regexp.MustCompile(`,\s*}\s*$`)

// Read wraps fs.ErrNotExist when the directory has none.
func Read(dir string) (id Identity, err error) {
	path := filepath.Join(dir, IdentityFile)
	data, err := os.ReadFile(path)
	if err != nil {
		return id, err
	}
	if data, err = textfile.Text(data); err == nil {
		err = json.Unmarshal(lastComma.ReplaceAll(data, []byte("}")), &id)
	}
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

// systemEntry reports whether a name may be in a directory that its user takes for empty: a fresh file system has
// lost+found, and the Finder of macOS leaves .DS_Store. The note of a restore must outlast that restore's failure.
func systemEntry(name string) bool {
	return name == "lost+found" || name == ".DS_Store" || name == RestoreNoteFile
}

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
		if !systemEntry(e.Name()) && e.Name() != IdentityFile+".tmp" {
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

// Save replaces the file at once and durably.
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

// Lock is a directory that this process has taken.
type Lock struct{ dir *os.File }

// Close gives the directory back, at once: a child that this process is just starting
// has the file too until it runs, and closing it would not end the lock.
func (l *Lock) Close() error {
	return errors.Join(syscall.Flock(int(l.dir.Fd()), syscall.LOCK_UN), l.dir.Close())
}

// LockDir makes the directory and takes it for this process until the lock is closed.
func LockDir(dir string) (*Lock, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	d, err := os.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	if err := syscall.Flock(int(d.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		err = fmt.Errorf("%w: %s; stop that process or specify another directory", raftlog.ErrLocked, dir)
		return nil, errors.Join(err, d.Close())
	}
	return &Lock{d}, nil
}

package raftlog

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/cpnode/cpnode/raftnode/wal"
)

// Options configures a Store. All of its functions, and Snapshots, may be nil.
type Options struct {
	// Kind selects where a new log keeps its entries: BoltDB or WAL.
	Kind string
	// Snapshots limits compaction: the oldest entries are only deleted up to the newest snapshot.
	Snapshots raft.SnapshotStore
	// KeepFrom limits compaction further. It returns the oldest index that must stay, or 0 if there is none.
	KeepFrom func() uint64
	// Timed receives the duration of each call. call is one of Calls.
	Timed func(call string, d time.Duration)
	// Appended is called after each successful append, with its last index and its start time.
	Appended func(last uint64, began time.Time)
	// SlowWrite is the duration from which an append counts as slow: see Store.Slow. With 0, none does.
	SlowWrite time.Duration
	// Starved is called with the error of a write that found no space and must not fail. It should pause, and report
	// whether to retry. It is called with nil once the write has succeeded.
	Starved func(error) (again bool)
	// BeforeAppend and BeforeTerm are for tests. They are called before entries or a term are stored, and may block.
	BeforeAppend func()
	BeforeTerm   func(term uint64)
}

// Calls lists the values that Options.Timed receives.
var Calls = []string{"append", "read", "delete", "set"}

const (
	logLockTimeout = 2 * time.Second
	logMmapBytes   = 256 << 20
)

// boltOptions returns the options for the log's bbolt file. The free list is not written with each commit, which makes
// commits cheaper; bbolt rebuilds it when it opens the file.
func boltOptions(readOnly bool) *bbolt.Options {
	o := *bbolt.DefaultOptions
	o.Timeout = logLockTimeout
	o.ReadOnly = readOnly
	o.NoFreelistSync = true
	o.FreelistType = bbolt.FreelistMapType
	o.InitialMmapSize = logMmapBytes
	return &o
}

// newStore returns a Store on stable. The caller must still set its entries.
func newStore(o Options, stable stableStore) *Store {
	return &Store{options: o, stable: stable, slowness: slowTracker{threshold: o.SlowWrite}, termLock: make(chan struct{}, 1)}
}

// Open opens the log whose bbolt file is at path, or creates it. The errors include ErrLocked, ErrDamaged and ErrLost.
func Open(path string, o Options) (*Store, error) {
	bolt, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: boltOptions(false)})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, fmt.Errorf("%w: %s", ErrLocked, path)
	case errors.Is(err, bolterrors.ErrInvalid), errors.Is(err, bolterrors.ErrChecksum), errors.Is(err, bolterrors.ErrVersionMismatch):
		return nil, fmt.Errorf("%w: %s: %w", ErrDamaged, path, err)
	case err != nil:
		return nil, fmt.Errorf("open raft log: %w", err)
	}
	s := newStore(o, bolt)
	s.path = path
	s.bolt = bolt
	if err := s.loadTerms(); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", path, err), bolt.Close())
	}
	if err := s.openEntries(o.Kind, wal.Options{}); err != nil {
		return nil, errors.Join(err, bolt.Close())
	}
	return s, nil
}

// Read opens the log of a stopped node read-only.
func Read(path string) (*Store, error) {
	bolt, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: boltOptions(true)})
	if err != nil {
		return nil, err
	}
	s := newStore(Options{}, bolt)
	s.path = path
	s.bolt = bolt
	if err := s.openEntries(BoltDB, wal.Options{ReadOnly: true}); err != nil {
		return nil, errors.Join(err, bolt.Close())
	}
	return s, nil
}

// On returns a Store that keeps everything on disk. Closing the Store closes disk.
func On(disk Disk, o Options) (*Store, error) {
	s := newStore(o, disk)
	s.entries = diskEntries{disk}
	if err := s.loadTerms(); err != nil {
		return nil, errors.Join(err, disk.Close())
	}
	return s, nil
}

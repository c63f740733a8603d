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

// Options say what a log goes with. What is nil is not there.
type Options struct {
	// Kind is where a log without entries keeps those to come: BoltDB or WAL.
	Kind string
	// Snapshots bound what may be deleted.
	Snapshots raft.SnapshotStore
	// Timed is told how long each call took, by one of Calls.
	Timed func(call string, d time.Duration)
	// Appended is told of entries that are stored, up to last, and when that was begun.
	Appended func(last uint64, began time.Time)
	// SlowWrite is from when on an append counts as slow: see Slow. 0: none does.
	SlowWrite time.Duration
	// Starved is called with the error of a write that found no space and must not fail. It
	// waits a moment, and says whether to try again. Called with nil, it notes that the write
	// succeeded.
	Starved func(error) (again bool)
	// BeforeAppend and BeforeTerm, set in tests, may delay an append and the storing of a term.
	BeforeAppend func()
	BeforeTerm   func(term uint64)
}

// Calls are what Options.Timed tells apart.
var Calls = []string{"append", "read", "delete", "set"}

const (
	logLockTimeout = 2 * time.Second
	logMmapBytes   = 256 << 20
)

func boltOptions(readOnly bool) *bbolt.Options {
	o := *bbolt.DefaultOptions
	o.Timeout = logLockTimeout
	o.ReadOnly = readOnly
	o.NoFreelistSync = true
	o.FreelistType = bbolt.FreelistMapType
	o.InitialMmapSize = logMmapBytes
	return &o
}

func newStore(o Options, kept promises) *Store {
	return &Store{options: o, promises: kept, slowness: slowness{slow: o.SlowWrite}, keeping: make(chan struct{}, 1)}
}

// Open opens the log whose promises are in the file at path, or begins one. Errors: ErrLocked,
// ErrDamaged, ErrLost.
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

// Read opens the log of a stopped node and changes nothing.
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

// On is a log on a disk, which is closed with it.
func On(disk Disk, o Options) (*Store, error) {
	s := newStore(o, disk)
	s.entries = entriesOn{disk}
	if err := s.loadTerms(); err != nil {
		return nil, errors.Join(err, disk.Close())
	}
	return s, nil
}

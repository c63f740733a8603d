package raftlog

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/cpnode/cpnode/raftnode/wal"
)

// These are the places where a log can keep its entries.
const (
	BoltDB = "boltdb" // in raft.db, with two syncs for each append
	WAL    = "wal"    // in segment files, with one sync for each append
)

// entryLog stores entries that already have their checksums. A deletion must leave the remaining entries consecutive,
// even if the process dies during it.
type entryLog interface {
	FirstIndex() (uint64, error) // 0 when there are none
	LastIndex() (uint64, error)
	GetLog(index uint64, entry *raft.Log) error // may return raft.ErrLogNotFound
	StoreLogs(entries []*raft.Log) error
	DeleteOldest(last uint64) error  // up to and including last
	DeleteNewest(first uint64) error // from first on
	Close() error
}

// Disk replaces the files of a log, for tests and simulators. It stores entries and stable values exactly as given.
//
// Each write must be atomic and durable. Lack of space must be reported as an *fs.PathError with ENOSPC; any other write
// error stops the node. A deletion must proceed from the end of the log inwards, so that a crash leaves no gap.
type Disk interface {
	FirstIndex() (uint64, error) // 0 when there are no entries
	LastIndex() (uint64, error)
	GetLog(index uint64, entry *raft.Log) error // may return raft.ErrLogNotFound
	StoreLogs(entries []*raft.Log) error
	DeleteOldest(last uint64) error  // up to and including last
	DeleteNewest(first uint64) error // from first on
	Set(key, value []byte) error
	Get(key []byte) ([]byte, error) // may return raftboltdb.ErrKeyNotFound
	Close() error
}

// diskEntries adapts a Disk to entryLog. The Disk is closed once, in its role as the stable store.
type diskEntries struct{ Disk }

// Close does nothing.
func (diskEntries) Close() error { return nil }

// keySegments is the stable store key of the list of segment files. A log that has this key keeps its entries in
// segments.
var keySegments = []byte("Segments")

// walDir returns the segment directory of the log at path.
func walDir(path string) string { return filepath.Join(filepath.Dir(path), "raft.wal") }

// openEntries opens the storage that already holds the log's entries. kind only decides for a log that has neither
// entries in bbolt nor a list of segments.
func (s *Store) openEntries(kind string, o wal.Options) error {
	list := segmentList{s}
	saved, err := list.Load()
	if err != nil {
		return err
	}
	last, err := s.bolt.LastIndex()
	if err != nil {
		return err
	}
	if saved == nil && (last > 0 || kind == BoltDB) {
		s.entries = boltEntries{s.bolt}
		s.kind = BoltDB
		return nil
	}
	log, err := wal.Open(walDir(s.path), list, o)
	switch {
	case errors.Is(err, wal.ErrDamaged):
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	case errors.Is(err, wal.ErrListLost):
		err = fmt.Errorf("%w: %w; empty the data directory and restart the node: it rejoins as a learner", ErrLost, err)
	}
	s.entries = log
	s.kind = WAL
	return err
}

// segmentList stores the list of segment files in the stable store, where it has a checksum.
type segmentList struct{ store *Store }

// Load returns the list, or nil if none is stored.
func (l segmentList) Load() ([]byte, error) {
	list, err := l.store.Get(keySegments)
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return nil, nil
	}
	return list, err
}

// Save replaces the list durably.
func (l segmentList) Save(list []byte) error { return l.store.Set(keySegments, list) }

// boltEntries keeps entries in the bbolt file, which is closed in its role as the stable store.
type boltEntries struct{ *raftboltdb.BoltStore }

// deleteStep bounds one transaction of a delete, so that appends need not wait for
// the whole of a compaction.
const deleteStep = 1024

// DeleteOldest deletes in transactions of deleteStep entries. It reads the first index again after each, because
// raft-boltdb deletes while it iterates with a cursor, which can skip a key.
func (b boltEntries) DeleteOldest(last uint64) error {
	oldest, err := b.FirstIndex()
	for err == nil && oldest != 0 && oldest <= last {
		if err = b.DeleteRange(oldest, min(last, oldest+deleteStep-1)); err == nil {
			oldest, err = b.FirstIndex()
		}
	}
	return err
}

// DeleteNewest works like DeleteOldest, from the other end.
func (b boltEntries) DeleteNewest(first uint64) error {
	newest, err := b.LastIndex()
	for err == nil && newest >= first {
		if err = b.DeleteRange(max(first, newest-min(newest, deleteStep-1)), newest); err == nil {
			newest, err = b.LastIndex()
		}
	}
	return err
}

// Close does nothing.
func (boltEntries) Close() error { return nil }

package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/cpnode/cpnode/raftnode/wal"
)

// Errors of a log that this process must not use.
var (
	// ErrDamaged: the log holds what was not written, and the node must be rebuilt.
	ErrDamaged = errors.New("raft log is corrupt")
	// ErrLost: the log does not belong to the state beside it, or is gone.
	ErrLost = errors.New("raft log is missing")
	// ErrLocked: another process has it open.
	ErrLocked = errors.New("data directory is in use by another process")
)

// Store is raft's log and stable store, with a checksum on every entry and
// value. What raft promised is in raft-boltdb, entries are there or in segment files
// beside (package wal). An entry's CRC-32C, over its index, term, type, time,
// data and extensions, is the last four bytes of the extensions it is stored
// with; a value's, over key and value, is the last four bytes of the value.
type Store struct {
	options  Options
	path     string
	bolt     *raftboltdb.BoltStore // nil on a Disk
	promises promises
	entries  entryLog
	kind     string // of entries: BoltDB or WAL
	gaps     gaps
	slowness slowness
	// cut: the newest entries were deleted, and none was appended since.
	cut bool
	// before stands for the entry before the first one, where a snapshot was installed in
	// front of entries that may be another leader's: see DeleteRange.
	before atomic.Pointer[raft.Log]
	// halt stops the node; it is set once raft runs.
	halt atomic.Pointer[func(error)]

	// term is the highest term that this node has voted or been told of.
	term    atomic.Uint64
	keeping chan struct{} // full while it is stored: no mutex, which who waits for space would hold over simulated time
}

var (
	_ raft.LogStore          = (*Store)(nil)
	_ raft.MonotonicLogStore = (*Store)(nil)
	_ raft.StableStore       = (*Store)(nil)
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

const crcSize = 4

// HaltWith sets what stops the node, for raft that now runs: it would panic over a log that
// it cannot read. The goroutine that asked ends.
func (s *Store) HaltWith(halt func(error)) { s.halt.Store(&halt) }

// Kind is where the entries are: BoltDB or WAL, or empty on a Disk.
func (s *Store) Kind() string { return s.kind }

// Size is what a log takes of the disk, in bytes.
type Size struct {
	File, Free int64 // of the file of the promises, and what its free pages hold
	Segments   int64 // of the entries, with WAL
}

// Size looks at the files. There are none on a Disk.
func (s *Store) Size() (size Size, err error) {
	if s.bolt == nil {
		return size, nil
	}
	info, err := os.Stat(s.path)
	if err != nil {
		return size, err
	}
	pages := s.bolt.Stats()
	size.File = info.Size()
	size.Free = int64((pages.FreePageN + pages.PendingPageN) * os.Getpagesize())
	size.Segments, err = wal.Bytes(walDir(s.path))
	return size, err
}

// Slow is how long the latest appends were slow, each of them, the one in progress
// included; hangs is how much of that is the latter.
func (s *Store) Slow(now time.Time) (run, hangs time.Duration) { return s.slowness.run(now) }

// WasSlowWithin reports whether an append has been slow in that time before now.
func (s *Store) WasSlowWithin(now time.Time, within time.Duration) bool {
	return s.slowness.wasSlowWithin(now, within)
}

// ForgetSlow begins anew: a new leader has its whole time.
func (s *Store) ForgetSlow() { s.slowness.forget() }

// LastSeen is the last entry at or below index that the state machine sees.
func (s *Store) LastSeen(index uint64) uint64 { return s.gaps.lastSeen(index) }

// LastTerm is the term of the last entry, 0 without any.
func (s *Store) LastTerm() (uint64, error) {
	last, err := s.LastIndex()
	if err != nil || last == 0 {
		return 0, err
	}
	var entry raft.Log
	err = s.GetLog(last, &entry)
	return entry.Term, err
}

// ScanGaps notes the entries after the state's index that the state machine will
// never see. It is called once, before raft starts.
func (s *Store) ScanGaps(applied uint64) error {
	return s.Each(applied+1, func(entry *raft.Log) error {
		s.gaps.add(entry)
		return nil
	})
}

// Each calls fn for the entries from an index on, up to the first error. Nobody must change the log meanwhile.
func (s *Store) Each(from uint64, fn func(*raft.Log) error) error {
	first, err := s.FirstIndex()
	if err != nil {
		return err
	}
	last, err := s.LastIndex()
	for i := max(from, first); err == nil && first > 0 && i <= last; i++ {
		var entry raft.Log
		if err = s.GetLog(i, &entry); err == nil {
			err = fn(&entry)
		}
	}
	return err
}

// Close closes both parts.
func (s *Store) Close() error { return errors.Join(s.entries.Close(), s.promises.Close()) }

// FirstIndex is 0 when there are no entries.
func (s *Store) FirstIndex() (uint64, error) { return s.entries.FirstIndex() }

// LastIndex is 0 when there are no entries.
func (s *Store) LastIndex() (uint64, error) { return s.entries.LastIndex() }

// GetLog reads and checks one entry.
func (s *Store) GetLog(index uint64, entry *raft.Log) error {
	defer s.time("read", time.Now())
	err := s.entries.GetLog(index, entry)
	switch before := s.before.Load(); {
	case errors.Is(err, raft.ErrLogNotFound) && before != nil && before.Index == index:
		*entry = *before
		return nil
	case errors.Is(err, raft.ErrLogNotFound), errors.Is(err, bolterrors.ErrDatabaseNotOpen), errors.Is(err, wal.ErrClosed):
		return err
	case err != nil:
		return s.fatal(fmt.Errorf("%w: cannot decode entry %d: %w", ErrDamaged, index, err))
	}
	if err := openEntry(index, entry); err != nil {
		return s.fatal(err)
	}
	return nil
}

// fatal stops the node, and ends raft's goroutine: raft would panic over a log
// that it cannot read or a term that it cannot store. Before raft runs, it returns
// the error.
func (s *Store) fatal(err error) error {
	if halt := s.halt.Load(); halt != nil {
		(*halt)(err)
		runtime.Goexit()
	}
	return err
}

// openEntry checks an entry as it was stored and takes the checksum off.
func openEntry(index uint64, entry *raft.Log) error {
	n := len(entry.Extensions) - crcSize
	if n < 0 || entry.Index != index {
		return fmt.Errorf("%w: entry %d does not match its position", ErrDamaged, index)
	}
	sum := entry.Extensions[n:]
	entry.Extensions = entry.Extensions[:n:n]
	if n == 0 {
		entry.Extensions = nil
	}
	if entryCRC(entry) != binary.BigEndian.Uint32(sum) {
		return fmt.Errorf("%w: checksum mismatch in entry %d", ErrDamaged, index)
	}
	return nil
}

func entryCRC(entry *raft.Log) uint32 {
	var head [33]byte
	binary.BigEndian.PutUint64(head[0:], entry.Index)
	binary.BigEndian.PutUint64(head[8:], entry.Term)
	binary.BigEndian.PutUint64(head[16:], uint64(entry.AppendedAt.UnixNano()))
	binary.BigEndian.PutUint64(head[24:], uint64(len(entry.Data)))
	head[32] = byte(entry.Type)
	crc := crc32.Checksum(head[:], castagnoli)
	crc = crc32.Update(crc, castagnoli, entry.Data)
	return crc32.Update(crc, castagnoli, entry.Extensions)
}

// StoreLog is StoreLogs of one.
func (s *Store) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

// StoreLogs appends entries in one durable write. They are shared with raft and
// not changed. Want of space is raft's to deal with: a leader steps down, a follower
// is sent the entries again. Only after raft has cut the log it must not fail: raft
// would go on to believe in the entries that it cut, and refuse all others for ever.
// After any other error the node stops: once a sync has
// failed, a later one that succeeds says nothing of what was written before.
func (s *Store) StoreLogs(entries []*raft.Log) error {
	start := time.Now()
	s.slowness.begin(start)
	defer func() { s.slowness.end(time.Now()) }()
	defer s.time("append", start)
	if s.options.BeforeAppend != nil {
		s.options.BeforeAppend()
	}
	room := make([]raft.Log, len(entries))
	sealed := make([]*raft.Log, len(entries))
	for i, entry := range entries {
		room[i] = *entry
		room[i].Extensions = binary.BigEndian.AppendUint32(entry.Extensions[:len(entry.Extensions):len(entry.Extensions)], entryCRC(entry))
		sealed[i] = &room[i]
	}
	// Noted before the write: an entry that failed to be written is never
	// committed under this index, or is stored again with its own type.
	for _, entry := range entries {
		s.gaps.add(entry)
	}
	err := s.entries.StoreLogs(sealed)
	if s.cut {
		err = s.insist(err, func() error { return s.entries.StoreLogs(sealed) })
	}
	s.cut = s.cut && err != nil
	s.before.Store(nil)
	if err == nil && s.options.Appended != nil {
		s.options.Appended(entries[len(entries)-1].Index, start)
	}
	if halt := s.halt.Load(); err != nil && !lacksSpace(err) && halt != nil {
		(*halt)(fmt.Errorf("raft log: append: %w", err))
	}
	return err
}

// insist repeats a write that found no space, until it succeeds, fails in another way, or the
// node stops. It returns the last error.
func (s *Store) insist(err error, again func() error) error {
	for lacksSpace(err) && s.options.Starved != nil && s.options.Starved(err) {
		if err = again(); err == nil {
			s.options.Starved(nil)
		}
	}
	return err
}

// lacksSpace says whether a write failed for want of space and left nothing behind.
// The error of a failed sync is not wrapped, and is another matter.
func lacksSpace(err error) bool {
	var write *fs.PathError
	return errors.As(err, &write) && (errors.Is(write, syscall.ENOSPC) || errors.Is(write, syscall.EDQUOT))
}

// IsMonotonic tells raft to delete the whole log when it has installed a snapshot.
// It would otherwise keep entries from before, which may never have been
// committed, and send them to others if it came to lead.
func (s *Store) IsMonotonic() bool { return true }

// DeleteRange deletes the oldest entries up to last, or the newest from first on:
// what remains is without a hole whenever the process dies.
//
// Entries up to the newest snapshot are only deleted from the front, later ones only from the
// end. The newest snapshot is the newest durable record of the state.
//
// After installing a snapshot, raft asks to delete the whole log, but still counts on the
// entries after the snapshot. So these are kept. They may be another leader's. To replace them,
// the present leader must find the term of the entry before them, or it would send one snapshot
// after another. So GetLog answers for that entry, until the next append or term.
func (s *Store) DeleteRange(first, last uint64) error {
	defer s.time("delete", time.Now())
	snapshot, err := s.newestSnapshot()
	if err != nil {
		return err
	}
	if snapshot == nil || first > snapshot.Index {
		newest, err := s.LastIndex()
		if err != nil || last < newest {
			return err // a compaction, up to what is not durable in the state yet
		}
		return s.deleteNewest(first)
	}
	if last > snapshot.Index {
		s.before.Store(&raft.Log{Index: snapshot.Index, Term: snapshot.Term, Type: raft.LogNoop})
	}
	return s.deleteOldest(min(last, snapshot.Index))
}

// newestSnapshot is nil when there is none.
func (s *Store) newestSnapshot() (*raft.SnapshotMeta, error) {
	if s.options.Snapshots == nil {
		return nil, nil
	}
	list, err := s.options.Snapshots.List()
	if err != nil || len(list) == 0 {
		return nil, err
	}
	return list[0], nil
}

// Clear deletes all entries.
func (s *Store) Clear() error {
	first, err := s.FirstIndex()
	if err != nil || first == 0 {
		return err
	}
	return s.deleteNewest(first)
}

func (s *Store) deleteOldest(last uint64) error {
	s.gaps.dropTo(last)
	return s.entries.DeleteOldest(last)
}

func (s *Store) deleteNewest(first uint64) error {
	err := s.entries.DeleteNewest(first)
	s.gaps.dropFrom(first)
	s.cut = true
	return err
}

func (s *Store) time(call string, start time.Time) {
	if s.options.Timed != nil {
		s.options.Timed(call, time.Since(start))
	}
}

package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/cpnode/cpnode/raftnode/wal"
)

// These errors describe a log that this process must not use.
var (
	// ErrDamaged means that the log is corrupt, and the node must be rebuilt.
	ErrDamaged = errors.New("raft log is corrupt")
	// ErrLost means that the log is missing, or does not match the state in the same directory.
	ErrLost = errors.New("raft log is missing")
	// ErrLeaderBehind means that the leader's log contradicts entries that this node has committed. Raft rules that out, unless a
	// majority of the nodes has lost entries that it had confirmed.
	ErrLeaderBehind = errors.New("the leader is missing entries that this node has committed")
	// ErrLocked means that another process has the log open.
	ErrLocked = errors.New("data directory is in use by another process")
)

// Store implements raft.LogStore and raft.StableStore, with a checksum on every entry and value. Stable values are in
// raft-boltdb. Entries are either there too or in segment files (package wal).
//
// An entry's CRC-32C covers its index, term, type, time, data and extensions, and is appended to the stored extensions.
// A value's CRC-32C covers its key and value, and is appended to the stored value.
type Store struct {
	options  Options
	path     string
	bolt     *raftboltdb.BoltStore // nil on a Disk
	stable   stableStore
	entries  entryLog
	kind     string // where the entries are: BoltDB or WAL
	gaps     gaps
	slowness slowTracker
	// truncated means that the newest entries were deleted, and no append has succeeded since. It needs no lock, because
	// raft truncates and appends only on its main loop.
	truncated bool
	// placeholder stands in for the entry before the first one, after a snapshot was installed in front of entries that
	// may be from another leader: see DeleteRange.
	placeholder atomic.Pointer[raft.Log]
	// halt stops the node. It is set once raft is running.
	halt atomic.Pointer[func(error)]

	// term is the value that Term returns.
	term atomic.Uint64
	// termLock serializes KeepTerm, so that an older term cannot be written after a newer one. It is a channel of
	// capacity one because its holder may wait for disk space, and simulated time does not advance while a goroutine
	// waits for a mutex.
	termLock chan struct{}
}

var (
	_ raft.LogStore          = (*Store)(nil)
	_ raft.MonotonicLogStore = (*Store)(nil)
	_ raft.StableStore       = (*Store)(nil)
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

const crcSize = 4

// HaltWith sets the function that stops the node after a fatal error of the log. Call it once raft is running. From then
// on, an error on which raft would panic calls halt and ends the calling goroutine, instead of being returned.
func (s *Store) HaltWith(halt func(error)) { s.halt.Store(&halt) }

// Kind returns where the entries are: BoltDB, WAL, or "" on a Disk.
func (s *Store) Kind() string { return s.kind }

// Size is the disk usage of a log, in bytes.
type Size struct {
	File, Free int64 // size of the bbolt file, and of the free pages in it
	Segments   int64 // size of the segment files
}

// Size returns the log's disk usage, which is zero on a Disk.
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

// Slow returns the total duration of the latest consecutive slow appends, including the one in progress. hangs is the
// duration of the one in progress if that is already slow, and otherwise 0.
func (s *Store) Slow(now time.Time) (run, hangs time.Duration) { return s.slowness.streak(now) }

// WasSlowWithin reports whether an append has been slow within the given time before now.
func (s *Store) WasSlowWithin(now time.Time, within time.Duration) bool {
	return s.slowness.wasSlowWithin(now, within)
}

// ForgetSlow resets the total that Slow returns, so that earlier slowness does not count against a new leader.
func (s *Store) ForgetSlow() { s.slowness.reset() }

// TypicalAppend returns the median duration of the latest appends, or 0 if there have been none.
func (s *Store) TypicalAppend() time.Duration { return s.slowness.typical() }

// CompareWithPeers makes a small append count as slow from limit on, if that is below Options.SlowWrite.
func (s *Store) CompareWithPeers(limit time.Duration) { s.slowness.setPeersLimit(limit) }

// LastSeen returns the highest index at or below index that raft passes to the state machine. It skips no-op and barrier
// entries.
func (s *Store) LastSeen(index uint64) uint64 { return s.gaps.lastSeen(index) }

// LastTerm returns the term of the last entry, or 0 if the log is empty.
func (s *Store) LastTerm() (uint64, error) {
	last, err := s.LastIndex()
	if err != nil || last == 0 {
		return 0, err
	}
	var entry raft.Log
	err = s.GetLog(last, &entry)
	return entry.Term, err
}

// ScanGaps finds the no-op and barrier entries after the applied index, for LastSeen. It must be called once, before
// raft starts.
func (s *Store) ScanGaps(applied uint64) error {
	return s.Each(applied+1, func(entry *raft.Log) error {
		s.gaps.add(entry)
		return nil
	})
}

// Each calls fn for each entry from the given index on, and stops at the first error. The log must not be changed
// meanwhile.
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

// Close closes the entries and the stable store.
func (s *Store) Close() error { return errors.Join(s.entries.Close(), s.stable.Close()) }

// FirstIndex implements raft.LogStore. It returns 0 if the log is empty.
func (s *Store) FirstIndex() (uint64, error) { return s.entries.FirstIndex() }

// LastIndex implements raft.LogStore. It returns 0 if the log is empty.
func (s *Store) LastIndex() (uint64, error) { return s.entries.LastIndex() }

// GetLog implements raft.LogStore. It verifies the entry's checksum, and treats a corrupt entry as fatal: see HaltWith.
func (s *Store) GetLog(index uint64, entry *raft.Log) error {
	defer s.observeCall("read", time.Now())
	err := s.entries.GetLog(index, entry)
	switch placeholder := s.placeholder.Load(); {
	case errors.Is(err, raft.ErrLogNotFound) && placeholder != nil && placeholder.Index == index:
		*entry = *placeholder
		return nil
	case errors.Is(err, raft.ErrLogNotFound), errors.Is(err, bolterrors.ErrDatabaseNotOpen), errors.Is(err, wal.ErrClosed):
		return err
	case err != nil:
		return s.fatal(fmt.Errorf("%w: cannot decode entry %d: %w", ErrDamaged, index, err))
	}
	if err := verifyEntry(index, entry); err != nil {
		return s.fatal(err)
	}
	return nil
}

// fatal stops the node and ends the calling goroutine, because raft would panic on an unreadable log or a term that it
// cannot store. Before HaltWith has been called, it just returns err.
func (s *Store) fatal(err error) error {
	if halt := s.halt.Load(); halt != nil {
		(*halt)(err)
		runtime.Goexit()
	}
	return err
}

// verifyEntry checks the index and checksum of a stored entry, and removes the checksum from its extensions.
func verifyEntry(index uint64, entry *raft.Log) error {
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

// entryCRC returns the checksum of an entry whose extensions do not include one.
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

// StoreLog implements raft.LogStore.
func (s *Store) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore. It appends the entries in one durable write, and does not modify them, because
// they are shared with raft.
//
// Lack of space is returned to raft, which handles it: a leader steps down, and a follower is sent the entries again.
// Any other error also stops the node, because after a failed sync, a later successful one proves nothing about earlier
// writes.
func (s *Store) StoreLogs(entries []*raft.Log) error {
	start := time.Now()
	s.slowness.begin(start, dataBytes(entries))
	defer func() { s.slowness.end(time.Now()) }()
	defer s.observeCall("append", start)
	if s.options.BeforeAppend != nil {
		s.options.BeforeAppend()
	}
	copies := make([]raft.Log, len(entries))
	checksummed := make([]*raft.Log, len(entries))
	for i, entry := range entries {
		copies[i] = *entry
		extensions := slices.Clip(entry.Extensions) // so that the append cannot write into raft's buffer
		copies[i].Extensions = binary.BigEndian.AppendUint32(extensions, entryCRC(entry))
		checksummed[i] = &copies[i]
	}
	// Gaps are recorded before the write, so that they are known before an entry can commit. A failed write does no
	// harm: its entries are never committed at these indexes, or are stored again with their own types.
	for _, entry := range entries {
		s.gaps.add(entry)
	}
	err := s.entries.StoreLogs(checksummed)
	// The first append after a truncation must not fail for lack of space. raft would keep the truncated entries as its
	// last index, and reject all further appends forever.
	if s.truncated {
		err = s.retryOnNoSpace(err, func() error { return s.entries.StoreLogs(checksummed) })
	}
	s.truncated = s.truncated && err != nil
	s.placeholder.Store(nil)
	if err == nil && s.options.Appended != nil {
		s.options.Appended(entries[len(entries)-1].Index, start)
	}
	if halt := s.halt.Load(); err != nil && !lacksSpace(err) && halt != nil {
		(*halt)(fmt.Errorf("raft log: append: %w", err))
	}
	return err
}

func dataBytes(entries []*raft.Log) (bytes int) {
	for _, entry := range entries {
		bytes += len(entry.Data)
	}
	return bytes
}

// retryOnNoSpace calls retry for as long as err means lack of space and Options.Starved says to continue. It returns the
// last error.
func (s *Store) retryOnNoSpace(err error, retry func() error) error {
	for lacksSpace(err) && s.options.Starved != nil && s.options.Starved(err) {
		if err = retry(); err == nil {
			s.options.Starved(nil)
		}
	}
	return err
}

// lacksSpace reports whether a write failed for lack of space and left nothing behind, so that it can be retried. The
// error of a failed sync is not an *fs.PathError, and does not qualify.
func lacksSpace(err error) bool {
	var write *fs.PathError
	return errors.As(err, &write) && (errors.Is(write, syscall.ENOSPC) || errors.Is(write, syscall.EDQUOT))
}

// IsMonotonic implements raft.MonotonicLogStore. It makes raft delete the whole log after installing a snapshot. raft
// would otherwise keep older entries, which may never have been committed, and send them to others if this node became
// the leader.
func (s *Store) IsMonotonic() bool { return true }

// DeleteRange implements raft.LogStore. It deletes either the oldest entries up to last, or the newest from first on, so
// that the rest is consecutive even if the process dies.
//
// Entries up to the newest snapshot, which is the newest durable sync record of the state, are only deleted from the
// front. Later ones are only deleted from the end, because the state could not be recovered without them.
//
// After installing a snapshot, raft asks to delete the whole log, but still relies on the entries after the snapshot. So
// those are kept. They may be from another leader. To replace them, the current leader must match the term of the entry
// before them, or it would send one snapshot after another. So GetLog returns a placeholder for that entry, until the
// next append or term.
//
// A leader that tries to replace committed entries stops the node with ErrLeaderBehind, and nothing is deleted.
func (s *Store) DeleteRange(first, last uint64) error {
	defer s.observeCall("delete", time.Now())
	snapshot, err := s.newestSnapshot()
	if err != nil {
		return err
	}
	if snapshot == nil || first > snapshot.Index {
		newest, err := s.LastIndex()
		if err != nil || last < newest {
			return err // a compaction of entries that are not durable in the state yet is ignored
		}
		return s.deleteNewest(first)
	}
	if s.replacesCommitted(first, last, snapshot) {
		err := fmt.Errorf("%w: it would replace the entries from %d on, and %d is committed", ErrLeaderBehind, first, snapshot.Index)
		if halt := s.halt.Load(); halt != nil {
			(*halt)(err)
		}
		return err
	}
	if last > snapshot.Index {
		s.placeholder.Store(&raft.Log{Index: snapshot.Index, Term: snapshot.Term, Type: raft.LogNoop})
	}
	if keep := s.keptByCompaction(last); keep > 0 {
		return s.deleteOldestBefore(min(keep, last+1, snapshot.Index+1))
	}
	return s.deleteOldest(min(last, snapshot.Index))
}

// replacesCommitted reports whether a deletion that begins at or before the snapshot's index is the removal of a conflict with committed
// entries. raft's other deletions begin at the oldest entry. A log that has the snapshot's last entry has only committed entries before it.
// Any other log may be left over from before the snapshot was installed.
func (s *Store) replacesCommitted(first, last uint64, snapshot *raft.SnapshotMeta) bool {
	oldest, oldestErr := s.FirstIndex()
	newest, newestErr := s.LastIndex()
	isConflict := oldestErr == nil && newestErr == nil && first > oldest && last >= newest
	if !isConflict || snapshot.Index > newest {
		return false
	}
	var entry raft.Log
	return s.GetLog(snapshot.Index, &entry) == nil && entry.Term == snapshot.Term
}

// keptByCompaction returns Options.KeepFrom if a deletion up to last is a compaction, and otherwise 0. One that reaches the end of the log
// follows the installation of a snapshot. It must keep nothing, or the next append would leave a gap.
func (s *Store) keptByCompaction(last uint64) uint64 {
	if newest, err := s.LastIndex(); s.options.KeepFrom == nil || err != nil || last >= newest {
		return 0
	}
	return s.options.KeepFrom()
}

// newestSnapshot returns the metadata of the newest snapshot, or nil if there is none.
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

// deleteOldest deletes the entries up to and including last.
func (s *Store) deleteOldest(last uint64) error {
	s.gaps.dropTo(last)
	return s.entries.DeleteOldest(last)
}

// deleteNewest deletes the entries from first on, and marks the log as truncated for StoreLogs.
func (s *Store) deleteNewest(first uint64) error {
	err := s.entries.DeleteNewest(first)
	s.gaps.dropFrom(first)
	s.truncated = true
	return err
}

// observeCall reports the duration of a call to Options.Timed.
func (s *Store) observeCall(call string, start time.Time) {
	if s.options.Timed != nil {
		s.options.Timed(call, time.Since(start))
	}
}

package raftlog

import "github.com/cpnode/cpnode/raftnode/wal"

// EraseBefore deletes the entries below index, and removes their bytes from the segment files. With BoltDB, the bytes
// remain in free pages. It may be called while raft is running.
func (s *Store) EraseBefore(index uint64) error {
	snapshot, err := s.newestSnapshot()
	if err != nil || snapshot == nil {
		return err
	}
	last, err := s.LastIndex()
	if err != nil {
		return err
	}
	// Invariant: only entries that the durable state holds are deleted, as in raft's own compaction. The snapshot's entry
	// and the last one stay too: a leader needs their terms to append, and DeleteRange would take a log that begins after
	// the snapshot for one to cut from the end.
	if keep := min(index, snapshot.Index, last); keep > 1 {
		if err := s.deleteOldestBefore(keep); err != nil {
			return err
		}
	}
	if segments, ok := s.entries.(*wal.Log); ok {
		return segments.EraseDeleted()
	}
	return nil
}

// deleteOldestBefore deletes the entries below keep, if there are any.
func (s *Store) deleteOldestBefore(keep uint64) error {
	first, err := s.FirstIndex()
	if err != nil || first >= keep {
		return err
	}
	return s.deleteOldest(keep - 1)
}

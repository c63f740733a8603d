package store

import (
	"errors"
	"fmt"
	"math"

	"go.etcd.io/bbolt"

	"github.com/cpnode/cpnode/store/internal/memtable"
)

// recent is what lies in memory above the file. A transaction of bbolt costs by the pages that it changes, and commits
// change the same pages again and again, so the file gets many of them at once. A recent is replaced, never changed.
type recent struct {
	tables [2]*memtable.Table // by active and frozen
	bytes  [2]int             // of each
	seq    uint64             // of the last transaction that was committed
	load   int                // of the active table
}

const (
	active = 0 // takes what transactions write
	frozen = 1 // is on its way into the file; nil where none is
)

const (
	// The bounds of loadLimit.
	minLoad, maxLoad = 256 << 10, 32 << 20
	// roomPerLoad is what a byte of load may take in the file: each small row may lie on a page of its own.
	roomPerLoad = 32
	// deletionLoad is what a deleted row counts beyond its bytes: every scan that comes by must step over it.
	deletionLoad = 1 << 10
)

// loadLimit is when the next transaction writes the active table to the file; at half of it the table is due. The file
// needs room for a copy of all pages that a table changes, or not even deletions would ever get in.
func (s *Store) loadLimit() int {
	if s.options.MaxBytes == 0 {
		return maxLoad
	}
	return int(min(max(s.lastRoom.Load()/roomPerLoad, minLoad), maxLoad))
}

func noRecent() *recent {
	return &recent{tables: [2]*memtable.Table{active: memtable.New(bucketCount)}}
}

// changeRecent replaces it. The writer and whoever writes the file may both do so at once.
func (s *Store) changeRecent(change func(*recent)) {
	for {
		before := s.recent.Load()
		after := *before
		change(&after)
		if s.recent.CompareAndSwap(before, &after) {
			return
		}
	}
}

// look begins to read the file and what lies above it. It needs mu.
func (s *Store) look() (*bbolt.Tx, *recent, error) {
	for {
		r := s.recent.Load()
		btx, err := s.db.Begin(false)
		// While the active table stays, the file can only have gained the frozen one, which reads the same.
		if err != nil || s.recent.Load().tables[active] == r.tables[active] {
			return btx, r, err
		}
		_ = btx.Rollback() // fails only when it is closed
	}
}

// Buffered is about how many bytes of committed transactions the file lacks, and whether it is time to write them.
func (s *Store) Buffered() (bytes int, due bool) {
	r := s.recent.Load()
	return r.bytes[active] + r.bytes[frozen], r.load >= s.loadLimit()/2
}

// Freeze sets aside what was committed so far, for WriteFrozen, unless something is set aside already.
func (s *Store) Freeze() {
	s.mu.RLock()
	defer s.mu.RUnlock()
	s.writing.Lock()
	defer s.writing.Unlock()
	s.freeze()
}

// freeze needs mu and writing.
func (s *Store) freeze() {
	if r := s.recent.Load(); r.tables[frozen] == nil && r.load > 0 {
		next := noRecent()
		next.tables[frozen], next.bytes[frozen], next.seq = r.tables[active], r.bytes[active], r.seq
		s.recent.Store(next)
	}
}

// WriteFrozen writes to the file what Freeze has set aside, while transactions and reads go on. After an error for
// which NoSpace holds nothing is lost, and no transaction begins until there is room.
func (s *Store) WriteFrozen() error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.db == nil {
		return ErrClosed
	}
	return s.writeFrozen()
}

// writeFrozen needs mu.
func (s *Store) writeFrozen() error {
	s.filing.Lock()
	defer s.filing.Unlock()
	t := s.recent.Load().tables[frozen]
	if t == nil {
		return nil
	}
	err := s.writeTable(t)
	if s.stuck.Store(err != nil); err == nil {
		s.changeRecent(func(r *recent) { r.tables[frozen], r.bytes[frozen] = nil, 0 })
		s.lastRoom.Store(s.room())
	}
	return err
}

// WriteAll writes to the file all that was committed. It waits for the open transaction.
func (s *Store) WriteAll() error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.db == nil {
		return ErrClosed
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	return s.writeAll()
}

// writeAll needs mu and writing.
func (s *Store) writeAll() error {
	if err := s.writeFrozen(); err != nil {
		return err
	}
	s.freeze()
	return s.writeFrozen()
}

// publish lets readers see the transaction with that number: from memory, or from the file where nothing is buffered.
func (s *Store) publish(t *memtable.Table, seq uint64) error {
	if s.options.Buffer {
		bytes, deletions := t.Size()
		s.changeRecent(func(r *recent) { r.seq, r.bytes[active], r.load = seq, bytes, bytes+deletions*deletionLoad })
		return nil
	}
	s.filing.Lock()
	defer s.filing.Unlock()
	defer s.recent.Store(noRecent())
	return s.writeTable(t)
}

// writeTable is the one transaction that changes the file. It needs mu and filing.
func (s *Store) writeTable(t *memtable.Table) (err error) {
	if err := s.unsound(); err != nil {
		return err
	}
	defer func() {
		if fault := recover(); fault != nil { // as bbolt does at some kinds of damage
			err = fmt.Errorf("%w: %v", ErrCorrupt, fault)
		}
	}()
	defer s.sealed.reset()
	err = s.db.Update(func(btx *bbolt.Tx) (err error) {
		for b := range bucket(bucketCount) {
			if first := t.Seek(int(b), nil); first != nil {
				err = errors.Join(err, s.writeRows(btx, b, first))
			}
		}
		return err
	})
	if err == nil {
		s.transactions.Add(1)
	}
	return err
}

// writeRows writes the newest version of each row, in the order of keys.
func (s *Store) writeRows(btx *bbolt.Tx, b bucket, r *memtable.Row) (err error) {
	rows := btx.Bucket([]byte(b.String()))
	for ; r != nil && err == nil; r = r.Next() {
		payload, changed := r.At(math.MaxUint64)
		if payload != nil && rows == nil {
			rows, err = btx.CreateBucket([]byte(b.String()))
		}
		switch {
		case !changed || rows == nil:
		case payload == nil:
			err = rows.Delete(r.Key)
		default:
			err = rows.Put(r.Key, sealRow(r.Key, append(s.sealed.buf(len(payload)+crcSize), payload...)))
		}
	}
	if err != nil {
		return fmt.Errorf("write to bucket %s: %w", b, err)
	}
	if fill := bucketTable[b].fill; fill > 0 && rows != nil {
		rows.FillPercent = fill
	}
	return nil
}

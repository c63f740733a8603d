package engine

import (
	"errors"
	"fmt"
	"math"

	"go.etcd.io/bbolt"

	"github.com/cpnode/cpnode/store/internal/engine/memtable"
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
	minLoad, MaxLoad = 256 << 10, 32 << 20
	// roomPerLoad is what a byte of load may take in the file: each small row may lie on a page of its own.
	roomPerLoad = 32
	// deletionLoad is what a deleted row counts beyond its bytes: every scan that comes by must step over it.
	deletionLoad = 1 << 10
)

// loadLimit is when the next transaction writes the active table to the file; at half of it the table is due. The file
// needs room for a copy of all pages that a table changes, or not even deletions would ever get in.
func (e *Engine) loadLimit() int {
	if e.options.MaxBytes == 0 {
		return MaxLoad
	}
	return int(min(max(e.lastRoom.Load()/roomPerLoad, minLoad), MaxLoad))
}

func (e *Engine) emptyRecent() *recent {
	return &recent{tables: [2]*memtable.Table{active: memtable.New(len(e.schema.Buckets))}}
}

// changeRecent replaces it. The writer and whoever writes the file may both do so at once.
func (e *Engine) changeRecent(change func(*recent)) {
	for {
		before := e.recent.Load()
		after := *before
		change(&after)
		if e.recent.CompareAndSwap(before, &after) {
			return
		}
	}
}

// look begins to read the file and what lies above it. It needs mu.
func (e *Engine) look() (*bbolt.Tx, *recent, error) {
	for {
		r := e.recent.Load()
		btx, err := e.db.Begin(false)
		// While the active table stays, the file can only have gained the frozen one, which reads the same.
		if err != nil || e.recent.Load().tables[active] == r.tables[active] {
			return btx, r, err
		}
		_ = btx.Rollback() // fails only when it is closed
	}
}

// Buffered is about how many bytes of committed transactions the file lacks, and whether it is time to write them.
func (e *Engine) Buffered() (bytes int, due bool) {
	r := e.recent.Load()
	return r.bytes[active] + r.bytes[frozen], r.load >= e.loadLimit()/2
}

// Freeze sets aside what was committed so far, for WriteFrozen, unless something is set aside already.
func (e *Engine) Freeze() {
	e.mu.RLock()
	defer e.mu.RUnlock()
	e.writing.Lock()
	defer e.writing.Unlock()
	e.freeze()
}

// freeze needs mu and writing.
func (e *Engine) freeze() {
	if r := e.recent.Load(); r.tables[frozen] == nil && r.load > 0 {
		next := e.emptyRecent()
		next.tables[frozen], next.bytes[frozen], next.seq = r.tables[active], r.bytes[active], r.seq
		e.recent.Store(next)
	}
}

// WriteFrozen writes to the file what Freeze has set aside, while transactions and reads go on. After an error for
// which NoSpace holds nothing is lost, and no transaction begins until there is room.
func (e *Engine) WriteFrozen() error {
	e.mu.RLock()
	defer e.mu.RUnlock()
	if e.db == nil {
		return ErrClosed
	}
	return e.writeFrozen()
}

// writeFrozen needs mu.
func (e *Engine) writeFrozen() error {
	e.filing.Lock()
	defer e.filing.Unlock()
	t := e.recent.Load().tables[frozen]
	if t == nil {
		return nil
	}
	err := e.writeTable(t)
	if e.stuck.Store(err != nil); err == nil {
		e.changeRecent(func(r *recent) { r.tables[frozen], r.bytes[frozen] = nil, 0 })
		e.lastRoom.Store(e.room())
	}
	return err
}

// WriteAll writes to the file all that was committed. It waits for the open transaction.
func (e *Engine) WriteAll() error {
	e.mu.RLock()
	defer e.mu.RUnlock()
	if e.db == nil {
		return ErrClosed
	}
	e.writing.Lock()
	defer e.writing.Unlock()
	return e.writeAll()
}

// writeAll needs mu and writing.
func (e *Engine) writeAll() error {
	if err := e.writeFrozen(); err != nil {
		return err
	}
	e.freeze()
	return e.writeFrozen()
}

// publish lets readers see the transaction with that number: from memory, or from the file where nothing is buffered.
func (e *Engine) publish(t *memtable.Table, seq uint64) error {
	if e.options.Buffer {
		bytes, deletions := t.Size()
		e.changeRecent(func(r *recent) { r.seq, r.bytes[active], r.load = seq, bytes, bytes+deletions*deletionLoad })
		return nil
	}
	e.filing.Lock()
	defer e.filing.Unlock()
	defer e.recent.Store(e.emptyRecent())
	return e.writeTable(t)
}

// writeTable is the one transaction that changes the file. It needs mu and filing.
func (e *Engine) writeTable(t *memtable.Table) (err error) {
	if err := e.unsound(); err != nil {
		return err
	}
	defer func() {
		if fault := recover(); fault != nil { // as bbolt does at some kinds of damage
			err = fmt.Errorf("%w: %v", ErrCorrupt, fault)
		}
	}()
	defer e.sealed.Reset()
	err = e.db.Update(func(btx *bbolt.Tx) (err error) {
		for b := range e.schema.Buckets {
			if first := t.Seek(b, nil); first != nil {
				err = errors.Join(err, e.writeRows(btx, &e.schema.Buckets[b], first))
			}
		}
		return err
	})
	if err == nil {
		e.transactions.Add(1)
	}
	return err
}

// writeRows writes the newest version of each row, in the order of keys.
func (e *Engine) writeRows(btx *bbolt.Tx, b *Bucket, r *memtable.Row) (err error) {
	rows := btx.Bucket([]byte(b.Name))
	for ; r != nil && err == nil; r = r.Next() {
		payload, changed := r.At(math.MaxUint64)
		if payload != nil && rows == nil {
			rows, err = btx.CreateBucket([]byte(b.Name))
		}
		switch {
		case !changed || rows == nil:
		case payload == nil:
			err = rows.Delete(r.Key)
		default:
			err = rows.Put(r.Key, SealRow(r.Key, append(e.sealed.Buf(len(payload)+CRCSize), payload...)))
		}
	}
	if err != nil {
		return fmt.Errorf("write to bucket %s: %w", b.Name, err)
	}
	if b.Fill > 0 && rows != nil {
		rows.FillPercent = b.Fill
	}
	return nil
}

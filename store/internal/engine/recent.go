package engine

import (
	"errors"
	"fmt"
	"math"

	"go.etcd.io/bbolt"

	"github.com/cpnode/cpnode/store/internal/engine/memtable"
)

// recent holds the memtables above the file. A bbolt transaction costs per changed page, and commits keep changing
// the same pages, so many commits are flushed together. A recent is immutable.
type recent struct {
	tables [2]*memtable.Table // indexed by active and frozen
	bytes  [2]int             // of each
	seq    uint64             // of the last transaction that was committed
	load   int                // of the active table
}

const (
	active = 0 // receives writes
	frozen = 1 // is being flushed; nil if none is
)

const (
	// minLoad is the lower bound of loadLimit.
	minLoad = 256 << 10
	// MaxLoad is the size of the active memtable at which writes wait for a flush.
	MaxLoad = 64 << 20
	// roomPerLoad is the worst-case file growth per byte of load: each small row may dirty its own page.
	roomPerLoad = 32
	// deletionLoad is the extra load of a tombstone, which every scan must skip.
	deletionLoad = 1 << 10
)

// loadLimit is the load at which the next transaction flushes the active memtable; at three quarters of it a flush is due.
// It shrinks with free space: a flush copies every page that it changes, and must fit even if it only deletes.
func (e *Engine) loadLimit() int {
	if e.options.MaxBytes == 0 {
		return MaxLoad
	}
	return int(min(max(e.lastRoom.Load()/roomPerLoad, minLoad), MaxLoad))
}

func (e *Engine) emptyRecent() *recent {
	return &recent{tables: [2]*memtable.Table{active: memtable.New(len(e.schema.Buckets))}}
}

// changeRecent atomically replaces recent. The writer and the flusher may call it concurrently.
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

// view returns a read transaction and the memtables that are consistent with it. It requires mu.
func (e *Engine) view() (*bbolt.Tx, *recent, error) {
	for {
		r := e.recent.Load()
		btx, err := e.db.Begin(false)
		// If the active table is unchanged, the file can only have gained the frozen one, which reads the same.
		if err != nil || e.recent.Load().tables[active] == r.tables[active] {
			return btx, r, err
		}
		_ = btx.Rollback() // fails only when it is closed
	}
}

// Buffered reports about how many committed bytes are not yet in the file, and whether a flush is due.
func (e *Engine) Buffered() (bytes int, due bool) {
	r := e.recent.Load()
	return r.bytes[active] + r.bytes[frozen], r.load >= e.loadLimit()/4*3
}

// Freeze freezes the active memtable for WriteFrozen, unless one is frozen already.
func (e *Engine) Freeze() {
	e.mu.RLock()
	defer e.mu.RUnlock()
	e.writing.Lock()
	defer e.writing.Unlock()
	e.freeze()
}

// freeze requires mu and writing.
func (e *Engine) freeze() {
	if r := e.recent.Load(); r.tables[frozen] == nil && r.load > 0 {
		next := e.emptyRecent()
		next.tables[frozen], next.bytes[frozen], next.seq = r.tables[active], r.bytes[active], r.seq
		e.recent.Store(next)
	}
}

// WriteFrozen flushes the frozen memtable, concurrently with transactions and reads. After an error that satisfies
// NoSpace nothing is lost, and no write transaction begins until there is space.
func (e *Engine) WriteFrozen() error {
	e.mu.RLock()
	defer e.mu.RUnlock()
	if e.db == nil {
		return ErrClosed
	}
	return e.writeFrozen()
}

// writeFrozen requires mu.
func (e *Engine) writeFrozen() error {
	e.flushing.Lock()
	defer e.flushing.Unlock()
	t := e.recent.Load().tables[frozen]
	if t == nil {
		return nil
	}
	err := e.writeTable(t)
	if e.flushFailed.Store(err != nil); err == nil {
		e.changeRecent(func(r *recent) { r.tables[frozen], r.bytes[frozen] = nil, 0 })
		e.lastRoom.Store(e.room())
	}
	return err
}

// WriteAll flushes all committed transactions. It waits for the open write transaction.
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

// writeAll requires mu and writing.
func (e *Engine) writeAll() error {
	if err := e.writeFrozen(); err != nil {
		return err
	}
	e.freeze()
	return e.writeFrozen()
}

// publish makes transaction seq visible: in the memtable, or without Options.Buffer by flushing it.
func (e *Engine) publish(t *memtable.Table, seq uint64) error {
	if e.options.Buffer {
		bytes, deletions := t.Size()
		e.changeRecent(func(r *recent) { r.seq, r.bytes[active], r.load = seq, bytes, bytes+deletions*deletionLoad })
		return nil
	}
	e.flushing.Lock()
	defer e.flushing.Unlock()
	defer e.recent.Store(e.emptyRecent())
	return e.writeTable(t)
}

// writeTable writes a memtable to the file in one bbolt transaction. It requires mu and flushing.
func (e *Engine) writeTable(t *memtable.Table) (err error) {
	if err := e.failure(); err != nil {
		return err
	}
	defer func() {
		if fault := recover(); fault != nil { // bbolt panics on some corruption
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

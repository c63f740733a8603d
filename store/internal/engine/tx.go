package engine

import (
	"bytes"

	"go.etcd.io/bbolt"

	"github.com/cpnode/cpnode/store/internal/engine/memtable"
)

// Tx is a consistent view of the memtables and the file, for one goroutine at a time. The caller
// allocates it. Keys and payloads that it returns are valid until it ends.
type Tx struct {
	engine  *Engine // nil for a FileTx
	buckets []Bucket
	btx     *bbolt.Tx
	opened  [MaxBuckets]*bbolt.Bucket
	cursors [MaxBuckets]*bbolt.Cursor // reused by Get
	recent  recent                    // in a write transaction, seq is the transaction's own
}

// FileTx reads through a bbolt transaction, without memtables. The caller ends btx.
func FileTx(btx *bbolt.Tx, buckets []Bucket) Tx { return Tx{btx: btx, buckets: buckets} }

// BeginRead starts a read transaction in the zero Tx. EndRead ends it. Calls must not be nested.
func (e *Engine) BeginRead(tx *Tx) error {
	e.mu.RLock()
	err := ErrClosed
	if e.db != nil {
		err = e.begin(tx)
	}
	if err != nil {
		e.mu.RUnlock()
	}
	return err
}

// EndRead ends a transaction that BeginRead started.
func (tx *Tx) EndRead() {
	_ = tx.btx.Rollback() // fails only if it is closed
	tx.engine.mu.RUnlock()
}

// begin requires mu.
func (e *Engine) begin(tx *Tx) error {
	btx, recent, err := e.view()
	if err == nil {
		tx.engine, tx.buckets, tx.btx, tx.recent = e, e.schema.Buckets, btx, *recent
	}
	return err
}

// BeginWrite starts the write transaction in the zero Tx. Other writers, Install and Close block until
// Commit succeeds or Rollback is called. replaced reports that another file was installed since the
// previous write transaction, so rows that the caller has cached are stale.
func (e *Engine) BeginWrite(tx *Tx) (replaced bool, err error) {
	e.mu.RLock()
	e.writing.Lock()
	if err = e.prepareWrite(); err == nil {
		err = e.begin(tx)
	}
	if err != nil {
		e.endWrite()
		return false, err
	}
	tx.recent.seq++
	replaced, e.replaced = e.replaced, false
	return replaced, nil
}

// prepareWrite applies backpressure: it flushes the memtables if they are full or the last flush failed.
func (e *Engine) prepareWrite() error {
	if e.db == nil {
		return ErrClosed
	}
	if err := e.failure(); err != nil {
		return err
	}
	if e.flushFailed.Load() || e.recent.Load().load >= e.loadLimit() {
		return e.writeAll()
	}
	return nil
}

func (e *Engine) endWrite() {
	e.writing.Unlock()
	e.mu.RUnlock()
}

// Commit makes the writes visible and ends the transaction. After an error the caller must call Rollback.
func (tx *Tx) Commit() error {
	_ = tx.btx.Rollback() // it only read, and would block bbolt from remapping a grown file
	if err := tx.engine.publish(tx.recent.tables[active], tx.recent.seq); err != nil {
		return err
	}
	tx.recent.tables[active].Keep()
	tx.engine.endWrite()
	return nil
}

// Rollback discards the writes and ends the transaction.
func (tx *Tx) Rollback() {
	_ = tx.btx.Rollback() // fails only if it is closed
	tx.recent.tables[active].Undo()
	tx.engine.endWrite()
}

// FileBucket is bucket b of the file, without the memtables. It is nil if the file has no such bucket yet.
func (tx *Tx) FileBucket(b int) *bbolt.Bucket {
	if tx.opened[b] == nil {
		tx.opened[b] = tx.btx.Bucket([]byte(tx.buckets[b].Name))
	}
	return tx.opened[b]
}

// Get returns the payload of a row, after verifying its checksum. It is valid until the row is written.
func (tx *Tx) Get(b int, key []byte) (payload []byte, ok bool, err error) {
	for _, t := range tx.recent.tables {
		if payload, changed := t.Get(b, key, tx.recent.seq); changed {
			return payload, payload != nil, nil
		}
	}
	if tx.FileBucket(b) == nil {
		return nil, false, nil
	}
	if tx.cursors[b] == nil { // bbolt's Get would allocate one per call
		tx.cursors[b] = tx.FileBucket(b).Cursor()
	}
	found, row := tx.cursors[b].Seek(key)
	if !bytes.Equal(found, key) {
		return nil, false, nil
	}
	payload, err = OpenRow(tx.buckets[b].Name, key, row)
	return payload, err == nil, err
}

// Hint caches the position of a row in the memtable, to save the search when it is written again.
type Hint = memtable.Hint

// Put writes a copy of a row. hint may be nil.
func (tx *Tx) Put(b int, key, payload []byte, hint *Hint) {
	tx.recent.tables[active].Put(b, key, payload, tx.recent.seq, hint)
}

// Extend is Put without copying the payload, which the caller may only append to afterwards.
func (tx *Tx) Extend(b int, key, payload []byte, hint *Hint) {
	tx.recent.tables[active].Extend(b, key, payload, tx.recent.seq, hint)
}

// Delete removes a row.
func (tx *Tx) Delete(b int, key []byte) { tx.recent.tables[active].Delete(b, key, tx.recent.seq) }

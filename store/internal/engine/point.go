package engine

import (
	"errors"
	"fmt"
	"os"
	"sync"

	"go.etcd.io/bbolt"

	"github.com/cpnode/cpnode/store/internal/boltfile"
)

// ErrSync wraps a failed fsync. The page cache cannot be trusted after it, so no more writes are accepted.
var ErrSync = errors.New("the state file could not be synced")

// Point is a candidate recovery point. Its read transaction keeps bbolt from overwriting the state's pages until
// it is released or a later Point is committed. It is not safe for concurrent use.
type Point struct {
	engine *Engine
	db     *bbolt.DB
	tx     *held
	file   *os.File // of db
	count  uint64   // of transactions before it
	record Record
}

// held is a read transaction that outlives the call that began it.
type held struct {
	*bbolt.Tx
	holders *sync.WaitGroup // of the file
}

// hold begins a transaction that the caller must release. It requires mu.
func (e *Engine) hold() (*held, error) {
	tx, err := e.db.Begin(false)
	if err != nil {
		return nil, err
	}
	e.holders.Add(1)
	return &held{tx, e.holders}, nil
}

func (h *held) release() {
	_ = h.Rollback() // fails only when it is closed
	h.holders.Done()
}

// Point pins the state in the file between two transactions; it copies and syncs nothing. at, unless nil, is
// called with that state before another transaction can reach the file.
func (e *Engine) Point(at func(*bbolt.Tx) error) (*Point, error) {
	e.mu.RLock()
	defer e.mu.RUnlock()
	if e.db == nil {
		return nil, ErrClosed
	}
	e.flushing.Lock()
	defer e.flushing.Unlock()
	return e.point(at)
}

// point requires mu and flushing.
func (e *Engine) point(at func(*bbolt.Tx) error) (*Point, error) {
	btx, err := e.hold()
	if err != nil {
		return nil, err
	}
	head, headErr := e.schema.Head(btx.Tx)
	metas, err := boltfile.ReadMetas(e.file, int64(e.db.Info().PageSize))
	if err = errors.Join(err, headErr); err == nil && at != nil {
		err = at(btx.Tx)
	}
	if err != nil {
		btx.release()
		return nil, err
	}
	return &Point{engine: e, db: e.db, tx: btx, file: e.file, count: e.transactions.Load(), record: Record{
		Index: head.Index, Term: head.Term, digest: head.Digest, metas: metas, boot: e.boot, synced: e.options.Sync == SyncAlways,
	}}, nil
}

// Index is that of the last log entry in the point's state.
func (p *Point) Index() uint64 { return p.record.Index }

// Commit makes p the recovery point: it syncs the state file, writes a sync record, and releases the previous
// point. If p is older than that one, or its file was replaced, it is only released. part computes Record.Part
// from the previous one; nil keeps it. After an ErrSync no more transactions are accepted.
func (p *Point) Commit(part func(last []byte) ([]byte, error)) (err error) {
	p.engine.committing.Lock()
	defer p.engine.committing.Unlock()
	return p.commit(part)
}

// commit requires committing.
func (p *Point) commit(part func(last []byte) ([]byte, error)) (err error) {
	e := p.engine
	defer p.Release()
	if p.tx == nil || e.closed {
		return ErrClosed
	}
	if e.records == nil {
		return errors.New("a store without sync has no points to recover from")
	}
	if err := e.failure(); err != nil {
		return err
	}
	if p.db != e.pinnedDB && e.pinnedDB != nil || p.count < e.committed.Load() {
		return nil
	}
	rec := p.record
	rec.Part = e.Record().Part
	if part != nil {
		if rec.Part, err = part(rec.Part); err != nil {
			return err
		}
	}
	if err := e.disk.syncDB(e.path, p.db); err != nil {
		return e.failSync(err)
	}
	if err := e.records.write(&rec); err != nil {
		return e.failSync(err)
	}
	e.pin(p, rec)
	return nil
}

// pin keeps the transaction of a committed point instead of the previous one. SyncAlways needs none.
func (e *Engine) pin(p *Point, rec Record) {
	e.Unpin()
	e.record.Store(&rec)
	e.committed.Store(p.count)
	e.pinnedDB = p.db
	if e.options.Sync == SyncInterval {
		e.pinned, p.tx = p.tx, nil
	}
}

// Unpin releases the transaction that protects the pages of the newest record. Outside this package only
// tests call it, to simulate the end of the process.
func (e *Engine) Unpin() {
	if e.pinned != nil {
		e.pinned.release()
		e.pinned = nil
	}
}

// Release discards a point, unless it is the latest committed one. It is idempotent.
func (p *Point) Release() {
	if p.tx != nil {
		p.tx.release()
		p.tx = nil
	}
}

// Record is the newest sync record on disk: recovery yields this state or a later one.
func (e *Engine) Record() Record {
	if r := e.record.Load(); r != nil {
		return *r
	}
	return Record{}
}

// Unrecorded is how many transactions of the file came after the newest record.
func (e *Engine) Unrecorded() uint64 { return e.transactions.Load() - e.committed.Load() }

// failSync stops all writes. The kernel may have dropped dirty pages, so the next process must verify the file. A
// record without a boot ID forces that, if it can still be written.
func (e *Engine) failSync(err error) error {
	err = fmt.Errorf("%w: %w", ErrSync, err)
	e.broken.CompareAndSwap(nil, &err)
	doubt := e.Record()
	doubt.boot, doubt.clean = "", false
	if e.options.Sync == SyncInterval && doubt.metas != (boltfile.MetaPages{}) {
		_ = e.records.write(&doubt) // best effort
	}
	return err
}

// failure is the error that stopped writes, or nil.
func (e *Engine) failure() error {
	if err := e.broken.Load(); err != nil {
		return *err
	}
	return nil
}

// recordShutdown flushes and records a clean shutdown. It requires exclusive access.
func (e *Engine) recordShutdown() error {
	if e.records == nil || e.failure() != nil || e.record.Load() == nil {
		return nil
	}
	if err := e.writeAll(); err != nil && !NoSpace(err) { // without the flush the file is older, but consistent
		return err
	}
	p, err := e.point(nil)
	if err != nil {
		return err
	}
	defer p.Release()
	rec := p.record
	rec.Part, rec.clean = e.Record().Part, true
	if err := e.disk.syncDB(e.path, e.db); err != nil {
		return e.failSync(err)
	}
	return e.records.write(&rec)
}

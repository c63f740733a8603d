package engine

import (
	"errors"
	"fmt"
	"os"
	"sync"

	"go.etcd.io/bbolt"

	"github.com/cpnode/cpnode/store/internal/boltfile"
)

// ErrSync is wrapped when the state could not be synced. What the kernel holds of
// the file after that may not be what was written: nothing more is.
var ErrSync = errors.New("the state file could not be synced")

// Point is a state that can be made the one to recover from. It holds a read
// transaction, so the pages that the state is made of are not written to, until it
// is released or a later one is committed. It is used by one goroutine.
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

// hold begins a transaction that is to be released. It needs mu.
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

// Point takes hold of the state in the file, between two transactions, and copies and
// syncs nothing. at, unless nil, is called with the state's head before another
// transaction can reach the file: what it notes goes with the point.
func (e *Engine) Point(at func(*bbolt.Tx) error) (*Point, error) {
	e.mu.RLock()
	defer e.mu.RUnlock()
	if e.db == nil {
		return nil, ErrClosed
	}
	e.filing.Lock()
	defer e.filing.Unlock()
	return e.point(at)
}

// point needs mu and filing.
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

// Commit makes the point the one that the state is recovered from: it syncs the
// state file, then writes a record, then lets go of the point before. A point that
// is older than the one committed last, or whose file was replaced, is let go of
// instead. part makes the owner's part from that of the record before; nil keeps
// it. After an error that wraps ErrSync the store takes no more transactions.
func (p *Point) Commit(part func(last []byte) ([]byte, error)) (err error) {
	e := p.engine
	e.committing.Lock()
	defer e.committing.Unlock()
	defer p.Release()
	if p.tx == nil || e.closed {
		return ErrClosed
	}
	if e.records == nil {
		return errors.New("a store without sync has no points to recover from")
	}
	if err := e.unsound(); err != nil {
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

// pin keeps the transaction of a committed point, in place of the one before.
// Where every transaction is synced none is needed.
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

// Release lets go of a point, unless it is the one committed last. It is idempotent.
func (p *Point) Release() {
	if p.tx != nil {
		p.tx.release()
		p.tx = nil
	}
}

// Record is the newest record on disk: the state is recovered from there, or from
// later.
func (e *Engine) Record() Record {
	if r := e.record.Load(); r != nil {
		return *r
	}
	return Record{}
}

// Unrecorded is how many transactions of the file came after the newest record.
func (e *Engine) Unrecorded() uint64 { return e.transactions.Load() - e.committed.Load() }

// failSync ends the store's writing. The kernel may have dropped what it could not
// write, so the next process must not take the file for whole: a record without a
// boot id says so, if that much can still be written.
func (e *Engine) failSync(err error) error {
	err = fmt.Errorf("%w: %w", ErrSync, err)
	e.broken.CompareAndSwap(nil, &err)
	doubt := e.Record()
	doubt.boot, doubt.clean = "", false
	if e.options.Sync == SyncInterval && doubt.metas != (boltfile.MetaPages{}) {
		_ = e.records.write(&doubt) // nothing is left to do about it
	}
	return err
}

// unsound is why nothing more may be written, nil while all is well.
func (e *Engine) unsound() error {
	if err := e.broken.Load(); err != nil {
		return *err
	}
	return nil
}

// farewell records, with nobody else using the store, that the file is whole.
func (e *Engine) farewell() error {
	if e.records == nil || e.unsound() != nil || e.record.Load() == nil {
		return nil
	}
	if err := e.writeAll(); err != nil && !NoSpace(err) { // without them the file is older, and as whole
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

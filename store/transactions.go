package store

import (
	"errors"

	bolterrors "go.etcd.io/bbolt/errors"
)

// View calls fn with one consistent state. Calls must not be nested.
func (s *Store) View(fn func(*ReadTx) error) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.db == nil {
		return ErrClosed
	}
	btx, recent, err := s.look()
	if err != nil {
		return err
	}
	defer btx.Rollback() //nolint:errcheck // a read transaction's rollback fails only when it is closed
	tx := ReadTx{recent: *recent}
	if err := tx.init(btx); err != nil {
		return err
	}
	return fn(&tx)
}

// Update calls fn with a write transaction and commits what it did, or nothing
// when it returns an error.
func (s *Store) Update(fn func(*WriteTx) error) error {
	tx, err := s.Begin()
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := fn(tx); err != nil {
		return err
	}
	return tx.Commit()
}

// Begin starts a write transaction, which its one user commits or rolls back. Until
// then everything else that writes waits, and so do Install and Close.
func (s *Store) Begin() (_ *WriteTx, err error) {
	s.mu.RLock()
	defer func() {
		if err != nil {
			s.mu.RUnlock()
		}
	}()
	if s.db == nil {
		return nil, ErrClosed
	}
	if err := s.unsound(); err != nil {
		return nil, err
	}
	s.writing.Lock()
	tx, err := s.begin()
	if err != nil {
		s.writing.Unlock()
	}
	return tx, err
}

func (s *Store) begin() (*WriteTx, error) {
	if s.stuck.Load() || s.recent.Load().load >= s.loadLimit() {
		if err := s.writeAll(); err != nil {
			return nil, err
		}
	}
	btx, recent, err := s.look()
	if err != nil {
		return nil, err
	}
	s.arena.reset()
	tx := &WriteTx{ReadTx: ReadTx{recent: *recent}, store: s, arena: &s.arena}
	tx.write = tx
	tx.recent.seq++
	if err := tx.init(btx); err != nil {
		return nil, errors.Join(err, btx.Rollback())
	}
	s.cache.lend(tx)
	return tx, nil
}

// Commit writes what the transaction did, all of it or, with an error, nothing. It
// ends the transaction either way.
func (tx *WriteTx) Commit() error {
	if tx.store == nil {
		return bolterrors.ErrTxClosed
	}
	defer tx.Rollback()
	tx.flush()
	tx.putRaw(bucketMeta, metaKey, appendMeta(tx.arena.buf(256), &tx.meta))
	_ = tx.btx.Rollback() // it only read, and bbolt would wait for it to map a grown file
	if err := tx.store.publish(tx.recent.tables[active], tx.recent.seq); err != nil {
		return err
	}
	tx.recent.tables[active].Keep()
	tx.end()
	return nil
}

// Rollback undoes the transaction. Once that has ended it does nothing.
func (tx *WriteTx) Rollback() {
	if tx.store == nil {
		return
	}
	_ = tx.btx.Rollback() // fails only when it is closed
	tx.recent.tables[active].Undo()
	tx.store.cache = cache{}
	tx.end()
}

func (tx *WriteTx) end() {
	tx.store.writing.Unlock()
	tx.store.mu.RUnlock()
	tx.store = nil
}

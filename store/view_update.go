package store

import bolterrors "go.etcd.io/bbolt/errors"

// View calls fn with one consistent state. Calls must not be nested.
func (s *Store) View(fn func(*ReadTx) error) error {
	var tx ReadTx
	if err := s.engine.BeginRead(&tx.kv); err != nil {
		return err
	}
	defer tx.kv.EndRead()
	if err := tx.init(); err != nil {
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
func (s *Store) Begin() (*WriteTx, error) {
	tx := &WriteTx{store: s, arena: &s.arena}
	tx.write = tx
	replaced, err := s.engine.BeginWrite(&tx.kv)
	if err != nil {
		return nil, err
	}
	if replaced {
		s.cache = cache{}
	}
	s.arena.Reset()
	if err := tx.init(); err != nil {
		tx.Rollback()
		return nil, err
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
	tx.putRaw(bucketMeta, metaKey, appendMeta(tx.arena.Buf(256), &tx.meta))
	if err := tx.kv.Commit(); err != nil {
		return err
	}
	tx.store = nil
	return nil
}

// Rollback undoes the transaction. Once that has ended it does nothing.
func (tx *WriteTx) Rollback() {
	if tx.store == nil {
		return
	}
	tx.store.cache = cache{} // while the transaction still excludes other writers
	tx.store = nil
	tx.kv.Rollback()
}

package store

import bolterrors "go.etcd.io/bbolt/errors"

// View calls fn with a consistent view of the state. Calls must not be nested.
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

// Update calls fn with a write transaction. It commits the transaction if fn returns nil, and otherwise rolls it back.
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

// Begin starts a write transaction, which the caller must commit or roll back. Until then all other writers block, and
// so do Install and Close.
func (s *Store) Begin() (*WriteTx, error) {
	tx := &WriteTx{store: s, arena: &s.arena}
	tx.write = tx
	replaced, err := s.engine.BeginWrite(&tx.kv)
	if err != nil {
		return nil, err
	}
	if replaced { // a snapshot was installed, so the cached rows are those of the old state
		s.cache = cache{}
	}
	s.arena.Reset()
	if err := tx.init(); err != nil {
		tx.Rollback()
		return nil, err
	}
	s.cache.attach(tx)
	return tx, nil
}

// Commit atomically applies the transaction's changes, together with the meta row. After an error none are applied. The
// transaction has ended either way.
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

// Rollback discards the transaction's changes. It does nothing if the transaction has already ended.
func (tx *WriteTx) Rollback() {
	if tx.store == nil {
		return
	}
	// The cache holds this transaction's changes, and must be dropped before the engine admits the next writer.
	tx.store.cache = cache{}
	tx.store = nil
	tx.kv.Rollback()
}

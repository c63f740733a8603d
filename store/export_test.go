package store

import "go.etcd.io/bbolt"

// Unpin releases the transaction that keeps the pages of the newest record.
func (s *Store) Unpin() { s.engine.Unpin() }

func (tx *ReadTx) bucket(b bucket) *bbolt.Bucket { return tx.kv.FileBucket(int(b)) }

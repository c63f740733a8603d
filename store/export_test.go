package store

import "go.etcd.io/bbolt"

func (tx *ReadTx) bucket(b bucket) *bbolt.Bucket { return tx.kv.FileBucket(int(b)) }

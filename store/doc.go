// Package store is the replicated state on disk: one bbolt file with the tables of topics, logs, batches, files,
// producers, groups, transactions, brokers and users, their indexes, and the index of the last log entry that was
// applied.
//
// A [Store] is read through a [ReadTx] and changed through a [WriteTx]. One WriteTx spans many log entries. Frequently
// written rows are staged in memory and encoded once, at the commit, which also writes the applied index, the clock,
// the counters and the digest.
//
// The main tables refer to each other like this:
//
//	Topic -> Log (one for each partition) -> Batch (a range of offsets) -> File (an object)
//
// A file counts the batches that refer to it, and is marked for deletion when that count reaches zero. The methods of
// WriteTx keep such counts, the indexes, the [Totals] and the [Digest] consistent, and [Check] verifies them.
// buckets.go lists all tables, and DESIGN.md their invariants.
//
// This package holds the tables. Memtables, sync points, recovery and snapshots are in internal/engine; durability.go
// exports what callers need of them.
//
// Returned values are copies that outlive the transaction, except for cursors and where a method says otherwise. Maps,
// slices and pointers inside a row may be shared with the writer's cache: replace them, and never modify them in place.
// A transaction is used by one goroutine. Nothing here reads a clock, the environment or randomness.
//
// # Terms
//
//	row      one key and value of a table; a table is a bbolt bucket
//	log      the metadata of one partition (but a log entry is an entry of the Raft log)
//	batch    a row that locates one or more consecutive Kafka record batches in an object
//	file     the row for one object, or for the bytes of an inline commit
//	marked   of a file: no batch refers to it any more, and it is queued for deletion
//	inline   stored in the state itself; an inline file is gathered once its bytes have been flushed to an object or deleted
//	fence    a row that makes commits of an object key fail
//	replay   the data stored with a file, from which a retried commit gets the original response
//	digest   a hash of all logical rows, by which replicas are compared; those are all but indexes, events and the meta row
//	seal     the offset at which a partition that was switched from local logs, or migrated, becomes diskless
//	copy     a topic that is being migrated from another Kafka cluster, its source: see Migration
//	run      a range of offsets that have the same delivery state in a share group: see ShareRun
//	archive  the Raft log and the state as kept in the object store, from which the cluster can be restored
//	floor    the oldest log index to which the archive can restore
//	lineage  whether the state was restored, and whether the cluster owns the archive: see Lineage
//	hold     a period during which the objects that a backup refers to are not deleted: see Hold
//	doubt    the record that the state was rolled back: see TierDoubt
package store

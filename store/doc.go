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
package store

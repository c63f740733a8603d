// Package fsm is the Raft state machine: it applies committed log entries to a [store.Store].
//
// raft passes entries to the [FSM] in batches, in log order, from one goroutine. One store transaction holds one or
// more batches, and records the index and term of its last entry. Entries at or below that index are skipped, so an
// entry that raft delivers twice (after a restart, or after a snapshot that is newer than its index says) is applied
// only once.
//
// An entry goes through three stages:
//
//	answered  applied in the open transaction, and its result returned to raft; the entry is "held"
//	applied   the transaction is committed, and readers see the entry
//	recorded  a sync point has made the state file durable, so raft may drop the entry from its log
//
// A crash before the last stage loses nothing, because raft replays the entry from its log.
//
// An entry that cannot be applied is never skipped, because this replica would silently diverge from the others. The
// FSM stops for good instead: it keeps the reason, rejects all later entries, and tells its [Owner], which stops the
// node. The one exception is a full disk, where the FSM waits and retries.
//
// Nothing in this package reads a clock, the environment or randomness.
//
// # Terms
//
//	state       the replicated metadata, in package store
//	commit      in this package, the commit of a store transaction; an entry that raft has committed is a "committed entry"
//	held        answered in a transaction that is kept open for more entries; this happens only if Owner.Held is set
//	sync point  the moment at which the state file is made durable
//	lineage     the row that records whether the state was restored, and who owns the archive: see store.Lineage
//	inline      of records: stored in the state itself, and not in an object
//
// Other packages say "applied" for an entry that the state machine has executed, which is the stage "answered" here. The two stages
// differ only while entries are held.
package fsm

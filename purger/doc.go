// Package purger holds the leader's background workers that reclaim the space of deleted data.
//
// Deleting a topic is only a soft delete: it marks the topic's logs and touches no batch. The [TopicPurger] then
// removes the batches of those logs in capped cycles. A file that loses its last batch is marked for deletion, and the
// [FileCleaner] deletes its object from the object store and then its row from the state.
//
// An orphan is an object for which the control plane has no file, for example because a broker died between the upload
// and the commit. [FindOrphans] compares the object store with the control plane on request, and the [OrphanScanner]
// periodically deletes the orphans that this cluster wrote.
//
// Every step is an idempotent log entry or a repeatable deletion, so two nodes that both believe they are the leader do
// no harm. Between cycles a worker keeps only its schedule and a position in its listing, which it can safely lose.
package purger

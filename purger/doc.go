// Package purger holds the leader's background workers that reclaim the space of deleted data.
//
// Deleting a topic is only a soft delete: it marks the topic's logs and touches no batch. The [TopicPurger] then
// removes the batches of those logs in capped cycles. A file that loses its last batch is marked for deletion, and the
// [FileCleaner] deletes its object from the object store and then its row from the state. A topic in the trash stays
// restorable until its purge time, after which a purge first moves its logs to the queue of deleted logs.
//
// An orphan is an object for which the control plane has no file, for example because a broker died between the upload
// and the commit. [FindOrphans] compares the object store with the control plane on request, and the [OrphanScanner]
// periodically deletes the orphans that this cluster wrote.
//
// Every step is safe to repeat: a repeated purge only removes more of what is already deleted, and a repeated deletion of an object
// changes nothing. So two nodes that both believe they are the leader do no harm. Between cycles a worker keeps only its schedule
// and a position in its listing, which it can safely lose.
//
// # Terms
//
//	file     the row of the replicated state for one object; it counts the batches that refer to it
//	marked   of a file: no batch refers to it any more, and it is queued for deletion
//	due      of a marked file: its grace period has passed
//	fence    a row that makes commits of an object key fail
//	hold     a period during which the objects that a backup refers to are not deleted
//	archive  the copy of the Raft log and of the state in the object store, from which the cluster can be restored
//	floor    the oldest log index to which the archive can restore
//	claim    an object by which a cluster records that it owns a prefix of the object store
//	cycle    one execution of a worker; a cycle of the FileCleaner has rounds, each of which lists files once
//
// # Safeguards before an object is deleted
//
// They lie in several packages. The object of a file is deleted only if all of these hold:
//
//  1. No batch refers to the file. A marked file never gets batches again (store/files.go).
//  2. The grace period has passed, so that fetches in progress can finish ([FileCleanerConfig].Retention). A cluster that owns an
//     archive extends it to the archive's window (server/cleanup.go).
//  3. The clocks can be trusted to measure that period (FileCleaner.cleanRound, and raftnode.Node.MarkedBefore).
//  4. No backup holds the file (unheldFiles in api/op_holds.go).
//  5. The archive's floor has passed the entry that marked the file, and no other cluster owns the prefix (mayDelete in
//     ops/cluster_archive.go).
//  6. The object cannot be in use by the cluster that this one was restored from (server/cleanup.go).
//  7. The listing is at most five minutes old when a batch of deletions begins, and that batch has a timeout, so the key cannot
//     have been reused (FileCleaner.cleanInBatches).
//  8. There is no evidence that a second cluster has run from copied data directories (server/high_water.go).
//  9. At the time of the request, this cluster has not lost the prefix to another (guardObjects in server/objects.go).
//
// The file's row is removed only after the object store has confirmed the deletion. Its key is then fenced for longer than a
// listing is used (ops/files_delete.go).
//
// get-files-to-delete applies 1, 3, 4 and 5, and the cleaner keeps to them also when it lists files by id (queue.go). Package server
// adds the window, 6, 8 and 9, by wrapping the control plane and the object store. A program that builds its own FileCleaner does not
// get those.
//
// An orphan has no file, so other rules apply. It must be old enough, and must not belong to an archive or to another cluster
// (owners.go, and isProtectedObject in package ops). A log entry must then find no file with its key, and fence the key. The
// OrphanScanner also requires a key that this cluster wrote, and the permission of [OwnOrphans].MayDelete.
package purger

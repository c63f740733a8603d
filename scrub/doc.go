// Package scrub finds and repairs missing and corrupt objects in the object store of a running cluster.
//
// The leader's [Repairer] maintains the list of such objects, and repairs the objects from a mirror's copy of the bucket. Reports come from
// brokers, after failed reads, and from the [Scrubber], which reads every object once per period. Commands run a [Survey], and then use
// [Repair] to restore objects from a copy, or [GiveUp] to replace lost records with offset gaps. Package walk decides whether an object is
// intact.
//
// Terms:
//   - A need (walk.Need) is a data object or a table file that the cluster's state refers to.
//   - A file is the state's entry for a data object, and has a file ID. A table file belongs to an Iceberg table, and has no file ID.
//   - A [Finding] describes a missing, corrupt or unreadable need. An obstacle is the reason why a repair is impossible.
//   - An inaccessible object may be intact, but is not served by the store, for example because access is denied.
//   - The list is the Repairer's set of findings. A review examines a listed object again. A search looks for more lost objects after a
//     missing object was found, or after the list has overflowed. The backlog is the search's remaining work.
//   - A row is the state's entry for one or more adjacent record batches: their offsets, and their byte range in an object.
//   - The checkpoint is a small object in the bucket, from which the next leader resumes.
//   - A slot is a fraction of the scrub's period, together with the objects read in that time.
package scrub

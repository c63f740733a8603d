// Package archive keeps a copy of the replicated state in the object store, so that a cluster can be restored after losing all disks. The
// package also provides point-in-time restore.
//
// The leader's [Archiver] uploads the archive, holds the cluster's claim, and raises the floor. [Inspect], [Replay] and [Restore] read
// an archive without a cluster, and [Mirror] keeps a copy of the archive in another store.
//
// Terms:
//   - The state is the cluster's metadata at one index of the Raft log. A file is the state's entry for one data object.
//   - A base is a compressed backup of the whole state. A segment is a sequence of committed Raft log entries.
//   - The catalog (layout.Catalog) is a listing of one cluster's bases, segments, floors and markers. A marker is a small object recording
//     a condition of the archive: "ended", "abandoned" or "forked".
//   - The window is the restorable period, and the floor is the window's oldest log index. An object may be deleted once only states below
//     the floor need the object.
//   - A claim is an object that makes a cluster the owner of the object store prefix. Only the owner archives and deletes there. Claims are
//     numbered, and the highest claim is in force.
//   - A cluster is ended when another cluster takes over, and writes the marker "ended" into the first cluster's archive.
//   - An abandoned archive has been discarded by the operator, so that object deletion no longer waits for archiving.
//   - The lineage (store.Lineage) is the part of the state that records the cluster's claim, floor and archive state. The archive state is
//     one of: none, owned, abandoned, restored (the prefix's owner is not yet known), read-only and ended.
//   - A hold keeps the objects that a backup needs until a given time.
//   - A fork is the result of running two copies of a cluster's data directories, whose Raft logs then diverge. Each diverging log is
//     called a history.
//   - A term holds the archiver's data for one period of leadership, and the term's writer uploads the bases and segments. The writer
//     collects new log entries in the pending segment. The scrub reads the uploads back to detect corruption.
//
// The store must show every completed PUT in later reads and listings. Conditional PUTs are not used. DESIGN.md describes the layout
// and the protocols.
package archive

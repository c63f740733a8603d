// Package archive keeps a copy of the replicated state in the object store, from which a cluster can be restored
// after all of its disks are lost.
//
// The leader's [Archiver] uploads bases, which are compressed backups, and segments, which are runs of committed log
// entries. It also holds the cluster's claim on the object store prefix, and raises the floor up to which objects may
// be deleted. [Inspect], [Replay] and [Restore] read an archive without a cluster, and [Mirror] keeps a
// copy of it in another store.
//
// The store must show every completed put in later reads and listings. No conditional put is used. DESIGN.md gives the
// layout and the protocols.
package archive

// Package layout defines the keys and formats of an archive, and the requests that read and write them.
//
// A base is a compressed backup of the state, stored as parts and a manifest. A segment is a sequence of Raft log entries. A floor is an
// object whose key gives the oldest index that may be restored. A claim makes a cluster the owner of the prefix, and an ended marker
// informs a previous owner that another cluster has taken over. A [Catalog] is the listing of one cluster's archive, and a [Location] is
// the cluster ID from which the archive's keys are built. An index is restorable if a complete base and a chain of segments without a gap
// lead to that index. An object is lost if missing or corrupt.
//
// A mirror copies a cluster's store to another store, called the copy. There the mirror marks the claims as mirrored, and records the
// mirror's status in a [Note]. A failed download is diagnosed (walk.Diagnose) by comparing the object with other objects, to tell an
// unreadable object from an outage of the store.
package layout

package ops

import (
	"strings"

	"github.com/cpnode/cpnode/store"
)

// The archive is the Raft log and the state as kept in the object store, from which the cluster can be restored. One cluster at a
// time owns a prefix of the object store, by a numbered claim. The floor is the oldest log index to which the archive can restore.
// The lineage (store.Lineage) is the row that records all of this.

// ArchivePrefix is the key prefix of the archive: the backups and log entries in the object store from which the cluster can be
// restored. Such objects are never treated as orphans, and no commit may use such a key.
const ArchivePrefix = "cpnode-archive/"

// ForkLevel is the first feature level at which the state records that the cluster's log does not continue its archive.
const ForkLevel = 13

// IsArchiveKey reports whether an object belongs to the archive.
func IsArchiveKey(objectKey string) bool { return strings.HasPrefix(objectKey, ArchivePrefix) }

// InAnyArchive is like IsArchiveKey, but also matches the archive of a cluster whose prefix in the object store lies below this one's.
func InAnyArchive(objectKey string) bool { return strings.Contains(objectKey, ArchivePrefix) }

// checkNewObjectKey validates the key of an object that is being committed.
func checkNewObjectKey(key string, lim Limits) error {
	if IsArchiveKey(key) {
		return invalid("object_key", "must not begin with %s, which is reserved for the archive", ArchivePrefix)
	}
	return checkObjectKey("object_key", key, lim)
}

// UpdateArchive records what the leader has done or found in the archive. Only nodes propose it. Its response is the resulting
// store.Lineage. An update that does not fit the current state changes nothing.
type UpdateArchive struct {
	// State is the new state.
	State store.ArchiveState
	// Claim and Inherits apply to ArchiveOwned. A new claim starts without a floor.
	Claim    uint64
	Inherits bool
	// Floor applies to ArchiveOwned with the current claim. It never decreases.
	Floor uint64
	// Other applies to ArchiveNone, ArchiveReadOnly and ArchiveEnded.
	Other string
}

// Validate accepts any update.
func (*UpdateArchive) Validate(Limits) error { return nil }

// Begin returns steps that log one entry, or none if nothing would change.
func (r *UpdateArchive) Begin(Settings) Steps { return stepsForRequest(r) }

type updateArchive = requestCommand[UpdateArchive, store.Lineage, *UpdateArchive]

// decide writes the lineage if the update changes it.
func (r *UpdateArchive) decide(tx *store.ReadTx, nowMs int64) (decision[store.Lineage], error) {
	before, err := tx.Lineage()
	after := r.applyTo(before, nowMs, rulesOf(tx))
	if err != nil || after == before {
		return decision[store.Lineage]{result: before}, err
	}
	return decision[store.Lineage]{after, func(tx *store.WriteTx) error { return tx.SetLineage(after) }}, nil
}

// applyTo returns l after the update. It implements these transitions, and ignores all others:
//
//	any but ended  -> ended              another cluster has taken over the prefix; this is final
//	any but ended  -> owned              with a higher claim
//	any but ended  -> read-only          with store.ForkedOwner: the archive has entries that the log is missing
//	owned          -> owned              with the same claim, to raise the floor
//	owned          -> abandoned          the operator has given the archive up
//	restored       -> none or read-only  a restored cluster has found out who owns its prefix
func (r *UpdateArchive) applyTo(l store.Lineage, nowMs int64, rules rules) store.Lineage {
	switch {
	case l.Archive == store.ArchiveEnded:
	case r.State == store.ArchiveEnded,
		r.State == store.ArchiveReadOnly && r.Other == store.ForkedOwner && rules.recordsForks():
		l.Archive = r.State
		l.Other = r.Other
	case r.State == store.ArchiveOwned && r.Claim > l.Claim:
		l.Archive = r.State
		l.Claim = r.Claim
		l.ClaimedAt = nowMs
		l.Floor = 0
		l.Inherits = l.Inherits || r.Inherits
		l.Other = ""
	case r.State == store.ArchiveOwned && r.Claim == l.Claim && l.Archive == store.ArchiveOwned:
		l.Floor = max(l.Floor, r.Floor)
		l.Inherits = l.Inherits || r.Inherits
	case r.State == store.ArchiveAbandoned && l.Archive == store.ArchiveOwned:
		l.Archive = r.State
		l.Floor = 0
	case (r.State == store.ArchiveNone || r.State == store.ArchiveReadOnly) && l.Archive == store.ArchiveRestored:
		l.Archive = r.State
		l.Other = r.Other
	}
	return l
}

// WriteRefusal returns the error with which a cluster that does not own its prefix in the object store rejects op, or nil. An
// ended cluster rejects all writes of clients. A read-only one rejects those that add or delete objects.
func WriteRefusal(l store.Lineage, op *Operation) error {
	switch {
	case l.Archive == store.ArchiveEnded && !op.IsInternal():
		return NotOwner(l)
	case l.Archive == store.ArchiveReadOnly && op.changesObjects:
		return NotOwner(l)
	}
	return nil
}

// NotOwner returns an error that explains why the cluster must not change its object store, or nil if it may.
func NotOwner(l store.Lineage) error {
	switch l.Archive {
	case store.ArchiveEnded:
		if l.Other == "(unknown)" { // the marker names no cluster
			return Errorf(ClusterReadOnly, "this cluster has ended: its object store has the marker of cpnode archive end; stop its nodes")
		}
		return Errorf(ClusterReadOnly, "this cluster has ended: cluster %s has taken over its object store prefix; stop its nodes", l.Other)
	case store.ArchiveReadOnly:
		if l.Forked() {
			return Errorf(ClusterReadOnly, "this cluster is read-only, because its archive has writes that its nodes are missing: "+
				"the data directories were restored from a copy, or a copy of them has run; cpnode cluster status shows the remedy")
		}
		return Errorf(ClusterReadOnly, "this restored cluster is read-only: cluster %s owns its object store prefix; "+
			"cpnode archive claim takes it over and ends that cluster", l.Other)
	}
	return nil
}

// mayDelete reports whether the object of a file that is marked for deletion may be deleted now.
func mayDelete(l *store.Lineage, f *store.File) bool {
	switch l.Archive {
	case store.ArchiveOwned:
		// The archive can restore any state from the floor on. A file that was marked after the floor is still in use in some of them.
		return l.Floor > 0 && f.MarkedAtIndex <= l.Floor
	case store.ArchiveReadOnly, store.ArchiveEnded:
		// The object may be in use by the cluster that owns the prefix.
		return false
	}
	return !l.Unclaimed()
}

// isProtectedObject reports whether an object must not be deleted, even if this cluster's state has no file for it. That applies
// to archives, and to objects that another cluster may need.
func isProtectedObject(tx *store.ReadTx, objectKey string) (bool, error) {
	l, err := tx.Lineage()
	cluster, isBrokerKey := ClusterOfKey(objectKey)
	// Until its floor is first raised, a new owner keeps the previous owner's objects, so that the restore can be undone.
	ofPreviousOwner := isBrokerKey && l.Archive == store.ArchiveOwned && l.Inherits && l.Floor == 0 && cluster != clusterID(tx)
	// If another cluster owns the prefix, only a key with this cluster's id is certain not to be one of the owner's.
	mayBeOwners := l.Unclaimed() && cluster != clusterID(tx)
	return InAnyArchive(objectKey) || NotOwner(l) != nil || ofPreviousOwner || mayBeOwners, err
}

// Restorable reports whether an entry of the operation op changes what a restore brings back. Digest checkpoints and the
// archive's own entries do not.
func Restorable(op string) bool { return op != "checkpoint-digest" && op != "update-archive" }

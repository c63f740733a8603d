package ops

import (
	"strings"

	"github.com/cpnode/cpnode/store"
)

// ArchivePrefix begins the keys of the archive. They are never orphans, and no commit may use one.
const ArchivePrefix = "cpnode-archive/"

// IsArchiveKey reports whether an object belongs to the archive.
func IsArchiveKey(objectKey string) bool { return strings.HasPrefix(objectKey, ArchivePrefix) }

// InAnyArchive is IsArchiveKey, but also for the archive of a cluster whose object store prefix lies below this one's.
func InAnyArchive(objectKey string) bool { return strings.Contains(objectKey, ArchivePrefix) }

// checkNewObjectKey validates the key of an object that is being committed.
func checkNewObjectKey(key string, lim Limits) error {
	if IsArchiveKey(key) {
		return invalid("object_key", "must not begin with %s, which is reserved for the archive", ArchivePrefix)
	}
	return checkObjectKey("object_key", key, lim)
}

// UpdateArchive records what the leader did, or found, in the archive. Only nodes propose it. Its response is the
// resulting store.Lineage: an update that does not fit the current state changes nothing.
type UpdateArchive struct {
	// State is the new state.
	State store.ArchiveState
	// Claim and Inherits go with ArchiveOwned. A new claim starts without a floor.
	Claim    uint64
	Inherits bool
	// Floor goes with ArchiveOwned and the current claim. It only rises.
	Floor uint64
	// Other goes with ArchiveNone, ArchiveReadOnly and ArchiveEnded.
	Other string
}

// Validate accepts any update.
func (*UpdateArchive) Validate(Limits) error { return nil }

// Begin logs one entry, or none if nothing would change.
func (r *UpdateArchive) Begin(Settings) Steps { return logWhole(r) }

type updateArchive = wholeCommand[UpdateArchive, store.Lineage, *UpdateArchive]

func (r *UpdateArchive) decide(tx *store.ReadTx, nowMs int64) (change[store.Lineage], error) {
	before, err := tx.Lineage()
	after := r.applyTo(before, nowMs)
	if err != nil || after == before {
		return change[store.Lineage]{answer: before}, err
	}
	return change[store.Lineage]{after, func(tx *store.WriteTx) error { return tx.SetLineage(after) }}, nil
}

func (r *UpdateArchive) applyTo(l store.Lineage, nowMs int64) store.Lineage {
	switch {
	case l.Archive == store.ArchiveEnded:
	case r.State == store.ArchiveEnded:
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

// WriteRefusal returns the error with which a cluster that does not own its prefix refuses an operation, or nil. An
// ended cluster refuses all that clients ask for; a read-only one, what adds or deletes objects.
func WriteRefusal(l store.Lineage, op *Operation) error {
	switch {
	case l.Archive == store.ArchiveEnded && !op.IsInternal():
		return NotOwner(l)
	case l.Archive == store.ArchiveReadOnly && op.changesObjects:
		return NotOwner(l)
	}
	return nil
}

// NotOwner explains why a cluster must not change its object store. It is nil if the cluster may.
func NotOwner(l store.Lineage) error {
	switch l.Archive {
	case store.ArchiveEnded:
		return Errorf(ClusterReadOnly, "this cluster has ended: cluster %s has taken over its object store prefix; stop its nodes", l.Other)
	case store.ArchiveReadOnly:
		return Errorf(ClusterReadOnly, "this restored cluster is read-only: cluster %s owns its object store prefix; cpnode archive claim takes it over and ends that cluster", l.Other)
	}
	return nil
}

// mayDelete reports whether the object of a marked file may go: no state that can be restored needs it.
func mayDelete(l *store.Lineage, f *store.File) bool {
	switch l.Archive {
	case store.ArchiveOwned:
		return l.Floor > 0 && f.MarkedAtIndex <= l.Floor
	case store.ArchiveReadOnly, store.ArchiveEnded:
		return false
	}
	return !l.Unclaimed()
}

// spared reports whether an object must stay although the state has no file for it.
func spared(tx *store.ReadTx, objectKey string) (bool, error) {
	l, err := tx.Lineage()
	cluster, isBrokerKey := ClusterOfKey(objectKey)
	// For its first window, a new owner keeps what the previous owner wrote, so that the restore can be undone.
	previous := isBrokerKey && l.Archive == store.ArchiveOwned && l.Inherits && l.Floor == 0 && cluster != clusterID(tx)
	// Beside an owner, only a key with this cluster's id is certain not to be the owner's.
	owners := l.Unclaimed() && cluster != clusterID(tx)
	return InAnyArchive(objectKey) || NotOwner(l) != nil || previous || owners, err
}

// Restorable reports whether a log entry changes what a restore brings back. Checkpoints and the archive's own
// entries do not.
func Restorable(op string) bool { return op != "checkpoint-digest" && op != "update-archive" }

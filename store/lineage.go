package store

import "encoding/binary"

// ArchiveState is a cluster's relation to the archive in its object store. The values are stored.
type ArchiveState int8

const (
	// ArchiveNone means that the cluster has not claimed its prefix of the object store.
	ArchiveNone ArchiveState = 0
	// ArchiveOwned means that the cluster owns the prefix and archives its log there. It deletes only files that were marked for
	// deletion at or before Lineage.Floor, the oldest log index that can be restored.
	ArchiveOwned ArchiveState = 1
	// ArchiveAbandoned means that the cluster owns the prefix, but its operator has given up the archive.
	ArchiveAbandoned ArchiveState = 2
	// ArchiveRestored means that the cluster was restored or recovered, and has not yet checked who owns the prefix.
	ArchiveRestored ArchiveState = 3
	// ArchiveReadOnly means that the cluster was restored onto a prefix that another cluster owns, or is Lineage.Forked.
	ArchiveReadOnly ArchiveState = 4
	// ArchiveEnded means that another cluster has taken over the prefix. This state is final.
	ArchiveEnded ArchiveState = 5
)

var archiveStateNames = [...]string{"none", "owner", "abandoned", "restored", "read-only", "ended"}

func (s ArchiveState) String() string { return archiveStateNames[s] }

// Lineage is the single row that records where the state came from, and the cluster's relation to its archive. A
// cluster that was never restored and has no archive has no such row.
type Lineage struct {
	// LeaderEpoch is the epoch that the latest restore or recovery began.
	LeaderEpoch int32
	Archive     ArchiveState
	// Claim is the number of this cluster's claim on the prefix, and ClaimedAt its time in Unix ms. Until a restored or
	// recovered cluster has a claim, ClaimedAt is the time of its offset gap, or 0 if the cluster has no gap.
	Claim     uint64
	ClaimedAt int64
	// Floor is the oldest log index that can be restored; 0 until it is first raised.
	Floor uint64
	// Inherits means that the cluster may delete objects whose keys have the id of an earlier cluster.
	Inherits bool
	// Other is the RestoreOrigin in ArchiveRestored. In ArchiveReadOnly and ArchiveEnded, and if Unclaimed, it is the id of the
	// cluster that owns the prefix, or ForkedOwner.
	Other string
}

// ForkedOwner is Lineage.Other in a cluster that is Forked.
const ForkedOwner = "(forked)"

// Forked reports whether the cluster is read-only because its own archive has entries that are missing from its Raft log.
func (l Lineage) Forked() bool { return l.Archive == ArchiveReadOnly && l.Other == ForkedOwner }

// Unclaimed reports whether a release before 0.9.0 restored the cluster from a backup file onto a prefix that another cluster
// owns. Nodes treat such a cluster as read-only, but its log may have writes from that release.
func (l Lineage) Unclaimed() bool { return l.Archive == ArchiveNone && l.Other != "" }

// Lineage returns the lineage row, or the zero value if there is none.
func (tx *ReadTx) Lineage() (Lineage, error) {
	l, _, err := getRow(tx, bucketLineage, metaKey, decodeLineage)
	return l, err
}

// SetLineage writes the lineage row.
func (tx *WriteTx) SetLineage(l Lineage) error {
	tx.changes++
	return tx.put(bucketLineage, metaKey, appendLineage(tx.arena.Buf(96), &l))
}

// BeginEntry sets the index of the log entry that is about to be applied. If it is not called, the index after the
// applied one is assumed.
func (tx *WriteTx) BeginEntry(index uint64) { tx.entry = index }

// EntryIndex returns the index of the log entry that is being applied.
func (tx *WriteTx) EntryIndex() uint64 { return max(tx.entry, tx.meta.AppliedIndex+1) }

// appendLineage encodes a payload of the table lineage.
func appendLineage(b []byte, l *Lineage) []byte {
	b = binary.AppendVarint(b, int64(l.LeaderEpoch))
	b = append(b, byte(l.Archive))
	b = binary.AppendUvarint(b, l.Claim)
	b = binary.AppendVarint(b, l.ClaimedAt)
	b = binary.AppendUvarint(b, l.Floor)
	return appendString(appendBool(b, l.Inherits), l.Other)
}

// decodeLineage reverses appendLineage.
func decodeLineage(key, payload []byte) (Lineage, error) {
	r := rowReader{buf: payload}
	l := Lineage{
		LeaderEpoch: int32(r.int()), Archive: ArchiveState(r.byte()), Claim: r.uint(), ClaimedAt: r.int(), Floor: r.uint(),
		Inherits: r.byte() == 1, Other: r.string(),
	}
	if l.Archive < 0 || int(l.Archive) >= len(archiveStateNames) {
		return Lineage{}, corrupt(bucketLineage, key, "unknown archive state")
	}
	return l, r.done(bucketLineage, key)
}

// lineageValues decodes a payload of the table lineage for a dump.
func lineageValues(key, payload []byte) (values, error) {
	l, err := decodeLineage(key, payload)
	return values{
		"leader_epoch": l.LeaderEpoch, "archive": l.Archive.String(), "claim": l.Claim, "claimed_at": l.ClaimedAt, "floor": l.Floor,
		"inherits": l.Inherits, "other": l.Other,
	}, err
}

// checkLineage verifies that the archive's floor is not beyond the applied index, and loads the cluster's leader epoch
// for checkLeaderEpochs.
func (c *checker) checkLineage() {
	c.scan(bucketLineage, len(metaKey), func(key, payload []byte) error {
		l, err := decodeLineage(key, payload)
		c.leaderEpoch = l.LeaderEpoch
		c.report.Forked = l.Forked()
		if err == nil && l.Floor > c.meta.AppliedIndex {
			c.problem("the archive's floor is %d, but the state is at index %d", l.Floor, c.meta.AppliedIndex)
		}
		return err
	})
}

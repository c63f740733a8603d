package store

import "encoding/binary"

// ArchiveState is a cluster's relation to the archive in its object store. The values are stored.
type ArchiveState int8

const (
	// ArchiveNone is a cluster that has not claimed its prefix.
	ArchiveNone ArchiveState = 0
	// ArchiveOwned is the owner of the prefix. Files are deleted only up to the floor.
	ArchiveOwned ArchiveState = 1
	// ArchiveAbandoned is an owner whose operator has given the archive up.
	ArchiveAbandoned ArchiveState = 2
	// ArchiveRestored is a restored or recovered cluster that has not yet looked for an owner.
	ArchiveRestored ArchiveState = 3
	// ArchiveReadOnly is a restored cluster on a prefix that another cluster owns.
	ArchiveReadOnly ArchiveState = 4
	// ArchiveEnded is a cluster whose prefix another one has taken over. It is final.
	ArchiveEnded ArchiveState = 5
)

var archiveStateNames = [...]string{"none", "owner", "abandoned", "restored", "read-only", "ended"}

func (s ArchiveState) String() string { return archiveStateNames[s] }

// Lineage is the one row about the clusters that had this state before, and about the archive. A cluster that was
// never restored and has no archive has none.
type Lineage struct {
	// LeaderEpoch is the epoch that the latest restore or recovery began.
	LeaderEpoch int32
	Archive     ArchiveState
	// Claim is the number of this cluster's claim on the prefix, and ClaimedAt its time in Unix ms.
	Claim     uint64
	ClaimedAt int64
	// Floor is the oldest log index that can be restored; 0 until it is first raised.
	Floor uint64
	// Inherits says that the cluster may delete objects that carry an earlier cluster id.
	Inherits bool
	// Other is the RestoreOrigin in ArchiveRestored. In ArchiveReadOnly and ArchiveEnded, and if Unclaimed, it is the id of the
	// cluster that owns the prefix.
	Other string
}

// Unclaimed reports whether the cluster was restored from a backup file onto a prefix that another cluster owns. It
// accepts writes, but has no archive and deletes no files.
func (l Lineage) Unclaimed() bool { return l.Archive == ArchiveNone && l.Other != "" }

// Lineage returns the row, or the zero value.
func (tx *ReadTx) Lineage() (Lineage, error) {
	l, _, err := getRow(tx, bucketLineage, metaKey, decodeLineage)
	return l, err
}

// SetLineage writes the row.
func (tx *WriteTx) SetLineage(l Lineage) error {
	tx.changes++
	return tx.put(bucketLineage, metaKey, appendLineage(tx.arena.Buf(96), &l))
}

// BeginEntry names the index of the log entry that is about to be applied. Without it, that is taken to be the index
// after the applied one.
func (tx *WriteTx) BeginEntry(index uint64) { tx.entry = index }

// EntryIndex is the index of the log entry that is being applied.
func (tx *WriteTx) EntryIndex() uint64 { return max(tx.entry, tx.meta.AppliedIndex+1) }

func appendLineage(b []byte, l *Lineage) []byte {
	b = binary.AppendVarint(b, int64(l.LeaderEpoch))
	b = append(b, byte(l.Archive))
	b = binary.AppendUvarint(b, l.Claim)
	b = binary.AppendVarint(b, l.ClaimedAt)
	b = binary.AppendUvarint(b, l.Floor)
	return appendString(appendBool(b, l.Inherits), l.Other)
}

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

func lineageValues(key, payload []byte) (values, error) {
	l, err := decodeLineage(key, payload)
	return values{
		"leader_epoch": l.LeaderEpoch, "archive": l.Archive.String(), "claim": l.Claim, "claimed_at": l.ClaimedAt, "floor": l.Floor,
		"inherits": l.Inherits, "other": l.Other,
	}, err
}

func (c *checker) checkLineage() {
	c.scan(bucketLineage, len(metaKey), func(key, payload []byte) error {
		l, err := decodeLineage(key, payload)
		c.leaderEpoch = l.LeaderEpoch
		if err == nil && l.Floor > c.meta.AppliedIndex {
			c.problem("the archive's floor is %d, but the state is at index %d", l.Floor, c.meta.AppliedIndex)
		}
		return err
	})
}

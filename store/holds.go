package store

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
)

// Hold protects the objects that a backup refers to: a file that is marked for deletion at From or later is not deleted
// before Until. Both are Unix ms.
//
// A hold begins before its backup is taken, so at first the hold is open, and also covers all future files. Once the backup has been taken,
// the hold is narrowed to the files that exist by then.
type Hold struct {
	From, Until int64
	// NextFileID is the first file ID that a narrowed hold does not cover. It is 0 for an open hold.
	NextFileID uint64 `json:"next_file_id,omitzero"`
}

// fileLimit returns the first file ID that the hold does not cover.
func (h Hold) fileLimit() uint64 { return cmp.Or(h.NextFileID, math.MaxUint64) }

// Narrowed returns the hold without the files that are created after the state of tx.
func (h Hold) Narrowed(tx *ReadTx) Hold {
	h.NextFileID = min(h.fileLimit(), tx.Meta().LastFileID+1)
	return h
}

// Holds lists the cluster's holds in order of creation, including expired ones. They are the single row of the table
// holds.
type Holds []Hold

// Until returns when the last hold on a marked file ends, or 0 if no hold covers the file.
func (all Holds) Until(f *File) (until int64) {
	for _, h := range all {
		if h.From <= f.MarkedForDeletionAt && f.ID < h.fileLimit() {
			until = max(until, h.Until)
		}
	}
	return until
}

// Limit lowers markedBefore to the start of the oldest hold that is active at nowMs. The result is the cutoff for the files of tables,
// which have no file IDs.
func (all Holds) Limit(markedBefore, nowMs int64) int64 {
	for _, h := range all {
		if h.Until > nowMs {
			markedBefore = min(markedBefore, h.From)
		}
	}
	return markedBefore
}

// UnheldFiles is DeletingFiles without the files that the given holds cover at nowMs. A held file costs one step in the index, and its row
// is not read.
func (tx *ReadTx) UnheldFiles(holds Holds, nowMs, beforeMs int64, fn func(*File) bool) error {
	later := slices.DeleteFunc(slices.Clone(holds), func(h Hold) bool { return h.Until <= nowMs })
	slices.SortFunc(later, func(a, b Hold) int { return cmp.Compare(a.From, b.From) })
	// The index is ordered by the time of marking, so a hold that has begun for one file has begun for all following files.
	var heldBelow uint64
	return tx.scan(bucketDeletingFiles, nil, func(k, _ []byte) (bool, error) {
		markedAt, id := decodeTime(k), decodeID(k[8:])
		for len(later) > 0 && later[0].From <= markedAt {
			heldBelow = max(heldBelow, later[0].fileLimit())
			later = later[1:]
		}
		if markedAt >= beforeMs || heldBelow == math.MaxUint64 {
			return false, nil
		}
		if id < heldBelow {
			return true, nil
		}
		f, err := readReferencedRow(tx, &tx.files, id, bucketDeletingFiles, k, "file is missing")
		return err == nil && fn(&f), err
	})
}

// Holds returns the cluster's holds, or nil if there never were any.
func (tx *ReadTx) Holds() (Holds, error) {
	all, _, err := getRow(tx, bucketHolds, metaKey, decodeHolds)
	return all, err
}

// SetHolds replaces the cluster's holds. Below NarrowHoldLevel, every hold is stored as an open hold.
func (tx *WriteTx) SetHolds(all Holds) error {
	tx.changes++
	row := appendHolds(tx.arena.Buf(24*len(all)+8), all)
	isNarrowed := func(h Hold) bool { return h.NextFileID != 0 }
	if tx.meta.FeatureLevel >= NarrowHoldLevel && slices.ContainsFunc(all, isNarrowed) {
		for _, h := range all {
			row = binary.AppendUvarint(row, h.NextFileID)
		}
	}
	return tx.put(bucketHolds, metaKey, row)
}

// NarrowHolds narrows all holds to the current files. A restored state needs that, because a backup contains its own hold while the hold is
// still open.
func (tx *WriteTx) NarrowHolds() error {
	all, err := tx.Holds()
	if err != nil || len(all) == 0 {
		return err
	}
	for i, h := range all {
		all[i] = h.Narrowed(&tx.ReadTx)
	}
	return tx.SetHolds(all)
}

// appendHolds encodes the periods in a payload of the table holds. If any hold is narrowed, the NextFileID of each hold follows.
func appendHolds(b []byte, all Holds) []byte {
	b = binary.AppendUvarint(b, uint64(len(all)))
	for _, h := range all {
		b = binary.AppendVarint(b, h.From)
		b = binary.AppendVarint(b, h.Until)
	}
	return b
}

// decodeHolds decodes a payload of the table holds.
func decodeHolds(key, payload []byte) (Holds, error) {
	r := rowReader{buf: payload}
	all := make(Holds, r.count())
	for i := range all {
		all[i] = Hold{From: r.int(), Until: r.int()}
	}
	if len(r.buf) > 0 {
		for i := range all {
			all[i].NextFileID = r.uint()
		}
	}
	return all, r.done(bucketHolds, key)
}

// holdsValues decodes a payload of the table holds for a dump.
func holdsValues(key, payload []byte) (values, error) {
	all, err := decodeHolds(key, payload)
	shown := make([]values, len(all))
	for i, h := range all {
		shown[i] = values{"from": h.From, "until": h.Until}
		if h.NextFileID != 0 {
			shown[i]["next_file_id"] = h.NextFileID
		}
	}
	return values{"holds": shown}, err
}

// checkHolds verifies that the row of holds decodes.
func (c *checker) checkHolds() {
	c.scan(bucketHolds, len(metaKey), func(key, payload []byte) error {
		_, err := decodeHolds(key, payload)
		return err
	})
}

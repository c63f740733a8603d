package store

import "encoding/binary"

// Hold protects the objects that a backup refers to: a file that is marked for deletion at From or later is not deleted
// before Until. Both are Unix ms.
type Hold struct{ From, Until int64 }

// Holds lists the cluster's holds in order of creation, including expired ones. They are the single row of the table
// holds.
type Holds []Hold

// Until returns when the last hold on a file that was marked at markedAt ends, or 0 if no hold covers the file.
func (all Holds) Until(markedAt int64) (until int64) {
	for _, h := range all {
		if h.From <= markedAt {
			until = max(until, h.Until)
		}
	}
	return until
}

// Limit lowers markedBefore, the cutoff for deleting marked files, so that it excludes every file that is held at
// nowMs.
func (all Holds) Limit(markedBefore, nowMs int64) int64 {
	for _, h := range all {
		if h.Until > nowMs {
			markedBefore = min(markedBefore, h.From)
		}
	}
	return markedBefore
}

// Holds returns the cluster's holds, or nil if there never were any.
func (tx *ReadTx) Holds() (Holds, error) {
	all, _, err := getRow(tx, bucketHolds, metaKey, decodeHolds)
	return all, err
}

// SetHolds replaces the cluster's holds.
func (tx *WriteTx) SetHolds(all Holds) error {
	tx.changes++
	return tx.put(bucketHolds, metaKey, appendHolds(tx.arena.Buf(16*len(all)+8), all))
}

// appendHolds encodes a payload of the table holds.
func appendHolds(b []byte, all Holds) []byte {
	b = binary.AppendUvarint(b, uint64(len(all)))
	for _, h := range all {
		b = binary.AppendVarint(b, h.From)
		b = binary.AppendVarint(b, h.Until)
	}
	return b
}

// decodeHolds reverses appendHolds.
func decodeHolds(key, payload []byte) (Holds, error) {
	r := rowReader{buf: payload}
	all := make(Holds, r.count())
	for i := range all {
		all[i] = Hold{From: r.int(), Until: r.int()}
	}
	return all, r.done(bucketHolds, key)
}

// holdsValues decodes a payload of the table holds for a dump.
func holdsValues(key, payload []byte) (values, error) {
	all, err := decodeHolds(key, payload)
	shown := make([]values, len(all))
	for i, h := range all {
		shown[i] = values{"from": h.From, "until": h.Until}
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

package store

import "encoding/binary"

// Hold keeps the objects of a backup: a file that is marked for deletion at From or later stays until Until. Both are Unix ms.
type Hold struct{ From, Until int64 }

// Holds are the cluster's holds in the order in which they were made, expired ones included. They are one row.
type Holds []Hold

// Until is when the last hold on a file with this mark ends, or 0 if none covers it.
func (all Holds) Until(markedAt int64) (until int64) {
	for _, h := range all {
		if h.From <= markedAt {
			until = max(until, h.Until)
		}
	}
	return until
}

// Limit lowers the time before which files must have been marked, so that it leaves out those that are held at nowMs.
func (all Holds) Limit(markedBefore, nowMs int64) int64 {
	for _, h := range all {
		if h.Until > nowMs {
			markedBefore = min(markedBefore, h.From)
		}
	}
	return markedBefore
}

// Holds returns the row, or nil.
func (tx *ReadTx) Holds() (Holds, error) {
	all, _, err := getRow(tx, bucketHolds, metaKey, decodeHolds)
	return all, err
}

// SetHolds writes the row.
func (tx *WriteTx) SetHolds(all Holds) error {
	tx.changes++
	return tx.put(bucketHolds, metaKey, appendHolds(tx.arena.Buf(16*len(all)+8), all))
}

func appendHolds(b []byte, all Holds) []byte {
	b = binary.AppendUvarint(b, uint64(len(all)))
	for _, h := range all {
		b = binary.AppendVarint(b, h.From)
		b = binary.AppendVarint(b, h.Until)
	}
	return b
}

func decodeHolds(key, payload []byte) (Holds, error) {
	r := rowReader{buf: payload}
	all := make(Holds, r.count())
	for i := range all {
		all[i] = Hold{From: r.int(), Until: r.int()}
	}
	return all, r.done(bucketHolds, key)
}

func holdsValues(key, payload []byte) (values, error) {
	all, err := decodeHolds(key, payload)
	shown := make([]values, len(all))
	for i, h := range all {
		shown[i] = values{"from": h.From, "until": h.Until}
	}
	return values{"holds": shown}, err
}

func (c *checker) checkHolds() {
	c.scan(bucketHolds, len(metaKey), func(key, payload []byte) error {
		_, err := decodeHolds(key, payload)
		return err
	})
}

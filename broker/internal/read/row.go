package read

import (
	"bytes"
	"errors"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
)

// errDamaged means that stored bytes differ from what was committed.
var errDamaged = errors.New("corrupt record batch: wrong checksum, length or offsets")

// placedBatch is a stored record batch with what the control plane knows of it.
type placedBatch struct {
	recordbatch.Batch // not to be changed
	offset            int64
	appendTime        int64 // -1 unless its records have the time of their commit
}

func (b placedBatch) next() int64 { return b.offset + int64(b.LastDelta()) + 1 }

// eachBatch calls fn with the record batches of a row, starting at the one that contains from, until fn returns false. It
// returns errDamaged at the first batch whose checksum or offsets are wrong.
func (r row) eachBatch(parts [][]byte, from int64, fn func(placedBatch) bool) error {
	return r.eachWantedBatch(parts, from, func(placedBatch) bool { return true }, fn)
}

// eachWantedBatch also stops at the first batch that is not wanted, before its checksum is computed. With large batches, the one that
// no longer fits into a response would double that work.
func (r row) eachWantedBatch(parts [][]byte, from int64, wanted, fn func(placedBatch) bool) error {
	b := placedBatch{offset: r.BaseOffset, appendTime: -1}
	if r.TimestampType == 1 {
		b.appendTime = r.LogAppendTimestamp
	}
	if records, whole := countRecords(parts); !whole || records != r.LastOffset-r.BaseOffset+1 {
		var intact []byte
		if intact, b.offset = r.salvage(bytes.Join(parts, nil), from); intact == nil {
			return errDamaged
		}
		parts = [][]byte{intact}
	}
	for _, content := range parts {
		for ; len(content) > 0; b.offset = b.next() {
			b.Batch, content, _ = recordbatch.Cut(content)
			switch {
			case b.next() <= from:
			case !wanted(b):
				return nil
			case !isValidBatch(b.Batch):
				return errDamaged
			case !fn(b):
				return nil
			}
		}
	}
	if b.offset <= r.LastOffset {
		return errDamaged
	}
	return nil
}

func isValidBatch(b recordbatch.Batch) bool { return !recordbatch.OtherFormat(b) && b.Intact() }

// countRecords reads only the batch headers. If they add up to the row's offsets, a batch's offset is known without verifying
// the checksums of the batches before it.
func countRecords(parts [][]byte) (records int64, whole bool) {
	for _, content := range parts {
		for len(content) > 0 {
			b, rest, ok := recordbatch.Cut(content)
			if !ok || b.LastDelta() < 0 {
				return records, false
			}
			records = records + int64(b.LastDelta()) + 1
			content = rest
		}
	}
	return records, true
}

// salvage returns the intact part of a damaged row that contains from, and the first offset of that part; nil if there is none.
func (r row) salvage(content []byte, from int64) (part []byte, offset int64) {
	front, back := recordbatch.Salvage(content, r.LastOffset-r.BaseOffset+1)
	if from < r.BaseOffset+front.Offsets && front.Offsets > 0 {
		return front.Batches, r.BaseOffset
	}
	if offset = r.LastOffset + 1 - back.Offsets; offset <= from {
		return back.Batches, offset
	}
	return nil, 0
}

package recordbatch

import "encoding/binary"

// EraseBelow returns a row that has passed CheckRow without its records below an offset. The result covers the same
// offsets from baseOffset on, and the records that are left keep their producer, sequence and transaction.
func EraseBelow(row []byte, baseOffset, offset int64) ([]byte, error) {
	at := baseOffset
	b, rest, ok := Cut(row)
	for ; ok && at+int64(b.LastDelta()) < offset; b, rest, ok = Cut(rest) {
		at += int64(b.LastDelta()) + 1
	}
	out := AppendGap(make([]byte, 0, len(b)+len(rest)+HeaderBytes), at-baseOffset)
	if !ok || at >= offset || b.IsControl() {
		return append(append(out, b...), rest...), nil
	}
	out, err := appendFrom(out, b, offset-at)
	return append(out, rest...), err
}

// appendFrom appends a batch without its records below an offset delta.
func appendFrom(out []byte, b Batch, delta int64) ([]byte, error) {
	records, err := new(Unpacker).Unpack(b, 0)
	if err != nil {
		return nil, err
	}
	var builder Builder
	builder.Begin(0, b)
	for i := range records {
		if records[i].Offset >= delta {
			builder.Add(&records[i])
		}
	}
	if builder.count == 0 {
		return AppendGap(out, int64(b.LastDelta())+1), nil
	}
	start := len(out)
	if out, err = builder.Finish(out); err != nil {
		return nil, err
	}
	kept := Batch(out[start:])
	binary.BigEndian.PutUint32(kept[atLastDelta:], uint32(b.LastDelta()))
	copy(kept[atProducerID:atRecords], b[atProducerID:atRecords])
	kept.seal(kept.attributes() | b.attributes()&transactionalBit)
	return out, nil
}

package recordbatch

// slackBytes is for a batch that its producer has compressed far better than a broker does.
const slackBytes = 16 << 20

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
	kept, err := b.Filter(0, 2*len(b)+slackBytes, func(_ int, offset int64) bool { return offset >= delta })
	switch {
	case err != nil:
		return nil, err
	case kept == nil:
		return AppendGap(out, int64(b.LastDelta())+1), nil
	}
	kept.Place(0, 0)
	return append(out, kept...), nil
}

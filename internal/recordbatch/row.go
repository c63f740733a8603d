package recordbatch

import (
	"errors"
	"fmt"
)

// ErrDamaged means that stored bytes are not the record batches that were committed.
var ErrDamaged = errors.New("stored records are corrupt")

// CheckRow verifies the stored bytes of one row of the state: they are whole record batches with
// valid checksums, and cover exactly the given number of offsets. The error wraps ErrDamaged.
//
// It reads no record and judges no other header field, since earlier releases stored whatever a
// client wrote there.
func CheckRow(content []byte, records int64) error {
	covered := int64(0)
	for rest := content; len(rest) > 0; {
		at := len(content) - len(rest)
		b, next, ok := Cut(rest)
		switch {
		case !ok || OtherFormat(b):
			return fmt.Errorf("%w: no complete record batch at byte %d of the row", ErrDamaged, at)
		case !b.Intact():
			return fmt.Errorf("%w: wrong checksum in the record batch at byte %d of the row", ErrDamaged, at)
		case b.LastDelta() < 0:
			return fmt.Errorf("%w: negative offset delta in the record batch at byte %d of the row", ErrDamaged, at)
		}
		covered = covered + int64(b.LastDelta()) + 1
		rest = next
	}
	if covered != records {
		return fmt.Errorf("%w: the record batches cover %d offsets, the row has %d", ErrDamaged, covered, records)
	}
	return nil
}

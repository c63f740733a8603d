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

// Part is some consecutive batches of a row, and the number of offsets that they cover.
type Part struct {
	Batches []byte
	Offsets int64
}

// Salvage returns the intact batches before and after the damage in a row that should cover so many offsets. Those before it are numbered
// from the row's first offset, and those after it backwards from its last. At least one offset lies between them.
func Salvage(content []byte, offsets int64) (front, back Part) {
	front = validPrefix(content)
	if len(front.Batches) == len(content) || front.Offsets >= offsets { // valid batches, but not those of this row
		return Part{}, Part{}
	}
	for at := len(front.Batches) + 1; at < len(content); at += len(back.Batches) + 1 {
		back = validPrefix(content[at:])
		if at+len(back.Batches) == len(content) && front.Offsets+back.Offsets < offsets {
			return front, back
		}
	}
	return front, Part{}
}

func validPrefix(content []byte) (p Part) {
	for {
		b, _, isWhole := Cut(content[len(p.Batches):])
		isValid := isWhole && b.LastDelta() >= 0 && !OtherFormat(b) && b.Intact()
		if !isValid {
			return p
		}
		p.Offsets += int64(b.LastDelta()) + 1
		p.Batches = content[:len(p.Batches)+len(b)]
	}
}

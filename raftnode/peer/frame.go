package peer

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"
)

// joinedBytes of a payload are written together with what precedes them: each write wakes the other side.
const joinedBytes = 4 << 10

// WriteFrame writes a length of four bytes and the payload. After an error the other side
// cannot have all of it.
func WriteFrame(w io.Writer, payload []byte) error { return WriteFrameBehind(w, nil, payload) }

// WriteFrameBehind writes some bytes and then a frame.
func WriteFrameBehind(w io.Writer, before, payload []byte) error {
	joined := min(len(payload), joinedBytes)
	head := append(make([]byte, 0, len(before)+4+joined), before...)
	_, err := w.Write(append(binary.BigEndian.AppendUint32(head, uint32(len(payload))), payload[:joined]...))
	if err == nil && joined < len(payload) {
		_, err = w.Write(payload[joined:])
	}
	return err
}

// ReadFrame reads what WriteFrame writes, at most limit bytes. Memory grows as
// they arrive: the length alone buys nothing.
func ReadFrame(r io.Reader, limit int) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := int(binary.BigEndian.Uint32(head[:]))
	if n > limit {
		return nil, fmt.Errorf("frame of %d bytes exceeds the limit of %d", n, limit)
	}
	payload := make([]byte, 0, min(n, firstReadBytes))
	for len(payload) < n {
		payload = slices.Grow(payload, min(n-len(payload), 3*len(payload)))
		more := payload[len(payload):min(n, cap(payload))]
		if _, err := io.ReadFull(r, more); err != nil {
			return nil, fmt.Errorf("truncated frame: %w", err)
		}
		payload = payload[:len(payload)+len(more)]
	}
	return payload, nil
}

const firstReadBytes = 128 << 10

package peer

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"
)

// coalescedBytes is how much of a payload is copied so that it goes out in one write with the header. Each write wakes
// the receiver.
const coalescedBytes = 4 << 10

// WriteFrame writes the payload's length as four big-endian bytes, and then the payload. After an error, the receiver
// cannot have the complete frame.
func WriteFrame(w io.Writer, payload []byte) error { return WriteFrameBehind(w, nil, payload) }

// WriteFrameBehind is like WriteFrame, but first sends the prefix before, such as a status byte, in the same write as the frame's
// header. It does not buffer anything for later.
func WriteFrameBehind(w io.Writer, before, payload []byte) error {
	joined := min(len(payload), coalescedBytes)
	head := append(make([]byte, 0, len(before)+4+joined), before...)
	_, err := w.Write(append(binary.BigEndian.AppendUint32(head, uint32(len(payload))), payload[:joined]...))
	if err == nil && joined < len(payload) {
		_, err = w.Write(payload[joined:])
	}
	return err
}

// ReadFrame reads a frame that WriteFrame wrote, and rejects one that exceeds limit bytes. The buffer grows as data
// arrives, so a sender cannot cause a large allocation just by announcing a large length.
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

// firstReadBytes is the most that ReadFrame allocates before any payload has arrived.
const firstReadBytes = 128 << 10

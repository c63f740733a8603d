package peer

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
)

// WriteFrame writes a length of four bytes and the payload. After an error the other side
// cannot have all of it.
func WriteFrame(w io.Writer, payload []byte) error {
	frame := net.Buffers{binary.BigEndian.AppendUint32(nil, uint32(len(payload)))}
	if len(payload) > 0 {
		frame = append(frame, payload)
	}
	_, err := frame.WriteTo(w)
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
	payload := bytes.NewBuffer(make([]byte, 0, min(n, 64<<10)))
	if _, err := io.CopyN(payload, r, int64(n)); err != nil {
		return nil, fmt.Errorf("truncated frame: %w", err)
	}
	return payload.Bytes(), nil
}

package ops

import (
	"encoding/binary"
	"io"

	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// input is what is left of an entry. msgpack reads it, but for the usual integers: a commit is little else, and the
// library makes several calls for each.
type input struct {
	data []byte
	at   int
}

// Len is how many bytes are left.
func (in *input) Len() int { return len(in.data) - in.at }

// Read implements io.Reader.
func (in *input) Read(p []byte) (int, error) {
	if in.Len() == 0 {
		return 0, io.EOF
	}
	n := copy(p, in.data[in.at:])
	in.at += n
	return n, nil
}

// ReadByte implements io.ByteScanner.
func (in *input) ReadByte() (byte, error) {
	if in.Len() == 0 {
		return 0, io.EOF
	}
	in.at++
	return in.data[in.at-1], nil
}

// UnreadByte implements io.ByteScanner.
func (in *input) UnreadByte() error {
	in.at--
	return nil
}

// usualInt reads an integer that is small or not negative, and else nothing.
func (in *input) usualInt() (n int64, ok bool) {
	rest, size := in.data[in.at:], 0
	switch {
	case len(rest) < 9:
	case msgpcode.IsFixedNum(rest[0]):
		n, size = int64(int8(rest[0])), 1
	case rest[0] >= msgpcode.Uint8 && rest[0] <= msgpcode.Uint64:
		width := 1 << (rest[0] - msgpcode.Uint8)
		n, size = int64(binary.BigEndian.Uint64(rest[1:])>>(64-8*width)), 1+width
	}
	in.at += size
	return n, size > 0
}

package ops

import (
	"io"

	"github.com/cpnode/cpnode/internal/base/packedint"
)

// input is what is left of an entry. msgpack reads it, except for the usual integers and batches.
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
	n, size := packedint.Usual(in.data[in.at:])
	in.at += size
	return n, size > 0
}

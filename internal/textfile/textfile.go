// Package textfile handles the byte-order marks that text editors write.
package textfile

import (
	"bytes"
	"errors"
)

// ErrUTF16 is returned for UTF-16 text, which some Windows editors call Unicode.
var ErrUTF16 = errors.New("is UTF-16: save it as UTF-8")

var (
	mark   = []byte("\ufeff")
	little = []byte{0xff, 0xfe}
	big    = []byte{0xfe, 0xff}
)

// Text is data without the byte-order mark that some editors put before UTF-8.
func Text(data []byte) ([]byte, error) {
	if bytes.HasPrefix(data, little) || bytes.HasPrefix(data, big) {
		return nil, ErrUTF16
	}
	return bytes.TrimPrefix(data, mark), nil
}

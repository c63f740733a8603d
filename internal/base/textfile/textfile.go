// Package textfile reads the files and values that users save, however an editor or a shell has saved them.
package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// The errors of Secret.
var (
	ErrEmpty = errors.New("is empty")
	ErrLines = errors.New("has more than one line")
)

const byteOrderMark = "\ufeff"

// NewReader returns the content of r without its byte order mark, and converts UTF-16 that has such a mark to UTF-8. Any other
// content is not changed, even if it is not valid UTF-8, so that a secret keeps its bytes. Line endings are not changed either.
// NewReader waits for the first byte of r.
func NewReader(r io.Reader) io.Reader {
	buffered := bufio.NewReader(r)
	// The decoder waits for three bytes, so it would delay a short first line that is typed at a terminal.
	first, err := buffered.Peek(1)
	switch {
	case err != nil:
		return failedReader{err}
	case !mayBeginMark(first):
		return buffered
	}
	return transform.NewReader(buffered, unicode.BOMOverride(transform.Nop))
}

// failedReader returns the error that Peek has consumed. A terminal reports the end of its input only once.
type failedReader struct{ err error }

func (r failedReader) Read([]byte) (int, error) { return 0, r.err }

// Decode is NewReader for content that is in memory. The result may share its memory with data.
func Decode(data []byte) []byte {
	if !mayBeginMark(data) {
		return data
	}
	decoded, _ := io.ReadAll(NewReader(bytes.NewReader(data))) // the decoder replaces invalid UTF-16, and never fails
	return decoded
}

// mayBeginMark reports whether data begins with the first byte of a byte order mark of UTF-8 or UTF-16.
func mayBeginMark(data []byte) bool {
	return len(data) > 0 && (data[0] == 0xef || data[0] == 0xfe || data[0] == 0xff)
}

var lineEndings = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// Lines splits decoded text at each LF, CRLF and CR.
func Lines(text string) []string { return strings.Split(lineEndings.Replace(text), "\n") }

// Value is text without what editors, shells and .env files put around a value: a byte-order mark, spaces, carriage
// returns and blank lines.
func Value(text string) string {
	return strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(text), byteOrderMark))
}

// Secret is the Value of a secret file's contents. Its errors read as a sentence after the file's name.
func Secret(data []byte) (string, error) {
	switch secret := Value(string(Decode(data))); {
	case secret == "":
		return "", ErrEmpty
	case strings.ContainsAny(secret, "\r\n"):
		return "", ErrLines
	default:
		return secret, nil
	}
}

// Getenv is the Value of an environment variable.
func Getenv(name string) string { return Value(os.Getenv(name)) }

// Path is the Value of a path, unless a file exists under the untrimmed name: earlier releases created such data
// directories.
func Path(text string) string {
	trimmed := Value(text)
	if trimmed != text {
		if _, err := os.Lstat(text); err == nil {
			return text
		}
	}
	return trimmed
}

// Package textfile removes what editors and shells add to files and values, by one rule.
package textfile

import (
	"bytes"
	"errors"
	"os"
	"strings"
)

// ErrUTF16 is returned for UTF-16 text, which some Windows editors call Unicode.
var ErrUTF16 = errors.New("is UTF-16: save it as UTF-8")

// The errors of Secret, beside ErrUTF16.
var (
	ErrEmpty = errors.New("is empty")
	ErrLines = errors.New("has more than one line")
)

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

// Value is text without what editors, shells and .env files put around a value: a byte-order mark, spaces, carriage
// returns and blank lines.
func Value(text string) string {
	return strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(text), string(mark)))
}

// Secret is the Value of a secret file's contents. Its errors read as a sentence after the file's name.
func Secret(data []byte) (string, error) {
	data, err := Text(data)
	if err != nil {
		return "", err
	}
	switch secret := Value(string(data)); {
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

package properties

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// decode is the text of a file in any of the encodings that editors save it in.
func decode(data []byte) (string, error) {
	var text string
	switch order := utf16Order(data); {
	case order != nil && len(data)%2 == 0:
		units := make([]uint16, len(data)/2)
		for i := range units {
			units[i] = order.Uint16(data[2*i:])
		}
		text = string(utf16.Decode(units))
	case utf8.Valid(data):
		text = string(data)
	default:
		var latin1 strings.Builder
		for _, b := range bytes.TrimPrefix(data, []byte("\ufeff")) {
			latin1.WriteRune(rune(b))
		}
		text = latin1.String()
	}
	if strings.ContainsRune(text, 0) {
		return "", errors.New("is not text in UTF-8, UTF-16 or ISO-8859-1")
	}
	return strings.TrimSuffix(text, "\x1a"), nil // with which DOS tools end a file
}

// utf16Order goes by the byte-order mark, or by a first character of ASCII; nil for other encodings.
func utf16Order(data []byte) binary.ByteOrder {
	switch {
	case len(data) < 2:
		return nil
	case data[0] == 0xff && data[1] == 0xfe, data[1] == 0:
		return binary.LittleEndian
	case data[0] == 0xfe && data[1] == 0xff, data[0] == 0:
		return binary.BigEndian
	}
	return nil
}

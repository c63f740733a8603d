package infer

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"strconv"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

// lenient allows duplicate names, and unpaired surrogates such as JavaScript produces by cutting an emoji in half. The reader reports both
// as losses.
var lenient = json.JoinOptions(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))

const byteOrderMark = "\uFEFF"

// scanner walks the JSON of one record. After a syntax error, failed is set and the scanner returns no more values.
type scanner struct {
	jsontext.Decoder
	source bytes.Buffer
	text   []byte
	failed bool
	err    error
}

// reset starts scanning a record, after any byte order mark.
func (s *scanner) reset(record []byte) {
	record = bytes.TrimPrefix(record, []byte(byteOrderMark))
	s.source = *bytes.NewBuffer(record)
	s.Reset(&s.source, lenient)
	s.text = record
	s.failed = false
	s.err = nil
}

// check records the scanner's first error.
func (s *scanner) check(err error) {
	if err != nil && !s.failed {
		s.failed = true
		s.err = err
	}
}

// value returns the text of the next value.
func (s *scanner) value() []byte {
	v, err := s.ReadValue()
	s.check(err)
	end := int(s.InputOffset())
	return s.text[end-len(v) : end : end]
}

// begin returns the kind of the next value, or 0 for null. begin consumes a primitive value and returns the value's text, but does not
// consume an object or an array.
func (s *scanner) begin() (datum.Kind, []byte) {
	switch s.PeekKind() {
	case '{':
		return datum.Struct, nil
	case '[':
		return datum.List, nil
	}
	text := s.value()
	switch {
	case len(text) == 0 || text[0] == 'n':
		return 0, nil
	case text[0] == '"':
		return datum.String, text
	case text[0] == 't' || text[0] == 'f':
		return datum.Boolean, text
	case isLong(text):
		return datum.Long, text
	}
	return datum.Double, text
}

// isLong reports whether a valid JSON number is an integer that fits into 64 bits.
func isLong(number []byte) bool {
	const safeDigits = 18
	// The first byte is a digit or a minus sign.
	for _, c := range number[1:] {
		if c < '0' || c > '9' {
			return false
		}
	}
	if len(number) <= safeDigits {
		return true
	}
	_, err := strconv.ParseInt(string(number), 10, 64)
	return err == nil
}

// skip consumes an object or an array that begin has left unread.
func (s *scanner) skip(kind datum.Kind) {
	if kind == datum.Struct || kind == datum.List {
		s.value()
	}
}

// enter consumes the opening bracket of an object or an array.
func (s *scanner) enter() {
	_, err := s.ReadToken()
	s.check(err)
}

// more reports whether the object or array has another item. If not, more consumes the closing bracket.
func (s *scanner) more() bool {
	if s.failed {
		return false
	}
	if kind := s.PeekKind(); kind != '}' && kind != ']' {
		return true
	}
	s.enter()
	return false
}

func (s *scanner) name() []byte {
	name, _ := unquoted(s.value())
	return name
}

// unquoted returns the content of a JSON string. An unpaired surrogate becomes the replacement character, and makes isExact false.
func unquoted(text []byte) (_ []byte, isExact bool) {
	switch {
	case len(text) < 2:
		return nil, true
	case bytes.IndexByte(text, '\\') < 0:
		return text[1 : len(text)-1], true
	}
	plain, err := jsontext.AppendUnquote([]byte{}, text)
	return plain, err == nil
}

package datum

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// Cause classifies a Loss. Tables store these names, so no name may change its meaning.
type Cause string

// The causes of losses. The last two concern a whole record, and have no path.
const (
	// Inexact means that a value is rounded, or that the record's own schema cannot represent the value.
	Inexact Cause = "inexact"
	// WrongType means that a value does not fit the type of its column.
	WrongType Cause = "wrong_type"
	// Omitted means that Debezium has sent a placeholder for a value, and no earlier row has the value.
	Omitted Cause = "omitted"
	// Undecoded means that a record, or a part without a name, is not decoded.
	Undecoded Cause = "undecoded"
	// NoDocument means that Debezium has sent an update without the row.
	NoDocument Cause = "no_document"
)

// Loss is a part of a record that the record's row does not hold exactly.
type Loss struct {
	// Path is the field's dotted path. The reader of a schema reports only the last name of the path.
	Path  string `json:"path,omitempty"`
	Cause Cause  `json:"cause"`
	// Reason is for people. It continues a sentence that begins with the field, or is a whole sentence if the loss has no field.
	Reason string `json:"reason"`
	// InOtherFields means that the row keeps the original value in _kafka.other_fields.
	InOtherFields bool `json:"in_other_fields,omitzero"`
}

// HasField reports whether the loss concerns one field rather than a whole record.
func (l Loss) HasField() bool { return l.Cause != Undecoded && l.Cause != NoDocument }

// The fixed parts of the text of losses. Release 0.8.0 parses the text, and may work on the same table below feature level 13.
const (
	OmittedPrefix       = "Debezium has left out "
	InOtherFieldsSuffix = "; _kafka.other_fields has it"
)

// String returns the loss as a sentence.
func (l Loss) String() string {
	switch {
	case !l.HasField():
		return l.Reason
	case l.Cause == Omitted:
		return fmt.Sprintf(OmittedPrefix+"the field %.100q, %s", l.Path, l.Reason)
	}
	return fmt.Sprintf("the field %.100q %s", l.Path, l.Reason)
}

// Losses lists the losses of one record, with the first loss of each field.
type Losses []Loss

// The bounds of Losses. A table has about as many columns as maxLosses.
const maxLosses, maxPathBytes, maxReasonBytes = 1000, 300, 1000

// Add appends each loss, unless the list is full or already has a loss of the same field.
func (l *Losses) Add(losses ...Loss) {
	for _, loss := range losses {
		if len(*l) == maxLosses {
			return
		}
		loss.Path = truncated(loss.Path, maxPathBytes)
		loss.Reason = truncated(loss.Reason, maxReasonBytes)
		if !l.has(loss) {
			*l = append(*l, loss)
		}
	}
}

// has searches from the end, because the elements of a list repeat the latest losses.
func (l Losses) has(loss Loss) bool {
	for _, own := range slices.Backward(l) {
		isSameField := own.Path == loss.Path && own.HasField() && loss.HasField() && own.InOtherFields == loss.InOtherFields
		if isSameField || own == loss {
			return true
		}
	}
	return false
}

func truncated(text string, maxBytes int) string {
	return strings.ToValidUTF8(text[:min(len(text), maxBytes)], "\uFFFD")
}

// String describes the first losses. The losses whose originals are in _kafka.other_fields come last.
func (l Losses) String() string {
	lost := l.describe(false)
	kept := l.describe(true)
	if kept == "" {
		return lost
	}
	return strings.TrimPrefix(lost+"; "+kept, "; ") + InOtherFieldsSuffix
}

func (l Losses) describe(inOtherFields bool) (text string) {
	const maxBytes = 700
	for _, loss := range l {
		if loss.InOtherFields == inOtherFields && len(text) <= maxBytes {
			text += "; " + loss.String()
		}
	}
	return strings.TrimPrefix(text, "; ")
}

// Lose records that a field's value is missing or inexact, and returns null.
func (a *Arena) Lose(field, reason string) Value {
	a.Losses.Add(Loss{Path: field, Cause: Inexact, Reason: reason})
	return Value{}
}

// maxRepairsReported bounds the losses of each kind of repair, because finding a path takes time in proportion to its depth.
const maxRepairsReported = 64

// RepairJSON returns JSON text with null in place of NaN and the infinities, and with U+FFFD in place of the bytes that are not UTF-8, and
// records a loss for each affected field. Log shippers cut lines inside a character, and such a byte must not make the record's other
// fields unreadable.
func (a *Arena) RepairJSON(text []byte) []byte {
	text = a.loseNonFinite(text)
	if utf8.Valid(text) {
		return text
	}
	d := newLenientDecoder(text)
	for reported := 0; reported < maxRepairsReported; {
		from := d.InputOffset()
		if _, err := d.ReadToken(); err != nil {
			break // the caller's parser reports a syntax error
		}
		if !utf8.Valid(text[from:d.InputOffset()]) {
			a.Lose(pathOf(d), "is not UTF-8, and has U+FFFD in place of the invalid bytes")
			reported++
		}
	}
	return bytes.ToValidUTF8(text, []byte("\uFFFD"))
}

func newLenientDecoder(text []byte) *jsontext.Decoder {
	return jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
}

// pathOf returns the dotted names of the members that lead to the decoder's last token.
func pathOf(d *jsontext.Decoder) string {
	var names []string
	depth := 0
	for name := range d.StackPointer().Tokens() {
		depth++
		if kind, _ := d.StackIndex(depth); kind == '{' {
			names = append(names, name)
		}
	}
	return strings.Join(names, ".")
}

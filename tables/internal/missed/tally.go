package missed

import (
	"bytes"
	"encoding/json/jsontext"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/tables/internal/declared"
)

// Tally counts missed rows as they are written.
type Tally struct {
	// Now counts the rows missed at present. Lasting counts the rows that will still be missed after the running rewrite.
	Now, Lasting Count

	isMissedNow, isMissedLater bool     // the same, for the current row
	respelled                  []string // the paths that NoteRespelled has counted for the current row
}

// Add adds another tally.
func (t *Tally) Add(other *Tally) {
	t.Now.Add(other.Now)
	t.Lasting.Add(other.Lasting)
}

// record marks the current row as missed both now and after the running rewrite, and lists the affected field.
func (t *Tally) record(name string, cause Cause) {
	t.isMissedNow = true
	t.isMissedLater = true
	t.Now.Name(name, cause)
	t.Lasting.Name(name, cause)
}

// NoteSplit records that a value of the current row is in a later column of a split field. isJoined means that a rewrite is joining the
// field's columns. The row is then missed only until the rewrite ends.
func (t *Tally) NoteSplit(path string, isJoined bool) {
	if !isJoined {
		t.record(path, Split)
		return
	}
	t.isMissedNow = true
	t.Now.Name(path, Split)
}

// NoteSchemaless notes that the current row has the whole value in one column. isDecoded means that a rewrite is decoding such values.
func (t *Tally) NoteSchemaless(isDecoded bool) {
	t.Now.Schemaless++
	if !isDecoded {
		t.Lasting.Schemaless++
	}
}

// NoteRespelled notes a value of the current row that is in the column of a later spelling of its field. isJoined means that a rewrite
// is joining the spellings.
func (t *Tally) NoteRespelled(path string, isJoined bool) {
	if slices.Contains(t.respelled, path) { // in another element of a list
		return
	}
	t.respelled = append(t.respelled, path)
	t.Now.Spellings.add(Spelling{Path: path, Rows: 1})
	if !isJoined {
		t.Lasting.Spellings.add(Spelling{Path: path, Rows: 1})
	}
}

// NoteSeparate records that a record had two spellings of a field's name, which are therefore different fields. isProven means that a
// schema had both spellings, or that a record had non-null values for both. A declared type then no longer joins the spellings.
func (t *Tally) NoteSeparate(path string, isProven bool) {
	t.Now.Spellings.add(Spelling{Path: path, IsSeparate: true, IsProven: isProven})
	t.Lasting.Spellings.add(Spelling{Path: path, IsSeparate: true, IsProven: isProven})
}

// EndRow counts the current row. failure and otherFields are the row's _kafka.error and _kafka.other_fields, which are the only evidence
// that a stored row keeps of the conversion.
func (t *Tally) EndRow(failure, otherFields []byte) {
	var inexact []string
	if len(failure) > 0 {
		inexact = t.recordFailure(string(failure))
	}
	if len(otherFields) > 0 {
		t.recordOtherFields(otherFields, inexact)
	}
	if t.isMissedNow {
		t.Now.Rows++
	}
	if t.isMissedLater {
		t.Lasting.Rows++
	}
	t.isMissedNow = false
	t.isMissedLater = false
	t.respelled = t.respelled[:0]
}

// NoDocumentReason is the _kafka.error of a row with the cause NoDocument.
const NoDocumentReason = "Debezium has sent an update without the document"

// OmittedPrefix begins the part of a _kafka.error about a field that an upsert table could not inherit. The text is stored in rows and is
// parsed again, so it cannot change.
const OmittedPrefix = "Debezium has left out "

// InOtherFields follows the parts of a _kafka.error that are about values in _kafka.other_fields.
const InOtherFields = "; _kafka.other_fields has it"

// lostField matches the parts of a _kafka.error that name a field: a loss reported by datum.Arena, or a field that an upsert table could
// not inherit.
var lostField = regexp.MustCompile(`(?:^|; )(?:` + OmittedPrefix + `)?the field ("(?:[^"\\]|\\.)*")( ` + declared.MisfitReason + `)?`)

// misfit matches a part of a _kafka.error about a value that does not fit the declared type.
var misfit = regexp.MustCompile(`(?:^|; )the field "(?:[^"\\]|\\.)*" ` + declared.MisfitReason + `[^;]*(?:` + InOtherFields + `)?`)

// WithoutMisfits returns a _kafka.error without the parts about declared types. The result is empty if there is no other part.
func WithoutMisfits(failure []byte) []byte {
	return bytes.TrimPrefix(misfit.ReplaceAll(failure, nil), []byte("; "))
}

// MisfitFields returns the spelling keys of the fields that a _kafka.error reports as not fitting their declared types.
func MisfitFields(failure []byte) (keys []string) {
	for _, match := range lostField.FindAllSubmatch(failure, -1) {
		if len(match[2]) > 0 {
			name, _ := strconv.Unquote(string(match[1])) // it was quoted by the same rules
			keys = append(keys, declared.SpellingKey(name))
		}
	}
	return keys
}

// loss matches a part of a _kafka.error about the value of one field.
var loss = regexp.MustCompile(`(?:^|; )the field ("(?:[^"\\]|\\.)*")[^;]*(?:` + InOtherFields + `)?`)

func fieldOfLoss(part []byte) string {
	name, _ := strconv.Unquote(string(loss.FindSubmatch(part)[1])) // it was quoted by the same rules
	return name
}

// Losses returns the parts of a _kafka.error about the wanted fields. Each part reports one value that was not stored exactly, such as: the
// field "price" has too many digits.
func Losses(failure []byte, isWanted func(field string) bool) (parts []string) {
	for _, part := range loss.FindAll(failure, -1) {
		if isWanted(fieldOfLoss(part)) {
			parts = append(parts, strings.TrimPrefix(string(part), "; "))
		}
	}
	return parts
}

// WithoutLosses returns a _kafka.error without the parts about some fields. The result is empty if there is no other part.
func WithoutLosses(failure []byte, fields []string) []byte {
	rest := loss.ReplaceAllFunc(failure, func(part []byte) []byte {
		if slices.Contains(fields, fieldOfLoss(part)) {
			return nil
		}
		return part
	})
	return bytes.TrimPrefix(rest, []byte("; "))
}

// recordFailure records the causes in a _kafka.error, and returns the spelling keys of the fields that the error names.
func (t *Tally) recordFailure(failure string) (names []string) {
	matches := lostField.FindAllStringSubmatch(failure, -1)
	switch {
	case failure == NoDocumentReason:
		t.record("", NoDocument)
	// The error does not begin with a field, so it concerns the whole record.
	case len(matches) == 0 || !strings.HasPrefix(failure, matches[0][0]):
		t.record("", Undecoded)
	default:
		for _, match := range matches {
			name, _ := strconv.Unquote(match[1]) // it was quoted by the same rules
			names = append(names, declared.SpellingKey(name))
			// The second group matches if the value does not fit the declared type.
			if match[2] != "" {
				t.record(name, WrongType)
			} else {
				t.record(name, Inexact)
			}
		}
	}
	return names
}

// EarlierMember is the member of _kafka.other_fields under which a rewrite nests the column's previous content.
const EarlierMember = "_earlier"

// recordOtherFields records NoColumn for the primitive values in _kafka.other_fields, except within inexact, the fields that _kafka.error
// already reports. An array or object without primitive values has no column either, but no query misses such a value.
func (t *Tally) recordOtherFields(text []byte, inexact []string) {
	EachValue(text, func(path []string, _ jsontext.Value) bool {
		if !isWithinAny(inexact, path) {
			t.record(strings.Join(path, "."), NoColumn)
		}
		// Stop once the row counts as missed and no more fields can be listed.
		return !t.isMissedLater || t.Lasting.canListField(NoColumn)
	})
}

// isWithinAny reports whether the value at path is within any of the fields. Each field is given as the spelling key of a name or path.
func isWithinAny(fields, path []string) bool {
	for i := 0; i < len(path) && len(fields) > 0; i++ {
		ownPath := strings.Join(path[:i+1], ".")
		if slices.Contains(fields, declared.SpellingKey(path[i])) || slices.Contains(fields, declared.SpellingKey(ownPath)) {
			return true
		}
	}
	return false
}

// EachValue calls visit for each non-null primitive value in a row's _kafka.other_fields, until visit returns false. The path lists the
// names of the enclosing members, and has no elements for arrays.
func EachValue(otherFields []byte, visit func(path []string, value jsontext.Value) bool) {
	d := jsontext.NewDecoder(bytes.NewBuffer(otherFields), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	walk(d, nil, visit)
}

// walk visits one JSON value recursively, and reports whether the walk should continue.
func walk(d *jsontext.Decoder, path []string, visit func([]string, jsontext.Value) bool) bool {
	kind := d.PeekKind()
	if kind != '{' && kind != '[' {
		value, err := d.ReadValue()
		if err != nil {
			return false
		}
		return kind == 'n' || visit(path, value)
	}
	_, _ = d.ReadToken() // PeekKind has seen it
	for d.PeekKind() != '}' && d.PeekKind() != ']' {
		inner := path
		if kind == '{' {
			name, err := d.ReadToken()
			if err != nil {
				return false
			}
			// The top-level EarlierMember only wraps the content from before a rewrite, so it is not part of the path.
			if len(path) > 0 || name.String() != EarlierMember {
				inner = append(path, name.String())
			}
		}
		if !walk(d, inner, visit) {
			return false
		}
	}
	_, err := d.ReadToken()
	return err == nil
}

package convert

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/declared"
	"github.com/cpnode/cpnode/tables/internal/missed"
)

// A misfit is a value that does not fit the declared type, and is therefore kept in _kafka.other_fields. A rewrite takes the misfits from
// there and converts them again, so that correcting a declaration also repairs the earlier rows. The same applies to a number rounded by an
// undeclared column.

// maxMisfitTypes limits the row types that are cached for one file.
const maxMisfitTypes = 256

// misfits restores the misfits of one stored file.
type misfits struct {
	stored *datum.Type
	// convertible holds the ids of the columns whose original values can be converted again.
	convertible map[int]bool
	// types caches copies of stored in which some columns are JSON text, keyed by the ids of those columns.
	types map[string]*datum.Type
}

func newMisfits(schema *columns.Schema, stored *datum.Type) *misfits {
	return &misfits{stored, schema.Convertible(stored), map[string]*datum.Type{}}
}

// restore moves a stored row's misfits from _kafka.other_fields back to their fields as JSON text, so that they can be converted again.
// restore removes their messages from _kafka.error, and returns the row's type with the restored fields changed to JSON.
func (m *misfits) restore(row *datum.Value) *datum.Type {
	kafka := row.Items[columns.Kafka].Items
	if len(m.convertible) == 0 || !kafka[columns.OtherFields].Present {
		return m.stored
	}
	r := restoration{misfits: m, originals: map[*datum.Value]jsontext.Value{}, columns: map[int]bool{}}
	r.failure = kafka[columns.Error].Bytes
	r.inexact = missed.MisfitFields(kafka[columns.Error].Bytes)
	rest := r.takeFromRow(row, kafka[columns.OtherFields].Bytes)
	if len(r.columns) == 0 {
		return m.stored
	}
	r.replaceValues(m.stored, row)
	kafka[columns.OtherFields] = datum.Value{Present: rest != nil, Bytes: rest}
	failure := missed.WithoutLosses(missed.WithoutMisfits(r.failure), r.unrounded)
	kafka[columns.Error] = datum.Value{Present: len(failure) > 0, Bytes: failure}
	key := fmt.Sprint(slices.Sorted(maps.Keys(r.columns)))
	if len(m.types) == maxMisfitTypes {
		clear(m.types)
	}
	if m.types[key] == nil {
		m.types[key] = r.withText(m.stored)
	}
	return m.types[key]
}

// restoration holds the working state for restoring one row.
type restoration struct {
	*misfits
	originals map[*datum.Value]jsontext.Value // the original values, by the value that they replace
	columns   map[int]bool                    // the ids of the columns that get originals
	inexact   []string                        // the spelling keys of the paths that the row's error reports as misfits
	failure   []byte                          // the row's error
	unrounded []string                        // the names of the restored numbers that an undeclared column has rounded
}

// takeFromRow takes the original values out of a row's _kafka.other_fields, and returns the remaining text, or nil. Each earlier rewrite
// may have nested the previous content under _earlier.
func (r *restoration) takeFromRow(row *datum.Value, text jsontext.Value) jsontext.Value {
	members := membersOf(text)
	if members == nil {
		return text
	}
	var earlier jsontext.Value
	if members[missed.EarlierMember].Kind() == '{' { // anything else is a field of the record
		earlier = members[missed.EarlierMember]
		delete(members, missed.EarlierMember)
	}
	own := datum.Nested(row.Items[columns.Builtins:])
	rest := r.takeMembers("", r.stored.Fields[columns.Builtins:], &own, members)
	if earlier != nil { // older text may be only a leftover of a value, so it is processed last
		earlier = r.takeFromRow(row, earlier)
	}
	switch {
	case earlier == nil:
		return rest
	case rest == nil: // otherwise each rewrite would nest the text deeper
		return earlier
	}
	return slices.Concat(rest[:len(rest)-1], []byte(`,"`+missed.EarlierMember+`":`), earlier, []byte("}"))
}

// takeMembers restores the fields of struct v from the matching members of a _kafka.other_fields object (see take). The result is the JSON
// of the remaining members, or nil. prefix is the path of v, including the final dot.
func (r *restoration) takeMembers(prefix string, fields []datum.Field, v *datum.Value, members map[string]jsontext.Value) jsontext.Value {
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if at := fieldNamed(fields, name); at >= 0 {
			members[name] = r.take(prefix+fields[at].Name, &fields[at], &v.Items[at], members[name])
		}
	}
	maps.DeleteFunc(members, func(_ string, text jsontext.Value) bool { return text == nil })
	if len(members) == 0 {
		return nil
	}
	rest, _ := json.Marshal(members, json.Deterministic(true)) // all parts were valid JSON
	return rest
}

// fieldNamed returns the position of the stored field that a member of _kafka.other_fields belongs to, or -1. The exact name wins, then an
// alias, and then another spelling.
func fieldNamed(fields []datum.Field, name string) int {
	key := declared.SpellingKey(name)
	for _, isNamed := range []func(datum.Field) bool{
		func(f datum.Field) bool { return f.Name == name },
		func(f datum.Field) bool { return slices.Contains(f.Aliases, name) },
		func(f datum.Field) bool { return f.AnySpelling && declared.SpellingKey(f.Name) == key },
	} {
		if at := slices.IndexFunc(fields, isNamed); at >= 0 {
			return at
		}
	}
	return -1
}

// wasRounded reports whether text is the original of a number that an undeclared double or decimal column has rounded. The evidence is in
// _kafka.error, which then has a message under the field's own name, other than a misfit message.
func (r *restoration) wasRounded(f *datum.Field, text jsontext.Value) bool {
	isNumber := text.Kind() == '0' || text.Kind() == '"' // a decimal is in quotes
	isOwn := func(name string) bool { return name == f.Name }
	return isNumber && f.Type.Kind != datum.List && len(missed.Losses(missed.WithoutMisfits(r.failure), isOwn)) > 0
}

// take searches text, the JSON that _kafka.other_fields holds for field f, for original values. An original is a value as the record had
// it, which the column rejected or stored inexactly. v is the field's stored value. take records each original in r.originals, and
// replaceValues later substitutes the original for the stored value. The result is the JSON that stays in _kafka.other_fields, or nil.
//
// Not all text is an original. For example, the text may hold only the members of a JSON object that had no column. Such a leftover must
// not replace v, which holds the other members.
func (r *restoration) take(path string, f *datum.Field, v *datum.Value, text jsontext.Value) jsontext.Value {
	// isRounded means that _kafka.error reports an inexact or failed conversion of this field to its declared type. A primitive column
	// converts a JSON object either exactly or to null, so an object is never the original of a non-null value in such a column.
	isRounded := slices.Contains(r.inexact, declared.SpellingKey(path)) && (text.Kind() != '{' || f.Type.Kind == datum.List)
	switch {
	case text.Kind() == 'n':
		return nil
	case r.convertible[f.ColumnID]:
		// text is the original if an undeclared column rounded the number, or if a declared column holds null or an inexact value.
		wasRounded := r.wasRounded(f, text)
		isOriginal := wasRounded || (declared.Is(f.Type.Semantic) && (!v.Present || isRounded))
		if r.originals[v] != nil || !isOriginal {
			return text
		}
		if wasRounded {
			r.unrounded = append(r.unrounded, f.Name)
		}
		r.originals[v] = text
		r.columns[f.ColumnID] = true
		return nil
	case f.Type.Kind == datum.Struct && v.Present && text.Kind() == '{':
		if members := membersOf(text); len(members) > 0 {
			return r.takeMembers(path+".", f.Type.Fields, v, members)
		}
	case f.Type.Kind == datum.List && len(v.Items) > 0:
		return r.takeElements(path, &f.Type.Fields[0], v, text)
	}
	return text
}

// takeElements restores each element of list v from the matching element of text, a JSON array from _kafka.other_fields. The result is what
// remains of the array, or nil. An array of another length is returned unchanged.
func (r *restoration) takeElements(path string, element *datum.Field, v *datum.Value, text jsontext.Value) jsontext.Value {
	var elements []jsontext.Value
	if err := json.Unmarshal(text, &elements); err != nil || len(elements) != len(v.Items) {
		return text
	}
	for i := range elements {
		elements[i] = r.take(path, element, &v.Items[i], elements[i])
	}
	if !slices.ContainsFunc(elements, func(left jsontext.Value) bool { return left != nil }) {
		return nil
	}
	rest, _ := json.Marshal(elements) // nil becomes null
	return rest
}

// replaceValues converts the values of the restored columns to JSON text, in all elements of any enclosing lists. A value whose original
// was found in _kafka.other_fields gets the original's text. The declared column then converts the text.
func (r *restoration) replaceValues(t *datum.Type, v *datum.Value) {
	for i := range v.Items {
		// The items of a list or a map repeat the type's fields.
		f := &t.Fields[i%len(t.Fields)]
		switch item := &v.Items[i]; {
		case !r.columns[f.ColumnID]:
			r.replaceValues(f.Type, item)
		case r.originals[item] != nil:
			*item = datum.Bytes(r.originals[item])
		case item.Present:
			*item = datum.Bytes(datum.AppendJSON(nil, f.Type, item))
		}
	}
}

// withText returns a copy of t in which the restored columns have the type JSON.
func (r *restoration) withText(t *datum.Type) *datum.Type {
	changed := *t
	changed.Fields = slices.Clone(t.Fields)
	for i, f := range t.Fields {
		changed.Fields[i].Type = r.withText(f.Type)
		if r.columns[f.ColumnID] {
			changed.Fields[i].Type = datum.Of(datum.JSON)
		}
	}
	return &changed
}

package convert

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"slices"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/connect"
)

// This file recognizes the placeholder that Debezium sends for a large PostgreSQL value (TOAST) that an update did not change. The
// placeholder's form depends on the column's type:
//
//	text, JSON, bytea           the marker
//	hstore                      a map from the marker to the marker, or the JSON text of that map
//	array of text, bytea, UUID  one element, which is the marker
//	array of numbers or times   one element for each byte of the marker

const placeholder = connect.Placeholder

// placeholderUUID is the version 3 UUID that is derived from the placeholder's text.
const placeholderUUID = "b68a35a7-17ad-35b3-af2a-ae46edb4545a"

// markers are the placeholder as text, as bytes in JSON, and as a UUID.
var markers = [][]byte{[]byte(placeholder), base64.StdEncoding.AppendEncode(nil, []byte(placeholder)), []byte(placeholderUUID)}

// maxPlaceholderBytes exceeds the longest form in JSON, which is an array of decimals with PostgreSQL's largest scale.
const maxPlaceholderBytes = 32 << 10

func isMarker(text []byte) bool {
	return slices.ContainsFunc(markers, func(marker []byte) bool { return bytes.Equal(text, marker) })
}

// mayHavePlaceholder is a quick filter that returns true for all JSON text with any form of the placeholder. In an array of numbers, the
// placeholder has one element for each byte of the marker text, so the filter also counts commas.
func mayHavePlaceholder(text []byte) bool {
	if at := bytes.IndexByte(text, '['); at >= 0 && bytes.Count(text[at:], []byte(",")) >= len(placeholder)-1 {
		return true
	}
	return slices.ContainsFunc(markers, func(marker []byte) bool { return bytes.Contains(text, marker) })
}

// hasPlaceholders reports whether a row with a schema has a placeholder.
func hasPlaceholders(t *datum.Type, v *datum.Value) bool {
	for i := 0; i < len(v.Items) && t.Kind == datum.Struct; i++ {
		if isPlaceholder(t.Fields[i].Type, &v.Items[i]) {
			return true
		}
	}
	return false
}

// hasJSONPlaceholders reports whether a row of plain JSON has a placeholder.
func hasJSONPlaceholders(row []byte) bool {
	return mayHavePlaceholder(row) && slices.ContainsFunc(splitRow(row), func(m member) bool { return isPlaceholderInJSON(m.value) })
}

// withoutPlaceholders returns a row of plain JSON with null in place of each placeholder, and the names of the affected members. A
// placeholder must not reach the inference, because the placeholder's type can differ from the type of the real value.
func withoutPlaceholders(row []byte) (_ []byte, missing []string) {
	row = replacePlaceholders(row, func(name string) []byte {
		missing = append(missing, name)
		return []byte("null")
	})
	return row, missing
}

// replacePlaceholders returns a plain JSON row with each placeholder replaced by valueOf(name). A placeholder stays if valueOf returns nil.
func replacePlaceholders(row []byte, valueOf func(name string) []byte) []byte {
	if !mayHavePlaceholder(row) {
		return row
	}
	var replaced []byte
	copied := 0
	for _, m := range splitRow(row) {
		if !isPlaceholderInJSON(m.value) {
			continue
		}
		if value := valueOf(m.name); value != nil {
			replaced = append(append(replaced, row[copied:m.end-len(m.value)]...), value...)
			copied = m.end
		}
	}
	if replaced == nil {
		return row
	}
	return append(replaced, row[copied:]...)
}

// isPlaceholder reports whether a decoded value is Debezium's placeholder for an unchanged TOAST value. The placeholder is a fixed marker
// text. A list has the marker as the only element, or has one element for each byte of the marker. A map has the marker as the key of the
// only entry.
func isPlaceholder(t *datum.Type, v *datum.Value) bool {
	switch {
	case !v.Present:
		return false
	case t.Kind == datum.List && len(v.Items) == 1:
		return isPlaceholder(t.Fields[0].Type, &v.Items[0]) || isPlaceholderEntry(t.Fields[0].Type, &v.Items[0])
	case t.Kind == datum.List:
		represents := func(item datum.Value, c byte) bool { return isByte(t.Fields[0].Type, &item, c) }
		return slices.EqualFunc(v.Items, []byte(placeholder), represents)
	case t.Kind == datum.Map:
		return len(v.Items) == 2 && isMarker(v.Items[0].Bytes)
	case t.Kind == datum.JSON:
		return isPlaceholderInJSON(v.Bytes)
	}
	return isMarker(v.Bytes) || isPlaceholderDocument(v.Bytes)
}

// isPlaceholderEntry recognizes the placeholder in a map entry, for the converters that write a map as a list of entries.
func isPlaceholderEntry(t *datum.Type, v *datum.Value) bool {
	at := fieldOf(t, "key")
	return t.Kind == datum.Struct && v.Present && at >= 0 && isMarker(v.Items[at].Bytes)
}

// isPlaceholderInJSON reports whether a JSON value is a placeholder. A string may itself contain JSON text, as for an hstore.
func isPlaceholderInJSON(value jsontext.Value) bool {
	if value.Kind() == '"' && len(value) <= maxPlaceholderBytes {
		text := unquote(value)
		return isMarker(text) || isPlaceholderDocument(text)
	}
	return isPlaceholderDocument(value)
}

// isPlaceholderDocument reports whether JSON text is Debezium's placeholder, which is a fixed marker text. The JSON may be the marker as a
// string, an object with the marker as the only key, an array with the marker as the only element, or an array with one element for each
// byte of the marker.
func isPlaceholderDocument(text jsontext.Value) bool {
	if len(text) > maxPlaceholderBytes {
		return false
	}
	switch text.Kind() {
	case '"':
		return isMarker(unquote(text))
	case '{':
		if !bytes.Contains(text, []byte(placeholder)) {
			return false
		}
		members := membersOf(text)
		return len(members) == 1 && members[placeholder] != nil
	case '[':
		if !mayHavePlaceholder(text) {
			return false
		}
		elements := firstElements(text, len(placeholder)+1)
		if len(elements) == 1 {
			return isMarker(unquote(elements[0]))
		}
		return slices.EqualFunc(elements, []byte(placeholder), isByteInJSON)
	}
	return false
}

// isByte reports whether an array element represents byte c of the placeholder's text. Debezium sends one element for each byte in an array
// of numbers or times. Package connect has already converted the element, so a timestamp is in microseconds. Before conversion, the byte
// counted milliseconds, microseconds or nanoseconds.
func isByte(t *datum.Type, v *datum.Value, c byte) bool {
	switch t.Kind {
	case datum.Date:
		return v.Int == int64(c)
	case datum.Timestamp, datum.TimestampTZ:
		if strings.HasSuffix(t.Semantic, ".NanoTimestamp") { // rounded down to microseconds
			return v.Present && v.Int == 0
		}
		return v.Int == int64(c) || v.Int == 1000*int64(c)
	}
	return isByteInJSON(datum.AppendPresent(nil, t, v), c)
}

// isByteInJSON reports whether a JSON array element represents byte c of the placeholder's text. Debezium sends one element for each byte,
// as a number, a time of day, or a decimal in base64.
func isByteInJSON(element jsontext.Value, c byte) bool {
	if element.Kind() == '{' { // Debezium's VariableScaleDecimal
		element = membersOf(element)["value"]
	}
	text := string(bytes.Trim(element, `"`))
	if number, err := strconv.ParseFloat(text, 64); err == nil && number == float64(c) {
		return true
	}
	// The unit of a time of day and the scale of a decimal in base64 are unknown here, so only their significant digits are compared.
	digits, isTime := strings.CutPrefix(text, "00:00:00.")
	if !isTime {
		unscaled, err := base64.StdEncoding.DecodeString(text)
		if err != nil || element.Kind() != '"' {
			return false
		}
		digits = datum.Unscaled(unscaled).String()
	}
	return strings.Trim(digits, "0") == strings.Trim(strconv.Itoa(int(c)), "0")
}

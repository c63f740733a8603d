package browse

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/schemaframe"
)

var tooLargeToSearch = fmt.Sprintf("a key, a value or the headers exceed %d MiB", console.WholeFieldBytes>>20)

const noRegistry = "a record refers to a schema, but this node knows no schema registry"

// The parts of a record in which a filter's field can be.
const (
	inKey    = "key"
	inValue  = "value"
	inHeader = "header"
)

// filter is the Filter and the Field of a request, for whole records.
type filter struct {
	text   string
	number number
	// part is inKey, inValue or inHeader, or empty for a search of all text. path is a path in the part's JSON, or the name of a header.
	part, path  string
	hasRegistry bool
	// mayBeEscaped is true if the text has a character that some JSON encoders write as an escape sequence.
	mayBeEscaped bool
	// whole reads the records without truncating them to the size of the page, and textSearch finds the text in their JSON.
	whole, textSearch *recordbatch.Previewer
}

// newFilter returns nil if a search of the stored bytes finds all matches of a request.
func newFilter(r *console.RecordsRequest) *filter {
	f := &filter{
		text: r.Filter, number: parseNumber(r.Filter), hasRegistry: r.Decode != nil, mayBeEscaped: mayBeEscaped(r.Filter),
		whole: recordbatch.NewPreviewer(console.WholeFieldBytes, ""), textSearch: recordbatch.NewPreviewer(0, r.Filter),
	}
	if r.Field != "" {
		f.part, f.path = parseField(r.Field)
		return f
	}
	if searchesSchemas := f.text != "" && f.hasRegistry; searchesSchemas || f.number.isValid || f.mayBeEscaped {
		return f
	}
	return nil
}

// needs is a cheap test of whether a record can match, apart from the text in its stored bytes.
func (f *filter) needs(r *recordbatch.Preview) bool {
	if f.part != "" || (f.hasRegistry && mayHaveSchema(r)) {
		return true
	}
	isNeeded := func(h recordbatch.Head) bool { return f.number.isEncodedAs(h.Bytes) || f.mayHideText(h.Bytes) }
	isNeededHeader := func(h [2]recordbatch.Head) bool { return isNeeded(h[1]) }
	return isNeeded(r.Key) || isNeeded(r.Value) || slices.ContainsFunc(r.Headers, isNeededHeader)
}

// mayHideText reports whether an escape sequence in JSON can keep a search of the bytes from finding the text.
func (f *filter) mayHideText(data []byte) bool {
	return f.mayBeEscaped && bytes.IndexByte(data, '\\') >= 0
}

func (f *filter) matches(r *console.Record) bool {
	switch f.part {
	case inKey:
		return f.hasField(r.Key, f.path)
	case inValue:
		return f.hasField(r.Value, f.path)
	case inHeader:
		return slices.ContainsFunc(r.Headers, func(h console.Header) bool { return string(h.Key.Bytes) == f.path && f.hasField(h.Value, "") })
	}
	return f.contains(r.Key) || f.contains(r.Value) ||
		slices.ContainsFunc(r.Headers, func(h console.Header) bool { return f.contains(h.Value) })
}

// contains compares the number even if the part was decoded, because the first bytes of a Long can equal the id of a schema.
func (f *filter) contains(part console.Field) bool {
	if f.number.isEncodedAs(part.Bytes) {
		return true
	}
	if isDecoded(part) {
		part = part.Decoded.JSON
	}
	return f.textSearch.Matches(part.Bytes) || (f.mayHideText(part.Bytes) && anyJSONString(part.Bytes, f.textSearch.Matches))
}

func (f *filter) hasField(part console.Field, path string) bool {
	if path == "" && f.number.isEncodedAs(part.Bytes) {
		return true
	}
	if isDecoded(part) {
		part = part.Decoded.JSON
	}
	return partHas(part, path, f.text)
}

func isDecoded(part console.Field) bool { return part.Decoded != nil && part.Decoded.Problem == "" }

func isTruncated(part console.Field) bool { return int64(len(part.Bytes)) < part.Size }

// whyUnsearched returns why a record may have a match that the filter did not find, or "".
func (f *filter) whyUnsearched(r *console.Record) string {
	switch f.part {
	case inKey:
		return f.whyFieldUnsearched(r.Key)
	case inValue:
		return f.whyFieldUnsearched(r.Value)
	case inHeader:
		if int64(len(r.Headers)) < r.HeaderCount {
			return tooLargeToSearch
		}
		return ""
	}
	return cmp.Or(whyUndecoded(r.Key), whyUndecoded(r.Value))
}

func (f *filter) whyFieldUnsearched(part console.Field) string {
	if f.path == "" || part.Decoded != nil {
		return whyUndecoded(part)
	}
	if isTruncated(part) {
		return tooLargeToSearch
	}
	if _, isFramed := schemaframe.OfValue(part.Bytes, nil); isFramed && !f.hasRegistry {
		return noRegistry
	}
	return ""
}

// whyUndecoded returns why the JSON of a key or a value with a schema is missing or incomplete, or "".
func whyUndecoded(part console.Field) string {
	switch {
	case part.Decoded == nil:
		return ""
	case isTruncated(part), isTruncated(part.Decoded.JSON):
		return tooLargeToSearch
	}
	return part.Decoded.Problem
}

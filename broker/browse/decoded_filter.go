package browse

import (
	"bytes"
	"context"
	"slices"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
)

// The page shows a record with a schema as JSON, in which numbers and symbols are text that its bytes do not contain. So the
// filter also searches that JSON. A filter by field needs the JSON of every record.

const (
	// A batch is decoded in portions of at most so many records and bytes.
	portionRecords, portionBytes = 2000, 4 << 20
	// schemaIDSuffix ends the names of the headers that can carry a schema's id.
	schemaIDSuffix = "_schema_id"
)

// mayHaveSchema is a cheap test: a field with a schema begins with the version of its frame, unless a header has that.
func mayHaveSchema(r *recordbatch.Preview) bool {
	const newestFrame = 1
	isFramed := func(h recordbatch.Head) bool { return len(h.Bytes) > 0 && h.Bytes[0] <= newestFrame }
	namesSchema := func(h [2]recordbatch.Head) bool { return bytes.HasSuffix(h[0].Bytes, []byte(schemaIDSuffix)) }
	return isFramed(r.Key) || isFramed(r.Value) || slices.ContainsFunc(r.Headers, namesSchema)
}

// decodedMatches returns the unread offsets of a part whose records match once they are decoded. It is incomplete if ctx has ended.
func (s *scan) decodedMatches(ctx context.Context, one *stream, p part) map[int64]bool {
	searchesSchemas := s.request.Filter != "" && s.request.Decode != nil
	needsDecoding := searchesSchemas || s.request.Field != ""
	if !needsDecoding || p.batch == nil || p.batch.IsControl() {
		return nil
	}
	found := map[int64]bool{}
	for from, more := one.unread.From, true; more && ctx.Err() == nil; {
		var portion console.RecordsPage
		portion.Records, more = s.nextPortion(p, from, one.unread.To)
		if len(portion.Records) == 0 {
			break
		}
		if s.request.Decode != nil {
			s.request.Decode(&portion) // it may wait for the registry, which is not allowed while the batch is being read
		}
		for _, r := range portion.Records {
			if s.matchesDecoded(&r) {
				found[r.Offset] = true
			}
			from = r.Offset + 1
		}
	}
	return found
}

func (s *scan) matchesDecoded(r *console.Record) bool {
	if s.request.Field != "" {
		return hasField(r, s.request.Field, s.request.Filter)
	}
	contains := func(f console.Field) bool { return f.Decoded != nil && s.previewer.Matches(f.Decoded.JSON.Bytes) }
	return contains(r.Key) || contains(r.Value)
}

// nextPortion copies the next records that have to be decoded.
func (s *scan) nextPortion(p part, from, to int64) (records []console.Record, more bool) {
	left := int64(portionBytes)
	all := recordbatch.NewPreviewer(s.request.FieldBytes, "")
	_ = all.Each(p.batch, p.first, from, to, func(r *recordbatch.Preview) bool { // the search of the bytes reports damage
		if s.request.Field != "" || mayHaveSchema(r) {
			records = append(records, copyRecord(p, r, &left))
		}
		more = len(records) == portionRecords || left <= 0
		return !more
	})
	return records, more
}

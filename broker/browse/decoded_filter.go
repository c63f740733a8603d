package browse

import (
	"bytes"
	"slices"
	"time"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
)

// The previewer finds text in the stored bytes of a record. The page also shows a record with a schema as JSON, and a record of Kafka's
// numeric serializers as a number, and the stored bytes contain neither text. A filter by field needs the JSON of every record. For those
// matches, the scan first reads each part with whole records, whatever size the page truncates them to.

const (
	// Records are decoded in portions of at most so many records and bytes.
	portionRecords, portionBytes = 2000, 4 << 20
	// schemaIDSuffix ends the names of the headers that can carry a schema's id.
	schemaIDSuffix = "_schema_id"
)

// unsearchedRecord is a record that may match the filter.
type unsearchedRecord struct {
	offset int64
	reason string
}

// mayHaveSchema is a cheap test: a field with a schema begins with the version of its frame, unless a header has that.
func mayHaveSchema(r *recordbatch.Preview) bool {
	const newestFrame = 1
	isFramed := func(h recordbatch.Head) bool { return len(h.Bytes) > 0 && h.Bytes[0] <= newestFrame }
	namesSchema := func(h [2]recordbatch.Head) bool { return bytes.HasSuffix(h[0].Bytes, []byte(schemaIDSuffix)) }
	return isFramed(r.Key) || isFramed(r.Value) || slices.ContainsFunc(r.Headers, namesSchema)
}

// splitParts divides each large record batch with schemas into parts of about portionRecords, and omits the parts outside of a range.
// The scan checks its budget between parts, so it can stop within such a batch while the registry is slow. Other batches stay whole,
// because each part decompresses its batch from the beginning.
func (f *filter) splitParts(parts []part, in console.Range) (split []part) {
	for _, p := range parts {
		isLarge := p.batch != nil && p.batch.Count() > portionRecords
		if !isLarge || !f.hasRegistry || !f.beginsWithSchema(p) {
			split = append(split, p)
			continue
		}
		count := int64(p.batch.Count())/portionRecords + 1
		offsets := (p.last-p.first)/count + 1
		for first := p.first; first <= p.last; first += offsets {
			smaller := p
			smaller.first = first
			smaller.last = min(first+offsets-1, p.last)
			if smaller.last >= in.From && smaller.first < in.To {
				split = append(split, smaller)
			}
		}
	}
	return split
}

func (f *filter) beginsWithSchema(p part) (hasSchema bool) {
	// An error is not lost, because the search of the stored bytes reports a corrupt batch.
	_ = f.whole.Each(p.batch, p.baseOffset, p.first, p.last+1, func(r *recordbatch.Preview) bool {
		hasSchema = mayHaveSchema(r)
		return false
	})
	return hasSchema
}

// searchWhole applies the filter to the whole records at the offsets [from, to) of a part.
func (s *scan) searchWhole(p part, from, to int64) (matches map[int64]bool, unsearched []unsearchedRecord) {
	if s.filter == nil || p.batch.IsControl() {
		return nil, nil
	}
	began := time.Now()
	defer func() { s.left.searchTime -= time.Since(began) }()
	matches = map[int64]bool{}
	for more := true; more; {
		var portion []console.Record
		portion, more = s.nextPortion(p, from, to)
		if s.request.Decode != nil && len(portion) > 0 {
			// Decode may wait for the registry, which is not allowed while the batch is being read.
			s.request.Decode(portion, console.WholeFieldBytes)
		}
		for i := range portion {
			r := &portion[i]
			if s.filter.matches(r) {
				matches[r.Offset] = true
			} else if reason := s.filter.whyUnsearched(r); reason != "" {
				unsearched = append(unsearched, unsearchedRecord{r.Offset, reason})
			}
			from = r.Offset + 1
		}
	}
	return matches, unsearched
}

// nextPortion copies the next records that the filter needs.
func (s *scan) nextPortion(p part, from, to int64) (records []console.Record, more bool) {
	left := int64(portionBytes)
	// An error is not lost, because the search of the stored bytes reports a corrupt batch.
	_ = s.eachInTimeRange(s.filter.whole, p, from, to, func(r *recordbatch.Preview) bool {
		if s.filter.needs(r) {
			records = append(records, copyRecord(p, r, &left))
		}
		more = len(records) == portionRecords || left <= 0
		return !more
	})
	return records, more
}

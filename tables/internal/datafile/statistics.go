package datafile

import (
	"bytes"
	"encoding/binary"
	"slices"
	"unicode/utf8"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

// Statistics let an engine skip a file without opening it.
type Statistics struct {
	Rows         int64
	SplitOffsets []int64 // where the row groups begin
	Columns      []ColumnStatistics
}

// ColumnStatistics describes one primitive column. The bounds are in Iceberg's encoding, and nil if they are unknown.
type ColumnStatistics struct {
	ID            int
	Values, Nulls int64
	Lower, Upper  []byte
}

const (
	// maxDescribed limits the number of columns with statistics, because every manifest stores the statistics of each listed file.
	maxDescribed = 64
	// maxBoundBytes is the length to which string bounds are truncated.
	maxBoundBytes = 32
)

// statisticsOf extracts a file's Iceberg statistics from the Parquet footer, for up to maxDescribed primitive columns outside lists and
// maps.
func (l *Layout) statisticsOf(footer *format.FileMetaData) Statistics {
	s := Statistics{Rows: footer.NumRows}
	for i := range footer.RowGroups {
		s.SplitOffsets = append(s.SplitOffsets, footer.RowGroups[i].Columns[0].MetaData.DataPageOffset)
	}
	for _, index := range l.root.leaves {
		if leaf := l.leaves[index]; leaf.repeated == 0 && len(s.Columns) < maxDescribed {
			s.Columns = append(s.Columns, leaf.statisticsOf(footer, index))
		}
	}
	return s
}

// statisticsOf combines the statistics of one primitive column over all row groups. index is the column's Parquet index. The bounds are
// omitted if any row group has non-null values but no bounds.
func (n *node) statisticsOf(footer *format.FileMetaData, index int) ColumnStatistics {
	s := ColumnStatistics{ID: n.ID}
	typ := primitiveOf(n.Column).Type()
	var bounds []parquet.Value
	hasBounds := true
	for i := range footer.RowGroups {
		chunk := &footer.RowGroups[i].Columns[index].MetaData
		s.Values += chunk.NumValues
		s.Nulls += chunk.Statistics.NullCount
		if chunk.Statistics.MinValue != nil && chunk.Statistics.MaxValue != nil {
			bounds = append(bounds, typ.Kind().Value(chunk.Statistics.MinValue), typ.Kind().Value(chunk.Statistics.MaxValue))
		} else if chunk.NumValues > chunk.Statistics.NullCount {
			hasBounds = false
		}
	}
	if !hasBounds || len(bounds) == 0 {
		return s
	}
	lower := slices.MinFunc(bounds, typ.Compare)
	upper := slices.MaxFunc(bounds, typ.Compare)
	switch n.Kind {
	case datum.Decimal:
		s.Lower = shortest(unscaledOf(lower))
		s.Upper = shortest(unscaledOf(upper))
	case datum.String:
		s.Lower = truncateText(lower.ByteArray(), maxBoundBytes)
		s.Upper = truncateUpperBound(upper.ByteArray(), maxBoundBytes)
	default:
		s.Lower = lower.Bytes()
		s.Upper = upper.Bytes()
	}
	return s
}

// unscaledOf returns a stored decimal in big-endian two's complement.
func unscaledOf(v parquet.Value) []byte {
	switch v.Kind() {
	case parquet.Int32:
		return binary.BigEndian.AppendUint32(nil, uint32(v.Int32()))
	case parquet.Int64:
		return binary.BigEndian.AppendUint64(nil, uint64(v.Int64()))
	}
	return bytes.Clone(v.ByteArray())
}

// shortest removes the leading bytes of a two's complement number that only repeat the sign. Iceberg requires this form for the bounds of a
// decimal.
func shortest(b []byte) []byte {
	for len(b) > 1 && b[0] == byte(int8(b[1])>>7) {
		b = b[1:]
	}
	return b
}

// truncateText truncates UTF-8 text to at most maxBytes, at a character boundary.
func truncateText(text []byte, maxBytes int) []byte {
	end := min(len(text), maxBytes)
	for end < len(text) && !utf8.RuneStart(text[end]) {
		end--
	}
	return append([]byte{}, text[:end]...)
}

// truncateUpperBound returns a truncated upper bound for text, by incrementing the last character of a prefix. The result is nil if there
// is no such bound. For example, "apple" with maxBytes 3 becomes "apq", because the plain prefix "app" would sort before the text.
func truncateUpperBound(text []byte, maxBytes int) []byte {
	prefix := truncateText(text, maxBytes)
	if len(prefix) == len(text) {
		return prefix
	}
	for len(prefix) > 0 {
		last, size := utf8.DecodeLastRune(prefix)
		prefix = prefix[:len(prefix)-size]
		if utf8.ValidRune(last + 1) {
			return utf8.AppendRune(prefix, last+1)
		}
	}
	return nil
}

// FilledColumns returns the ids of the primitive columns with a value in a stored file. Only the footer is read.
func FilledColumns(source Source) (ids []int, _ error) {
	w := newWindow(source)
	err := open(w, source.Size, func(file *parquet.File) error {
		present := map[int]*parquet.Column{}
		indexColumns(file.Root(), present)
		for id, c := range present {
			hasValue := func(group format.RowGroup) bool {
				chunk := &group.Columns[c.Index()].MetaData
				return chunk.NumValues > chunk.Statistics.NullCount
			}
			if c.Leaf() && slices.ContainsFunc(file.Metadata().RowGroups, hasValue) {
				ids = append(ids, id)
			}
		}
		return nil
	})
	return ids, w.classify(err)
}

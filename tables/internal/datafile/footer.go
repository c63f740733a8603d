package datafile

import (
	"encoding/binary"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

// maxFooterBoundBytes is the length to which Parquet's own writers cut the bounds of a column chunk.
const maxFooterBoundBytes = 64

// cutBounds shortens the bounds of text, which the library writes whole. It reports whether any was too long.
func cutBounds(footer *format.FileMetaData) (changed bool) {
	for i := range footer.RowGroups {
		for j := range footer.RowGroups[i].Columns {
			s := &footer.RowGroups[i].Columns[j].MetaData.Statistics
			if max(len(s.MinValue), len(s.MaxValue)) <= maxFooterBoundBytes {
				continue
			}
			changed = true
			lower := cut(s.MinValue, maxFooterBoundBytes)
			upper := cutUp(s.MaxValue, maxFooterBoundBytes)
			*s = format.Statistics{NullCount: s.NullCount}
			if upper != nil {
				s.MinValue = lower
				s.MaxValue = upper
				s.IsMinValueExact = thrift.New(false)
				s.IsMaxValueExact = thrift.New(false)
			}
		}
	}
	return changed
}

// replaceFooter takes the content of a whole file. That ends with the footer, its length, and four bytes that name the format.
func replaceFooter(content *chunks, footer *format.FileMetaData) error {
	var tail [8]byte
	if _, err := content.ReadAt(tail[:], content.size-int64(len(tail))); err != nil {
		return err
	}
	encoded, err := thrift.Marshal(&thrift.CompactProtocol{}, footer)
	if err != nil {
		return err
	}
	content.truncate(content.size - int64(len(tail)) - int64(binary.LittleEndian.Uint32(tail[:])))
	binary.LittleEndian.PutUint32(tail[:], uint32(len(encoded)))
	_, err = content.Write(append(encoded, tail[:]...))
	return err
}

package datafile

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"

	"github.com/cpnode/cpnode/tables/internal/seal"
)

// maxFooterBoundBytes is the length to which Parquet's own writers truncate the bounds of a column chunk.
const maxFooterBoundBytes = 64

// truncateBounds truncates the string bounds in a footer, which the library writes in full, and reports whether any bound was too long.
func truncateBounds(footer *format.FileMetaData) (changed bool) {
	for i := range footer.RowGroups {
		for j := range footer.RowGroups[i].Columns {
			s := &footer.RowGroups[i].Columns[j].MetaData.Statistics
			if max(len(s.MinValue), len(s.MaxValue)) <= maxFooterBoundBytes {
				continue
			}
			changed = true
			lower := truncateText(s.MinValue, maxFooterBoundBytes)
			upper := truncateUpperBound(s.MaxValue, maxFooterBoundBytes)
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

// replaceFooter replaces the footer of a complete Parquet file. Such a file ends with the footer, the footer's length, and four magic
// bytes.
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

// seal computes the checksum of a complete Parquet file, and writes the checksum into the footer.
func (c *chunks) seal() error {
	var tail [8]byte
	if _, err := c.ReadAt(tail[:], c.size-int64(len(tail))); err != nil {
		return err
	}
	footer := make([]byte, int(binary.LittleEndian.Uint32(tail[:]))+len(tail))
	begin := c.size - int64(len(footer))
	if _, err := c.ReadAt(footer, begin); err != nil {
		return err
	}
	at := seal.InFooter(footer)
	if at < 0 {
		return errors.New("the footer has no place for the checksum")
	}
	var sum uint32
	for _, chunk := range c.all {
		sum = crc32.Update(sum, seal.Table, chunk)
	}
	copy(footer[at:], seal.Digits(sum))
	c.truncate(begin)
	_, err := c.Write(footer)
	return err
}

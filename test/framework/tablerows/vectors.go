package tablerows

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"
)

// This file decodes deletion vectors by the specifications of Puffin and of Roaring's portable format, without a Roaring library.

// vector is a deletion vector as its manifest entry describes it.
type vector struct {
	dataURL      string
	offset, size int64
}

// decode returns the deleted positions. The Puffin file's footer must agree with the manifest entry.
func (v *vector) decode(content []byte) (positions []int64, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("a length or an offset is out of range: %v", cause)
		}
	}()
	blob := &cursor{content[v.offset : v.offset+v.size]}
	checked := blob.take(int(binary.BigEndian.Uint32(blob.take(4))))
	if binary.BigEndian.Uint32(blob.take(4)) != crc32.ChecksumIEEE(checked) || len(blob.rest) > 0 {
		return nil, errors.New("the blob has a wrong checksum or length")
	}
	c := &cursor{checked}
	if !bytes.Equal(c.take(4), []byte{0xd1, 0xd3, 0x39, 0x64}) {
		return nil, errors.New("the blob is not a deletion vector")
	}
	for range binary.LittleEndian.Uint64(c.take(8)) {
		key := int64(c.uint32())
		for _, low := range c.bitmap() {
			positions = append(positions, key<<32|low)
		}
	}
	if len(c.rest) > 0 {
		return nil, fmt.Errorf("%d bytes follow the bitmaps", len(c.rest))
	}
	return positions, v.checkFooter(content, len(positions))
}

func (v *vector) checkFooter(content []byte, cardinality int) error {
	const magic, tailBytes = "PFA1", 12
	tail := content[len(content)-tailBytes:]
	begin := len(content) - tailBytes - int(binary.LittleEndian.Uint32(tail))
	if string(content[:4])+string(content[begin-4:begin])+string(tail[4:]) != magic+magic+"\x00\x00\x00\x00"+magic {
		return errors.New("it is not a Puffin file with an uncompressed footer")
	}
	var footer struct {
		Blobs []struct {
			Type           string
			Offset, Length int64
			Properties     map[string]string
		}
	}
	if err := json.Unmarshal(content[begin:len(content)-tailBytes], &footer); err != nil {
		return err
	}
	for _, b := range footer.Blobs {
		isBlob := b.Type == "deletion-vector-v1" && b.Offset == v.offset && b.Length == v.size
		if isBlob && b.Properties["referenced-data-file"] == v.dataURL && b.Properties["cardinality"] == strconv.Itoa(cardinality) {
			return nil
		}
	}
	return fmt.Errorf("the footer has %+v, and the manifest has %+v with %d positions", footer.Blobs, *v, cardinality)
}

// cursor reads little-endian numbers. It panics at the end of its bytes.
type cursor struct{ rest []byte }

func (c *cursor) take(n int) []byte {
	taken := c.rest[:n:len(c.rest)]
	c.rest = c.rest[n:]
	return taken[:n]
}

func (c *cursor) uint16() int { return int(binary.LittleEndian.Uint16(c.take(2))) }

func (c *cursor) uint32() int { return int(binary.LittleEndian.Uint32(c.take(4))) }

// bitmap reads a 32-bit Roaring bitmap.
func (c *cursor) bitmap() (values []int64) {
	const cookieWithRuns, minContainersWithOffsets = 12347, 4
	cookie := c.uint32()
	hasRuns := cookie&0xffff == cookieWithRuns
	count := cookie>>16 + 1
	var runFlags []byte
	if hasRuns {
		runFlags = c.take((count + 7) / 8)
	} else {
		count = c.uint32()
	}
	headers := &cursor{c.take(4 * count)}
	if !hasRuns || count >= minContainersWithOffsets {
		c.take(4 * count)
	}
	for i := range count {
		key := headers.uint16()
		cardinality := headers.uint16() + 1
		for _, low := range c.container(cardinality, hasRuns && hasBit(runFlags, i)) {
			values = append(values, int64(key<<16|low))
		}
	}
	return values
}

func (c *cursor) container(cardinality int, isRuns bool) (values []int) {
	const maxArray, containerBits = 4096, 1 << 16
	switch {
	case isRuns:
		for range c.uint16() {
			first := c.uint16()
			for n := range c.uint16() + 1 {
				values = append(values, first+n)
			}
		}
	case cardinality <= maxArray:
		for range cardinality {
			values = append(values, c.uint16())
		}
	default:
		bits := c.take(containerBits / 8)
		for n := range containerBits {
			if hasBit(bits, n) {
				values = append(values, n)
			}
		}
	}
	return values
}

func hasBit(bits []byte, n int) bool { return bits[n/8]>>(n%8)&1 == 1 }

// OfVector returns the positions of the deletion vector for a data file, which has the given range in a Puffin file.
func OfVector(content []byte, dataURL string, offset, size int64) ([]int64, error) {
	return (&vector{dataURL, offset, size}).decode(content)
}

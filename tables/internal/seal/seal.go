// Package seal embeds a checksum, the seal, in each file of a table. The seal is stored where other readers ignore it: in the header of an
// Avro file, in the footer of a Parquet or Puffin file, or in a member of a JSON object. The seal is the CRC32C of the whole file, computed
// with zeros in place of the seal's own digits.
//
// Files from releases before 0.7.0 have no seal. They have only Parquet's page checksums, so some corruption in them goes undetected.
package seal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

// Key and Blank are the metadata key and the initial value that a writer adds to a file before the file is sealed.
const (
	Key   = "cpnode.crc32c"
	Blank = "00000000"
)

// The markers are the bytes that precede the seal's value in each format. No other text in a file is encoded the same way, except in the
// bounds of a Parquet column.
const (
	inAvro    = "\x1a" + Key + "\x10"
	inParquet = "\x0d" + Key + "\x18\x08"
	inJSON    = `"` + Key + `":"`
)

// ErrBroken is the error for a file whose content does not match the seal.
var ErrBroken = errors.New("it differs from its checksum")

// Table is the CRC32C table.
var Table = crc32.MakeTable(crc32.Castagnoli)

// Digits formats a checksum as stored in a file.
func Digits(sum uint32) string { return fmt.Sprintf("%08x", sum) }

// InFooter returns the position of the seal's digits in the footer of a Parquet file, or -1. The digits come after the column bounds.
func InFooter(footer []byte) int { return after(footer, inParquet, bytes.LastIndex) }

// after returns the position that follows a marker, or -1. A marker is the fixed text before the seal's digits. index is bytes.Index or
// bytes.LastIndex, and so selects the first or the last occurrence.
//
// If there is no intact marker, a marker with one corrupt byte is accepted. Without this tolerance, a file with a corrupt marker would be
// mistaken for a file from an earlier release, which has no seal.
func after(content []byte, marker string, index func(content, part []byte) int) int {
	half := len(marker) / 2
	// One corrupt byte leaves half of the marker intact.
	for _, part := range [][2]int{{0, len(marker)}, {0, half}, {half, len(marker)}} {
		found := index(content, []byte(marker[part[0]:part[1]]))
		begin := found - part[0]
		end := begin + len(marker)
		fits := begin >= 0 && end+len(Blank) <= len(content)
		if fits && differences(content[begin:end], marker) <= 1 {
			return end
		}
	}
	return -1
}

func differences(content []byte, marker string) (count int) {
	for i, b := range content {
		if b != marker[i] {
			count++
		}
	}
	return count
}

// find returns the position of the seal's digits in a file, or -1.
func find(content []byte) int {
	const tailBytes = 8 // a Parquet file ends with its footer's length and the magic bytes
	switch {
	// Avro files begin with Obj, and Puffin files with PFA1. A Puffin file's footer is JSON.
	case bytes.HasPrefix(content, []byte("Obj")):
		return after(content, inAvro, bytes.Index)
	case bytes.HasPrefix(content, []byte("{")):
		return after(content, inJSON, bytes.Index)
	case bytes.HasPrefix(content, []byte("PFA1")):
		return after(content, inJSON, bytes.LastIndex)
	case len(content) < tailBytes || !bytes.HasSuffix(content, []byte("PAR1")):
		return -1
	}
	end := len(content) - tailBytes
	begin := max(end-int(binary.LittleEndian.Uint32(content[end:])), 0)
	if at := InFooter(content[begin:end]); at >= 0 {
		return begin + at
	}
	return -1
}

// Apply seals a file that contains Key and Blank. It modifies content in place, and returns content.
func Apply(content []byte) []byte {
	if at := find(content); at >= 0 {
		copy(content[at:], Digits(crc32.Checksum(content, Table)))
	}
	return content
}

// Check verifies a file's seal, and returns ErrBroken if the file is corrupt. isSealed is false for a file from a release before 0.7.0, and
// may be false for a truncated file.
func Check(content []byte) (isSealed bool, _ error) {
	at := find(content)
	if at < 0 {
		return false, nil
	}
	sum := crc32.Checksum(content[:at], Table)
	sum = crc32.Update(sum, Table, []byte(Blank))
	sum = crc32.Update(sum, Table, content[at+len(Blank):])
	if Digits(sum) != string(content[at:at+len(Blank)]) {
		return true, ErrBroken
	}
	return true, nil
}

package datafile

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/cpnode/cpnode/tables/internal/seal"
)

// In Iceberg v3, the deleted rows of a data file are a deletion vector, which is a blob in a Puffin file. Each of cpnode's Puffin files
// has one blob. Numbers are little-endian unless they are marked BE.
//
//	file | "PFA1" | blob | "PFA1" | footer as JSON | its length 4 | flags 4 | "PFA1" |
//	blob | length 4 BE | magic 4 | number of bitmaps 8 | key 4 | 32-bit Roaring bitmap | CRC-32 4 BE |
//
// The length and the CRC cover what is between them. The key is the upper half of the bitmap's positions. A data file is built in memory,
// and so has fewer than 2^32 rows. The file's vector therefore has one bitmap with the key 0.
const (
	puffinMagic = "PFA1"
	// vectorHeader is the magic, the number of bitmaps and the key.
	vectorHeader = "\xd1\xd3\x39\x64" + "\x01\x00\x00\x00\x00\x00\x00\x00" + "\x00\x00\x00\x00"
	// rowPositionID is the id of Iceberg's metadata column _pos.
	rowPositionID = 2147483645
)

// Blob is the range of a deletion vector within its Puffin file.
type Blob struct{ Offset, Size int64 }

type puffinFooter struct {
	Blobs      []blobMetadata    `json:"blobs"`
	Properties map[string]string `json:"properties"`
}

type blobMetadata struct {
	Type           string            `json:"type"`
	Fields         []int             `json:"fields"`
	SnapshotID     int64             `json:"snapshot-id"`
	SequenceNumber int64             `json:"sequence-number"`
	Offset         int64             `json:"offset"`
	Length         int64             `json:"length"`
	Properties     map[string]string `json:"properties"`
}

// EncodeVector returns a Puffin file with a deletion vector for the given rows of the data file at url.
func EncodeVector(url string, rows *Positions) ([]byte, Blob, error) {
	bitmap := roaring.FromDense(rows.words, true)
	bitmap.RunOptimize()
	vector := bytes.NewBufferString(vectorHeader)
	if _, err := bitmap.WriteTo(vector); err != nil {
		return nil, Blob{}, err
	}
	content := binary.BigEndian.AppendUint32([]byte(puffinMagic), uint32(vector.Len()))
	content = append(content, vector.Bytes()...)
	content = binary.BigEndian.AppendUint32(content, crc32.ChecksumIEEE(vector.Bytes()))
	blob := Blob{Offset: int64(len(puffinMagic)), Size: int64(len(content) - len(puffinMagic))}

	const inherited = -1
	footer, err := json.Marshal(puffinFooter{
		Blobs: []blobMetadata{{
			Type: "deletion-vector-v1", Fields: []int{rowPositionID}, SnapshotID: inherited, SequenceNumber: inherited,
			Offset: blob.Offset, Length: blob.Size,
			Properties: map[string]string{"referenced-data-file": url, "cardinality": strconv.FormatInt(rows.Len(), 10)},
		}},
		Properties: map[string]string{"created-by": "cpnode", seal.Key: seal.Blank},
	})
	const noFlags = "\x00\x00\x00\x00"
	footerLength := binary.LittleEndian.AppendUint32(nil, uint32(len(footer)))
	content = slices.Concat(content, []byte(puffinMagic), footer, footerLength, []byte(noFlags+puffinMagic))
	return seal.Apply(content), blob, err
}

// DecodeVector is the reverse of EncodeVector. count is the expected number of positions, and rows is the data file's row count.
func DecodeVector(content []byte, blob Blob, count, rows int64) (*Positions, error) {
	serialized, err := bitmapIn(content, blob)
	if err != nil {
		return nil, err
	}
	bitmap := roaring.New()
	if _, err := bitmap.FromBuffer(serialized); err != nil {
		return nil, err
	}
	if found := int64(bitmap.GetCardinality()); found != count {
		return nil, fmt.Errorf("it has %d positions instead of %d", found, count)
	}
	if count > 0 && int64(bitmap.Maximum()) >= rows {
		return nil, fmt.Errorf("it deletes row %d of %d", bitmap.Maximum(), rows)
	}
	return &Positions{words: bitmap.ToDense(), count: count}, nil
}

// bitmapIn verifies a blob, and returns the serialized bitmap.
func bitmapIn(content []byte, blob Blob) ([]byte, error) {
	const numberBytes = 4 // the size of the length field, and of the CRC
	isInFile := blob.Offset >= 0 && blob.Size >= 2*numberBytes && blob.Size <= int64(len(content))-blob.Offset
	if !isInFile {
		return nil, fmt.Errorf("it has no blob of %d bytes at offset %d", blob.Size, blob.Offset)
	}
	framed := content[blob.Offset : blob.Offset+blob.Size]
	vector := framed[numberBytes : len(framed)-numberBytes]
	if binary.BigEndian.Uint32(framed[len(framed)-numberBytes:]) != crc32.ChecksumIEEE(vector) {
		return nil, errors.New("its deletion vector differs from its checksum")
	}
	serialized, hasHeader := bytes.CutPrefix(vector, []byte(vectorHeader))
	if !hasHeader {
		return nil, errors.New("its blob is not a deletion vector with one bitmap")
	}
	return serialized, nil
}

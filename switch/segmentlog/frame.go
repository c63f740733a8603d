package segmentlog

import (
	"encoding/binary"
	"hash/crc32"
	"math"

	switchover "github.com/cpnode/cpnode/switch"
)

// MaxPayload is the largest payload of one batch, in bytes. It limits what a corrupt length field can make a reader
// allocate.
const MaxPayload = 16 << 20

// A frame is the encoding of one batch in a segment. Sizes are in bytes, and numbers are big-endian:
//
//	crc 4 | length 4 | version 1 | kind 1 | leader epoch 4 | base offset 8 | records 4 | payload
//
// The CRC-32C covers everything after it. The length is that of the payload.
const (
	crcSize      = 4
	headerSize   = 26
	frameVersion = 1
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// FrameSize returns the number of bytes that a batch occupies in a segment.
func FrameSize(b switchover.Batch) int64 { return headerSize + int64(len(b.Payload)) }

// AppendFrame appends the batch to dst in the format of a segment, and returns the extended slice.
func AppendFrame(dst []byte, b switchover.Batch) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, crcSize)...)
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(b.Payload)))
	dst = append(dst, frameVersion, byte(b.Kind))
	dst = binary.BigEndian.AppendUint32(dst, uint32(b.LeaderEpoch))
	dst = binary.BigEndian.AppendUint64(dst, uint64(b.BaseOffset))
	dst = binary.BigEndian.AppendUint32(dst, uint32(b.Records))
	dst = append(dst, b.Payload...)
	binary.BigEndian.PutUint32(dst[start:], crc32.Checksum(dst[start+crcSize:], castagnoli))
	return dst
}

// header is the decoded fixed-size part of a frame.
type header struct {
	crc    uint32
	length int              // of the payload, at most MaxPayload
	batch  switchover.Batch // without payload
}

// decodeHeader parses the headerSize bytes of a frame header. problem says why they are invalid, and is "" if they are
// valid. It does not verify the checksum, which also covers the payload.
func decodeHeader(b []byte) (h header, problem string) {
	length := binary.BigEndian.Uint32(b[4:])
	if b[8] != frameVersion {
		return header{}, "unknown batch version"
	}
	if length > MaxPayload {
		return header{}, "length is above the limit"
	}
	h = header{crc: binary.BigEndian.Uint32(b), length: int(length), batch: switchover.Batch{
		Kind:        switchover.Kind(b[9]),
		LeaderEpoch: int32(binary.BigEndian.Uint32(b[10:])),
		BaseOffset:  int64(binary.BigEndian.Uint64(b[14:])),
		Records:     int32(binary.BigEndian.Uint32(b[22:])),
	}}
	if err := checkBatch(h.batch); err != nil {
		return header{}, err.Error()
	}
	return h, ""
}

// checkBatch returns ErrInvalidBatch if a field of the batch is out of range.
func checkBatch(b switchover.Batch) error {
	switch {
	case b.Kind != switchover.Classic && b.Kind != switchover.Consolidated:
		return invalidBatchError("kind %d", b.Kind)
	case b.Records < 1:
		return invalidBatchError("%d records", b.Records)
	case b.BaseOffset < 0 || b.BaseOffset > math.MaxInt64-int64(b.Records):
		return invalidBatchError("base offset %d", b.BaseOffset)
	case b.LeaderEpoch < 0:
		return invalidBatchError("leader epoch %d", b.LeaderEpoch)
	case len(b.Payload) > MaxPayload:
		return invalidBatchError("%d bytes of payload, more than %d", len(b.Payload), MaxPayload)
	}
	return nil
}

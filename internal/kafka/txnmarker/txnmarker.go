// Package txnmarker encodes the markers of transactions.
package txnmarker

import (
	"encoding/binary"
	"hash/crc32"
	"math"
)

const size = 78

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Encode returns the Kafka control batch that ends a transaction. Its offset and leader epoch are set when it is fetched.
func Encode(producerID int64, producerEpoch int16, commit bool, nowMs int64) *[size]byte {
	// The positions of the fields in the header of a record batch, and the attribute bits of a transactional control batch.
	const (
		lengthAt, magicAt, crcAt, attributesAt                  = 8, 16, 17, 21
		firstTimeAt, maxTimeAt, producerAt, epochAt, sequenceAt = 27, 35, 43, 51, 53
		countAt, recordAt                                       = 57, 61
		transactionalControl                                    = 0x30
	)
	var b [size]byte
	be := binary.BigEndian
	be.PutUint32(b[lengthAt:], size-lengthAt-4)
	b[magicAt] = 2
	be.PutUint16(b[attributesAt:], transactionalControl)
	be.PutUint64(b[firstTimeAt:], uint64(nowMs))
	be.PutUint64(b[maxTimeAt:], uint64(nowMs))
	be.PutUint64(b[producerAt:], uint64(producerID))
	be.PutUint16(b[epochAt:], uint16(producerEpoch))
	be.PutUint32(b[sequenceAt:], math.MaxUint32)
	be.PutUint32(b[countAt:], 1)
	// The batch has one record of 16 bytes, whose lengths are zigzag varints. Its key is a version and the marker's type, which
	// is 1 for a commit. Its value is a version and the coordinator's epoch. All other bytes are zero.
	record := b[recordAt:]
	record[0] = 16 << 1 // the length of the record
	record[4] = 4 << 1  // the length of the key
	record[9] = 6 << 1  // the length of the value
	if commit {
		record[8] = 1
	}
	be.PutUint32(b[crcAt:], crc32.Checksum(b[attributesAt:], castagnoli))
	return &b
}

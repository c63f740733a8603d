package engine

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

// CRCSize is the size of the checksum of a row. A row is its payload followed by a CRC-32C over key and payload, so that a
// flipped bit in either is found when the row is read.
const CRCSize = 4

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Corrupt is the error for a corrupt row. It wraps ErrCorrupt.
func Corrupt(bucket string, key []byte, problem string) error {
	return fmt.Errorf("%w: bucket %s, key %x: %s", ErrCorrupt, bucket, key, problem)
}

func rowCRC(key, payload []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, payload)
}

// SealRow appends the checksum to payload, in place if it has capacity.
func SealRow(key, payload []byte) []byte {
	return binary.BigEndian.AppendUint32(payload, rowCRC(key, payload))
}

// OpenRow checks the row's CRC and returns its payload, which is valid as long
// as the transaction.
func OpenRow(bucket string, key, row []byte) ([]byte, error) {
	if len(row) < CRCSize {
		return nil, Corrupt(bucket, key, "row is too short")
	}
	payload, sum := row[:len(row)-CRCSize], row[len(row)-CRCSize:]
	if rowCRC(key, payload) != binary.BigEndian.Uint32(sum) {
		return nil, Corrupt(bucket, key, "checksum mismatch")
	}
	return payload, nil
}

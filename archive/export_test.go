package archive

import (
	"encoding/binary"
	"hash/crc32"
)

// WithOtherDigest changes the digest in a segment's object, and keeps its checksum valid.
func WithOtherDigest(content []byte) []byte {
	content = content[:len(content)-crc32.Size]
	const headerBytes = 96 // which end with the digest
	content[headerBytes-1] = 'x'
	return binary.BigEndian.AppendUint32(content, crc32.Checksum(content, crc32.MakeTable(crc32.Castagnoli)))
}

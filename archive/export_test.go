package archive

import (
	"encoding/binary"
	"hash/crc32"
)

// WithOtherDigest changes the digest in a segment's object, and keeps its checksum valid.
func WithOtherDigest(content []byte) []byte {
	content = content[:len(content)-crc32.Size]
	content[binary.Size(segmentHeader{})-1] = 'x'
	return binary.BigEndian.AppendUint32(content, crc32.Checksum(content, castagnoli))
}

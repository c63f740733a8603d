package recordbatch

import (
	"bufio"
	"errors"
	"hash/crc32"
	"io"
)

// AreIntact reads batches up to the end of a stream, and holds only a buffer of them. It reports whether all are whole and have their
// checksums, and returns their size.
func AreIntact(stream *bufio.Reader) (size int64, areIntact bool) {
	for {
		header, err := stream.Peek(HeaderBytes)
		if err != nil {
			return size, len(header) == 0 && errors.Is(err, io.EOF)
		}
		length := lengthEnd + int64(Batch(header).int32At(atLength))
		expected := uint32(Batch(header).int32At(atChecksum))
		if length < HeaderBytes || OtherFormat(header) {
			return size, false
		}
		_, _ = stream.Discard(atAttributes) // Peek has buffered it
		var sum uint32
		for left := length - atAttributes; left > 0; {
			if _, err := stream.Peek(1); err != nil {
				return size, false
			}
			part, _ := stream.Peek(int(min(left, int64(stream.Buffered()))))
			sum = crc32.Update(sum, castagnoli, part)
			left -= int64(len(part))
			_, _ = stream.Discard(len(part))
		}
		if sum != expected {
			return size, false
		}
		size += length
	}
}

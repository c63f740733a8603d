package segmentlog

import (
	"bufio"
	"errors"
	"hash/crc32"
	"io"

	switchover "github.com/cpnode/cpnode/switch"
)

// Reader decodes and verifies the batches of a segment in order. It is not safe for concurrent use.
type Reader struct {
	name      string
	r         *bufio.Reader
	position  int64 // file position of the next frame
	next      int64 // base offset that the next batch must have, -1 for any
	headerBuf [headerSize]byte
}

// readAhead is the size of a Reader's buffer in bytes.
const readAhead = 16 << 10

// NewReader returns a Reader for r, which must begin at a batch boundary. name is the file's name, and position is where r
// begins in that file. Error messages include both.
func NewReader(name string, r io.Reader, position int64) *Reader {
	return &Reader{name: name, r: bufio.NewReaderSize(r, readAhead), position: position, next: -1}
}

// Position returns the file position of the next batch, in bytes.
func (r *Reader) Position() int64 { return r.position }

// Next returns the next batch, whose payload the caller owns. It returns io.EOF after the last batch, and ErrStorage if the
// file cannot be read. It returns ErrCorrupt if a batch is invalid, incomplete, or does not continue the previous one. The
// Reader must not be used after an error.
func (r *Reader) Next() (switchover.Batch, error) {
	h, err := r.readHeader()
	if err != nil {
		return switchover.Batch{}, err
	}
	return r.readPayload(h)
}

// From returns batches with NextOffset() <= limit, starting with the one that contains offset. Of those it returns at least
// one, and more while their payloads fit into maxBytes. It skips earlier batches without verifying their checksums.
//
// If an error occurs after some batches were read, From returns those batches and leaves the error to the next read. The
// errors are those of Next; io.EOF means that no batch contains offset.
func (r *Reader) From(offset, limit int64, maxBytes int) (batches []switchover.Batch, err error) {
	h, err := r.seek(offset)
	for err == nil && h.batch.NextOffset() <= limit && (len(batches) == 0 || h.length <= maxBytes) {
		var b switchover.Batch
		if b, err = r.readPayload(h); err == nil {
			batches = append(batches, b)
			maxBytes -= h.length
			h, err = r.readHeader()
		}
	}
	if len(batches) > 0 {
		return batches, nil
	}
	return nil, err
}

// seek skips batches, without verifying their checksums, and returns the header of the one that contains offset. The errors
// are those of Next.
func (r *Reader) seek(offset int64) (header, error) {
	for {
		h, err := r.readHeader()
		if err != nil || h.batch.NextOffset() > offset {
			return h, err
		}
		if err := r.skipPayload(h); err != nil {
			return header{}, err
		}
	}
}

// readHeader reads and validates the next frame header. The caller must then call readPayload or skipPayload.
func (r *Reader) readHeader() (header, error) {
	if _, err := io.ReadFull(r.r, r.headerBuf[:]); err != nil {
		return header{}, r.classifyError(err)
	}
	h, problem := decodeHeader(r.headerBuf[:])
	if problem == "" && r.next >= 0 && h.batch.BaseOffset != r.next {
		problem = "the batch does not follow the one before"
	}
	if problem != "" {
		return header{}, corruptError(r.name, r.position, problem)
	}
	return h, nil
}

// readPayload reads the payload that follows h, verifies the frame's checksum, and returns the batch.
func (r *Reader) readPayload(h header) (switchover.Batch, error) {
	h.batch.Payload = make([]byte, h.length)
	if _, err := io.ReadFull(r.r, h.batch.Payload); err != nil {
		return switchover.Batch{}, r.classifyError(noEOF(err))
	}
	crc := crc32.Update(crc32.Checksum(r.headerBuf[crcSize:], castagnoli), castagnoli, h.batch.Payload)
	if crc != h.crc {
		return switchover.Batch{}, corruptError(r.name, r.position, "batch checksum mismatch")
	}
	r.advancePast(h)
	return h.batch, nil
}

func (r *Reader) skipPayload(h header) error {
	if _, err := r.r.Discard(h.length); err != nil {
		return r.classifyError(noEOF(err))
	}
	r.advancePast(h)
	return nil
}

// advancePast moves the reader's position and expected offset past the frame of h.
func (r *Reader) advancePast(h header) {
	r.position += headerSize + int64(h.length)
	r.next = h.batch.NextOffset()
}

// noEOF converts io.EOF to io.ErrUnexpectedEOF, for reads inside a frame.
func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// classifyError converts an error of the underlying reader to ErrCorrupt, io.EOF or ErrStorage.
func (r *Reader) classifyError(err error) error {
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return corruptError(r.name, r.position, "the file ends within a batch")
	case errors.Is(err, io.EOF):
		return io.EOF
	}
	return storageError("read", r.name, err)
}

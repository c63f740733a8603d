package recordbatch

import (
	"errors"
	"fmt"
	"io"
	"math"
)

// MaxRecordsBytes bounds the decompressed records of one batch, and with them the time that reading it takes.
const MaxRecordsBytes = 256 << 20

var (
	// ErrUnreadable means that bytes are no batches, or that a batch does not hold the records that it announces.
	ErrUnreadable = errors.New("cannot decode the records")
	// ErrTooLarge means that a batch exceeds MaxRecordsBytes or MaxWindowBytes. It is also an ErrUnreadable.
	ErrTooLarge = fmt.Errorf("%w within the limits", ErrUnreadable)
)

// reader reads the fields of records, and keeps none of their bytes. After the first error it reads zeros.
type reader struct {
	chunk   []byte
	at      int      // in chunk
	before  int64    // bytes in earlier chunks
	decoder *decoder // nil: no chunk follows
	err     error
}

// read calls fn with a reader at the first record. fn holds up a shared decoder: it must neither wait nor read another batch.
func (b Batch) read(fn func(*reader) error) error { return b.readWith(false, fn) }

// readWith is read, with a decoder that holds up no producer if fn may wait.
func (b Batch) readWith(mayWait bool, fn func(*reader) error) error {
	return readRecords(b.attributes()&codecBits, b[HeaderBytes:], mayWait, fn)
}

func readRecords(codec int16, in []byte, mayWait bool, fn func(*reader) error) error {
	if codec == codecNone {
		return fn(&reader{chunk: in})
	}
	return withDecoder(codec, in, mayWait, func(d *decoder) error { return fn(&reader{decoder: d}) })
}

func (r *reader) position() int64 { return r.before + int64(r.at) }

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
	r.at = len(r.chunk)
	r.decoder = nil
}

func (r *reader) malformed(reason string) {
	if r.err == nil {
		r.fail(fmt.Errorf("%w: %s", ErrUnreadable, reason))
	}
}

// more reports whether a byte is left, and moves to the next chunk if this one has none.
func (r *reader) more() bool {
	for r.at == len(r.chunk) && r.decoder != nil {
		chunk, err := r.decoder.next()
		r.before = r.position()
		r.at = 0
		r.chunk = chunk
		switch {
		case r.before+int64(len(chunk)) > MaxRecordsBytes:
			r.fail(fmt.Errorf("%w: they decompress to more than %d bytes", ErrTooLarge, MaxRecordsBytes))
		case errors.Is(err, io.EOF):
			r.decoder = nil
		case err != nil:
			r.fail(undecodable(err))
		}
	}
	return r.at < len(r.chunk)
}

const cutShort = "the last record of the batch is truncated"

func (r *reader) skip(n int64) {
	if n <= int64(len(r.chunk)-r.at) {
		r.at += int(n)
		return
	}
	r.skipChunks(n)
}

func (r *reader) skipChunks(n int64) {
	for n > 0 {
		if !r.more() {
			r.malformed(cutShort)
			return
		}
		step := min(n, int64(len(r.chunk)-r.at))
		r.at += int(step)
		n -= step
	}
}

// The widths of Kafka's varint and varlong.
const (
	varint  = 32
	varlong = 64
)

// number reads a zigzag-encoded number. Nearly all take one or two bytes.
func (r *reader) number(bits uint) int64 {
	if rest := r.chunk[r.at:]; len(rest) >= 2 {
		if rest[0] < 0x80 {
			r.at++
			return unzigzag(uint64(rest[0]))
		}
		if rest[1] < 0x80 {
			r.at += 2
			return unzigzag(uint64(rest[0]&0x7f) | uint64(rest[1])<<7)
		}
	}
	return r.longNumber(bits)
}

func (r *reader) longNumber(bits uint) int64 {
	var u uint64
	for shift := uint(0); shift < bits; shift += 7 {
		if r.at == len(r.chunk) && !r.more() {
			r.malformed(cutShort)
			return 0
		}
		b := uint64(r.chunk[r.at])
		r.at++
		u |= b & 0x7f << shift
		if b < 0x80 {
			if b > math.MaxUint64>>(64-bits)>>shift {
				break
			}
			return unzigzag(u)
		}
	}
	r.malformed("a varint is too long")
	return 0
}

func unzigzag(u uint64) int64 { return int64(u>>1) ^ -int64(u&1) }

package recordbatch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// The codecs of a batch's attributes.
const (
	codecNone   = 0
	codecGzip   = 1
	codecSnappy = 2
	codecLz4    = 3
	codecZstd   = 4
)

// chunkBytes is how much a streaming codec decompresses at a time: one of the Java client's LZ4 blocks.
const chunkBytes = 64 << 10

// decoder decompresses the records of one batch after another, chunk by chunk. It accepts only what the
// Java consumer can read, which is less than the libraries can.
type decoder struct {
	source bytes.Reader
	stream io.Reader    // nil for snappy
	blocks snappyBlocks // not yet decompressed
	chunk  []byte

	gzip gzip.Reader
	lz4  *lz4.Reader
	zstd *zstd.Decoder
}

// windowOf checks the framing of compressed records, and returns how many decompressed bytes a decoder must
// hold at a time. It is 0 for the codecs whose format keeps that within ordinaryWindow.
func windowOf(codec int16, in []byte) (uint64, error) {
	switch codec {
	case codecGzip:
		return 0, nil
	case codecSnappy:
		return largestSnappyBlock(in)
	case codecLz4:
		return 0, checkLz4Frame(in)
	case codecZstd:
		var header zstd.Header
		if err := header.Decode(in); err != nil || !header.SingleSegment {
			return header.WindowSize, err
		}
		return header.FrameContentSize, nil
	}
	return 0, fmt.Errorf("unknown compression codec %d", codec)
}

// open starts on records that windowOf has accepted.
func (d *decoder) open(codec int16, in []byte, window uint64) (err error) {
	d.source.Reset(in)
	switch codec {
	case codecSnappy:
		d.blocks = snappyBlocksOf(in)
	case codecGzip:
		err = d.gzip.Reset(&d.source)
		d.stream = &d.gzip
	case codecLz4:
		if d.lz4 == nil {
			d.lz4 = lz4.NewReader(nil)
		}
		d.lz4.Reset(&d.source)
		d.stream = d.lz4
	case codecZstd:
		if d.zstd == nil {
			// With a concurrency of 1 it starts no goroutine, and needs no Close.
			if d.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1)); err != nil {
				return err
			}
		}
		// The limit keeps a later frame from taking more than the first one announced.
		err = d.zstd.ResetWithOptions(&d.source, zstd.WithDecoderMaxWindow(max(window, ordinaryWindow)))
		d.stream = d.zstd
	}
	return err
}

// close lets go of the batch, which an idle decoder would otherwise keep in memory.
func (d *decoder) close() {
	d.source.Reset(nil)
	d.stream = nil
	d.blocks = snappyBlocks{}
}

// next returns more decompressed bytes, which are valid until the next call. The last ones may come with io.EOF.
func (d *decoder) next() ([]byte, error) {
	if d.stream != nil {
		if cap(d.chunk) < chunkBytes {
			d.chunk = make([]byte, chunkBytes)
		}
		n, err := d.stream.Read(d.chunk[:chunkBytes])
		return d.chunk[:n], err
	}
	block, err := d.blocks.next()
	if err != nil {
		return nil, err
	}
	chunk, err := snappy.DecodeStrict(d.chunk, block) // Decode also takes the extensions of S2
	if err == nil {
		d.chunk = chunk
	}
	return chunk, err
}

// The header of the Java client's framing (xerial) is a magic and two versions. Blocks follow, each after its length.
// Other clients send one bare block.
const (
	xerialMagic       = "\x82SNAPPY\x00"
	xerialHeaderBytes = len(xerialMagic) + 8
)

// maxSnappyRatio is above what the format can reach: a copy of 64 bytes takes 3.
const maxSnappyRatio = 22

type snappyBlocks struct {
	rest   []byte
	framed bool
}

func snappyBlocksOf(in []byte) snappyBlocks {
	if len(in) >= xerialHeaderBytes && string(in[:len(xerialMagic)]) == xerialMagic &&
		int32(binary.BigEndian.Uint32(in[len(xerialMagic):])) >= 1 {
		return snappyBlocks{in[xerialHeaderBytes:], true}
	}
	return snappyBlocks{in, false}
}

func (s *snappyBlocks) next() (block []byte, err error) {
	switch {
	case len(s.rest) == 0:
		return nil, io.EOF
	case !s.framed:
		block = s.rest
		s.rest = nil
		return block, nil
	case len(s.rest) < 4 || int64(binary.BigEndian.Uint32(s.rest)) > int64(len(s.rest)-4):
		return nil, io.ErrUnexpectedEOF
	}
	end := 4 + int(binary.BigEndian.Uint32(s.rest))
	block = s.rest[4:end]
	s.rest = s.rest[end:]
	return block, nil
}

func largestSnappyBlock(in []byte) (largest uint64, err error) {
	for blocks := snappyBlocksOf(in); len(blocks.rest) > 0; {
		block, err := blocks.next()
		if err != nil {
			return 0, err
		}
		size, err := snappy.DecodedLen(block)
		if err != nil || size/maxSnappyRatio > len(block) {
			return 0, snappy.ErrCorrupt
		}
		largest = max(largest, uint64(size))
	}
	return largest, nil
}

// An LZ4 frame, little-endian:
//
//	| magic 4 | flags 1 | block size 1 | content size 0 or 8 | header checksum 1 |
//	| size 4 | block | checksum 0 or 4 | ... | 0 4 | content checksum 0 or 4 |
const (
	lz4Magic       = "\x04\x22\x4d\x18"
	lz4HeaderBytes = 7
	lz4Stored      = 1 << 31 // in a block's size

	lz4ContentChecksum = 1 << 2
	lz4ContentSize     = 1 << 3
	lz4BlockChecksums  = 1 << 4
	lz4Independent     = 1 << 5
)

var errLz4Frame = errors.New("not exactly one LZ4 frame of independent blocks")

func checkLz4Frame(in []byte) error {
	if len(in) < lz4HeaderBytes || string(in[:len(lz4Magic)]) != lz4Magic || in[len(lz4Magic)]&lz4Independent == 0 {
		return errLz4Frame
	}
	optional := func(flag byte, size int64) int64 {
		if in[len(lz4Magic)]&flag == 0 {
			return 0
		}
		return size
	}
	for at := lz4HeaderBytes + optional(lz4ContentSize, 8); at+4 <= int64(len(in)); {
		size := int64(binary.LittleEndian.Uint32(in[at:]) &^ lz4Stored)
		at += 4
		if size == 0 {
			if at+optional(lz4ContentChecksum, 4) == int64(len(in)) {
				return nil
			}
			break
		}
		at += size + optional(lz4BlockChecksums, 4)
	}
	return errLz4Frame
}

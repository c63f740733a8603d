package compression

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
)

// The bytes of a Conn travel in blocks, each of which is compressed independently:
//
//	| encoding 1 | length 3 | content |
//
// The numbers are sizes in bytes. The length is that of the content, and big-endian.
const (
	blockHeadBytes = 4
	// blockBytes is the largest content of a block, before and after compression.
	blockBytes = 64 << 10

	encodingPlain = 0
	encodingZstd  = 1
)

// readAheadBytes lets one system call return the head and the content of a small block.
const readAheadBytes = 4 << 10

// blockBuffer has room for a block. It also holds what the encoder makes of incompressible content, which is a few bytes longer.
type blockBuffer [blockBytes + 256]byte

// blockBuffers are shared by all connections, so that an idle connection holds none.
var blockBuffers = sync.Pool{New: func() any { return new(blockBuffer) }}

// Conn compresses the traffic of a connection in both directions. Both ends must use it. Write delays no bytes, so a protocol needs no
// flush. One goroutine at a time may read, and one may write. After any error, including a timeout, the connection must be closed.
type Conn struct {
	net.Conn
	compressor *Compressor

	in *bufio.Reader
	// plainLeft is how many bytes of the current block are still in the socket, if that block is not compressed.
	plainLeft int
	// unread is the rest of the current block if it was compressed, and is a part of decoded.
	unread  []byte
	decoded *blockBuffer
	readErr error
}

// NewConn wraps conn. Connections may share a compressor.
func NewConn(conn net.Conn, compressor *Compressor) *Conn {
	return &Conn{Conn: conn, compressor: compressor, in: bufio.NewReaderSize(conn, readAheadBytes)}
}

// NetConn returns the wrapped connection.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// Write implements io.Writer. After an error, the other end cannot read all of p.
func (c *Conn) Write(p []byte) (written int, err error) {
	buffer := blockBuffers.Get().(*blockBuffer)
	defer blockBuffers.Put(buffer)
	for content := range slices.Chunk(p, blockBytes) {
		if _, err := c.Conn.Write(c.encodeBlock(buffer, content)); err != nil {
			return written, err
		}
		written += len(content)
	}
	return written, nil
}

// encodeBlock returns the block of some content, which it builds in buffer.
func (c *Conn) encodeBlock(buffer *blockBuffer, content []byte) []byte {
	encoding := uint32(encodingZstd)
	block, isCompressed := c.compressor.Append(buffer[:blockHeadBytes], content)
	if !isCompressed {
		encoding = encodingPlain
		block = append(block, content...)
	}
	binary.BigEndian.PutUint32(block, encoding<<24|uint32(len(block)-blockHeadBytes))
	return block
}

// Read implements io.Reader. It returns io.EOF only between two blocks.
func (c *Conn) Read(p []byte) (n int, err error) {
	if len(p) == 0 || c.readErr != nil {
		return 0, c.readErr
	}
	// The first error is kept, because the position in the current block is lost with it.
	if c.plainLeft == 0 && len(c.unread) == 0 {
		if c.readErr = c.nextBlock(); c.readErr != nil {
			return 0, c.readErr
		}
	}
	if c.plainLeft > 0 {
		n, err = c.in.Read(p[:min(len(p), c.plainLeft)])
		c.plainLeft -= n
		c.readErr = withinBlock(err)
		return n, c.readErr
	}
	n = copy(p, c.unread)
	if c.unread = c.unread[n:]; len(c.unread) == 0 {
		blockBuffers.Put(c.decoded)
		c.decoded = nil
		c.unread = nil
	}
	return n, nil
}

// nextBlock reads the head of a block, and also its content if that is compressed.
func (c *Conn) nextBlock() error {
	head, err := c.in.Peek(blockHeadBytes)
	if len(head) == 0 {
		return err
	}
	if err != nil {
		return withinBlock(err)
	}
	encoding := head[0]
	length := int(binary.BigEndian.Uint32(head) & (1<<24 - 1))
	if encoding > encodingZstd || length == 0 || length > blockBytes {
		return fmt.Errorf("invalid block with encoding %d and %d bytes", encoding, length)
	}
	_, _ = c.in.Discard(blockHeadBytes) // the bytes are buffered
	if encoding == encodingPlain {
		c.plainLeft = length
		return nil
	}
	return c.decodeBlock(length)
}

// decodeBlock reads compressed content of that length, and decompresses it into unread.
func (c *Conn) decodeBlock(length int) error {
	compressed := blockBuffers.Get().(*blockBuffer)
	defer blockBuffers.Put(compressed)
	if _, err := io.ReadFull(c.in, compressed[:length]); err != nil {
		return withinBlock(err)
	}
	decoded := blockBuffers.Get().(*blockBuffer)
	content, err := decoder.DecodeAll(compressed[:length], decoded[:0]) // the decoder stops at the capacity of decoded
	if err != nil || len(content) == 0 || len(content) > blockBytes {
		blockBuffers.Put(decoded)
		return fmt.Errorf("invalid block: %w", ErrDamaged)
	}
	c.decoded = decoded
	c.unread = content
	return nil
}

// withinBlock returns the error of a read that began inside a block, where the end of the stream is unexpected.
func withinBlock(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

package broker

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/memory"
	"github.com/cpnode/cpnode/broker/internal/shape"
)

const (
	// firstStep is the memory that a request gets before more of it has arrived.
	firstStep = 4 << 10
	// maxAdvance is the largest request that gets all its memory at once, which saves copying, while there is plenty.
	// A larger one gets the rest after its first chunk.
	maxAdvance = 8 << 20

	// A request must arrive at chunkBytes in chunkTime, or in contendedChunkTime while others wait for its memory.
	chunkBytes         = 256 << 10
	chunkTime          = time.Minute
	contendedChunkTime = 5 * time.Second
)

// frame reads one request. Its size is checked before memory is taken for it. If memory is short, the client waits and is not
// disconnected.
func (c *connection) frame(ctx context.Context, in *bufio.Reader) ([]byte, *memory.Lease, error) {
	var head [frameSizeBytes + 2]byte
	size := head[:frameSizeBytes]
	key := head[frameSizeBytes:]
	if _, err := io.ReadFull(in, size); err != nil {
		return nil, nil, err
	}
	n := int64(int32(binary.BigEndian.Uint32(size)))
	if n < 0 || (n < requestHeaderBytes && !c.login.bare) || n > int64(c.broker.config.MaxRequestBytes) {
		return nil, nil, protocolErrorf("%s", describeInvalidSize(size, n, c.broker.config.MaxRequestBytes))
	}
	if c.login.isRequired() {
		frame, err := c.loginFrame(in, n)
		return frame, nil, err
	}
	c.requestStarted()
	if err := c.fill(key, in, nil); err != nil {
		return nil, nil, err
	}
	lease := c.broker.memory.Lease(&c.allowance, kmsg.Key(binary.BigEndian.Uint16(key)) == kmsg.Produce)
	if n <= int64(c.broker.config.InlineMaxBytes)+firstStep {
		lease.SmallWrite()
	}
	frame, err := c.readRest(ctx, in, key, n, lease)
	if err != nil {
		lease.Release()
		return nil, nil, err
	}
	return frame, lease, nil
}

// readRest reads the rest of a frame. A client can announce a size and never send it, so memory is taken in steps, each as
// large as what has arrived.
func (c *connection) readRest(ctx context.Context, in *bufio.Reader, frame []byte, size int64, lease *memory.Lease) ([]byte, error) {
	for leased := int64(0); leased < size; {
		next := size
		if size <= firstStep || (size > maxAdvance && leased < chunkBytes) || !lease.GrowIfIdle(size-leased) {
			next = min(size, max(2*leased, firstStep))
			if err := lease.Grow(ctx, next-leased); err != nil {
				return nil, err
			}
		}
		larger := make([]byte, next)
		if err := c.fill(larger[copy(larger, frame):], in, lease); err != nil {
			return nil, err
		}
		frame = larger
		leased = next
	}
	return frame, nil
}

// fill reads bytes that a client has announced, and closes the connection if they come too slowly.
func (c *connection) fill(buffer []byte, in *bufio.Reader, lease *memory.Lease) error {
	if in.Buffered() >= len(buffer) {
		_, err := io.ReadFull(in, buffer)
		return err
	}
	for chunk := range slices.Chunk(buffer, chunkBytes) {
		if err := c.fillChunk(chunk, in, lease.Pooled()); err != nil {
			return err
		}
	}
	return nil
}

func (c *connection) fillChunk(chunk []byte, in *bufio.Reader, pooled bool) error {
	var over atomic.Bool // the chunk has arrived, or was given up
	var check func()
	began := time.Now()
	check = func() {
		switch {
		case over.Load():
		case time.Since(began) < chunkTime && (!pooled || !c.broker.memory.Contended()):
			time.AfterFunc(contendedChunkTime, check)
		case !over.Swap(true):
			c.close()
		}
	}
	defer time.AfterFunc(contendedChunkTime, check).Stop()
	_, err := io.ReadFull(in, chunk)
	if over.Swap(true) {
		return protocolErrorf("%d bytes of a request did not arrive within %s", len(chunk), time.Since(began).Round(time.Second))
	}
	return err
}

// describeInvalidSize explains an invalid frame size, and names the protocol if it recognizes HTTP or TLS.
func describeInvalidSize(begin []byte, size int64, limit int) string {
	switch {
	case slices.Contains([]string{"GET ", "POST", "HEAD", "PUT "}, string(begin)):
		return "the client sent HTTP to the Kafka listener"
	case begin[0] == 0x16 && begin[1] == 3:
		return "the client uses TLS on a plaintext listener (use security.protocol=PLAINTEXT)"
	}
	return fmt.Sprintf("request of %d bytes exceeds the limit of %d (socket.request.max.bytes)", size, limit)
}

// elementBytes is about what one topic, partition or other element takes: decoded, in its handler, in the
// response, and encoded.
const elementBytes = 256

// decode reads the body of a request, once there is memory for it and for a response of as many elements.
func decode(ctx context.Context, request kmsg.Request, body []byte, lease *memory.Lease) error {
	size, err := shape.Measure(request, body)
	if err == nil {
		// A string is copied, and most are sent back.
		if err := lease.Grow(ctx, int64(1+size.Elements)*elementBytes+2*int64(size.StringBytes)); err != nil {
			return err
		}
		err = request.ReadFrom(body)
	}
	if err != nil {
		return protocolErrorf("cannot decode %s request, version %d: %v", kmsg.NameForKey(request.Key()), request.GetVersion(), err)
	}
	return nil
}

// reserve waits for the memory of a response that grows with the stored state: elements beyond those of the request, and bytes
// in addition. Only a handler itself may call it, not the function that the handler returns.
func (c *call) reserve(ctx context.Context, elements, bytes int) {
	_ = c.lease.Grow(ctx, int64(elements)*elementBytes+int64(bytes)) // it fails only when the broker closes
}

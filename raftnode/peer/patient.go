package peer

import (
	"net"
	"sync/atomic"
	"time"
)

// Patient is a connection whose reads and writes time out only when no data moves. Socket buffers of several megabytes
// accept data long before it arrives, so the timeout grows with the amount that was written since the other side last
// responded.
type Patient struct {
	net.Conn
	unacked atomic.Int64 // bytes written since the other side last sent anything
}

// NewPatient wraps conn in a Patient, which from then on manages its deadlines.
func NewPatient(conn net.Conn) *Patient { return &Patient{Conn: conn} }

const (
	// minBytesPerPatience is the slowest link that is tolerated, in bytes per Patience.
	minBytesPerPatience = 512 << 10
	// writeChunkBytes is how many bytes are written under one deadline.
	writeChunkBytes = 64 << 10
	// maxDrainBytes is how much must leave full socket buffers, at most, before they accept more: a third of their size.
	maxDrainBytes = 2 << 20
)

// timeoutFor returns the timeout for a connection on which that many bytes may still be in transit.
func timeoutFor(unacked int64) time.Duration {
	return Patience + time.Duration(float64(Patience)*float64(unacked)/minBytesPerPatience)
}

// Read implements io.Reader. Its timeout allows for everything that was written before the call. Bytes written
// concurrently, such as the next pipelined message, count towards the next Read.
func (c *Patient) Read(p []byte) (int, error) {
	unacked := c.unacked.Load()
	if err := c.SetReadDeadline(time.Now().Add(timeoutFor(unacked))); err != nil {
		return 0, err
	}
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.unacked.Add(-unacked)
	}
	return n, err
}

// Write implements io.Writer. It writes in chunks, each with its own deadline.
func (c *Patient) Write(p []byte) (written int, err error) {
	for {
		if err := c.SetWriteDeadline(time.Now().Add(timeoutFor(min(c.unacked.Load(), maxDrainBytes)))); err != nil {
			return written, err
		}
		n, err := c.Conn.Write(p[written:min(len(p), written+writeChunkBytes)])
		written += n
		c.unacked.Add(int64(n))
		if err != nil || written == len(p) {
			return written, err
		}
	}
}

// Package nodebytes counts the bytes that a process exchanges with each node. The cost estimate derives the cross-zone traffic inside
// the cluster from these counts. Only the process that opens a connection counts it, in both directions, so no byte counts twice.
package nodebytes

import (
	"net"
	"sync"
	"sync/atomic"
)

// maxNodes bounds the nodes that a Counter tells apart. Further nodes share the empty ID.
const maxNodes = 16

// Counter has a total for each node. The zero value is ready, and is safe for concurrent use.
type Counter struct {
	// mu guards the map, but not the totals in it. No other lock is taken while it is held.
	mu     sync.Mutex
	totals map[string]*atomic.Int64
}

// Of returns the total of a node, to which the caller adds.
func (c *Counter) Of(nodeID string) *atomic.Int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.totals == nil {
		c.totals = map[string]*atomic.Int64{}
	}
	if c.totals[nodeID] == nil && len(c.totals) >= maxNodes {
		nodeID = ""
	}
	if c.totals[nodeID] == nil {
		c.totals[nodeID] = new(atomic.Int64)
	}
	return c.totals[nodeID]
}

// Totals returns the bytes since the start, by node ID.
func (c *Counter) Totals() map[string]int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	totals := make(map[string]int64, len(c.totals))
	for id, total := range c.totals {
		totals[id] = total.Load()
	}
	return totals
}

// Conn counts the bytes of a connection whose node becomes known only after a handshake.
type Conn struct {
	net.Conn
	total *atomic.Int64
}

// NewConn wraps a socket. Its bytes count for no node until CountAs is called.
func NewConn(socket net.Conn) *Conn { return &Conn{socket, new(atomic.Int64)} }

// CountAs adds the earlier and all later bytes to a node's total. It must not be called during a Read or a Write.
func (c *Conn) CountAs(total *atomic.Int64) {
	total.Add(c.total.Load())
	c.total = total
}

// NetConn returns the socket.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// Read implements io.Reader.
func (c *Conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.total.Add(int64(n))
	return n, err
}

// Write implements io.Writer.
func (c *Conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.total.Add(int64(n))
	return n, err
}

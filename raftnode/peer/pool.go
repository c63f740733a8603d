package peer

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/net/connlimit"
)

// PoolLimit is how many requests may use a pool at once.
const PoolLimit = 1024

// maxIdleConns is how many idle connections a Pool keeps.
const maxIdleConns = 64

// Pool keeps idle connections to the leader. Each connection carries one request at a time.
type Pool struct {
	dial  DialFunc
	slots chan struct{} // semaphore of size PoolLimit

	// mu guards the fields below. It is not held while dialing, and no other lock of this package is taken under it.
	mu     sync.Mutex
	closed bool
	to     raft.ServerID // the node that all idle connections lead to
	idle   []net.Conn
}

// NewPool returns a pool that opens connections with dial.
func NewPool(dial DialFunc) *Pool {
	return &Pool{dial: dial, slots: make(chan struct{}, PoolLimit)}
}

// Enter reserves a slot for a request, and returns false if all PoolLimit slots are taken. After true, the caller must
// call Leave.
func (p *Pool) Enter() bool {
	select {
	case p.slots <- struct{}{}:
		return true
	default:
		return false
	}
}

// Leave releases the slot that Enter reserved.
func (p *Pool) Leave() { <-p.slots }

// Get returns an idle connection to the node that is still open, or dials a new one.
func (p *Pool) Get(ctx context.Context, to raft.ServerID) (net.Conn, error) {
	for {
		conn := p.pop(to)
		if conn == nil {
			return p.dial(ctx, to)
		}
		if isAlive(conn) {
			return conn, nil
		}
		conn.Close()
	}
}

// pop removes and returns the most recently used idle connection, or nil. If the leader has changed, it first closes the
// connections to the previous one.
func (p *Pool) pop(to raft.ServerID) net.Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	if to != p.to {
		p.closeIdle()
		p.to = to
	}
	if len(p.idle) == 0 {
		return nil
	}
	conn := p.idle[len(p.idle)-1]
	p.idle = p.idle[:len(p.idle)-1]
	return conn
}

// Put returns a connection to the pool after a complete exchange. It closes the connection if the pool is closed or
// full, or now serves another node.
func (p *Pool) Put(to raft.ServerID, conn net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || to != p.to || len(p.idle) == maxIdleConns || conn.SetDeadline(time.Time{}) != nil {
		conn.Close()
		return
	}
	p.idle = append(p.idle, conn)
}

// Suspect closes the idle connections to a node after one connection to it has failed. The others may be broken too,
// without showing it yet.
func (p *Pool) Suspect(to raft.ServerID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if to == p.to {
		p.closeIdle()
	}
}

// closeIdle closes all idle connections. The caller must hold p.mu.
func (p *Pool) closeIdle() {
	for _, conn := range p.idle {
		conn.Close()
	}
	p.idle = nil
}

// Close closes the idle connections, and any that are returned later.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.closeIdle()
}

// isAlive reports, without blocking, whether an idle connection is still open at the other end. A request on a
// connection that a departed leader has closed would fail with an unknown outcome, although nothing was executed.
func isAlive(conn net.Conn) bool {
	conn = connlimit.Bare(conn)
	file, ok := conn.(syscall.Conn)
	if !ok {
		return isAliveByDeadline(conn)
	}
	raw, err := file.SyscallConn()
	if err != nil {
		return false
	}
	open := false
	// An idle connection has nothing to read, so a non-blocking read gives EAGAIN. EOF or data means that it is
	// unusable.
	err = raw.Read(func(fd uintptr) bool {
		var b [1]byte
		_, err := syscall.Read(int(fd), b[:])
		open = errors.Is(err, syscall.EAGAIN)
		return true
	})
	return err == nil && open
}

// isAliveByDeadline is isAlive for a connection without a file descriptor (see Options.Dial). It reads with an expired
// deadline, and expects a timeout.
func isAliveByDeadline(conn net.Conn) bool {
	conn.SetReadDeadline(time.Unix(1, 0))
	_, err := conn.Read(make([]byte, 1))
	return errors.Is(err, os.ErrDeadlineExceeded) && conn.SetReadDeadline(time.Time{}) == nil
}

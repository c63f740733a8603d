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

	"github.com/cpnode/cpnode/internal/connlimit"
)

// PoolLimit is how many requests may use a pool at once.
const PoolLimit = 1024

// idleConns is how many connections are kept.
const idleConns = 64

// Pool keeps connections to the leader, each of which carries one request at a
// time.
type Pool struct {
	dial  DialFunc
	slots chan struct{}

	mu     sync.Mutex
	closed bool
	to     raft.ServerID // of the idle connections
	idle   []net.Conn
}

// NewPool makes a pool whose connections dial makes.
func NewPool(dial DialFunc) *Pool {
	return &Pool{dial: dial, slots: make(chan struct{}, PoolLimit)}
}

// Enter counts a request, unless there are PoolLimit; Leave ends it.
func (p *Pool) Enter() bool {
	select {
	case p.slots <- struct{}{}:
		return true
	default:
		return false
	}
}

// Leave ends what Enter began.
func (p *Pool) Leave() { <-p.slots }

// Get is an idle connection that is still open at the other end, or a new one.
func (p *Pool) Get(ctx context.Context, to raft.ServerID) (net.Conn, error) {
	for {
		conn := p.pop(to)
		if conn == nil {
			return p.dial(ctx, to)
		}
		if alive(conn) {
			return conn, nil
		}
		conn.Close()
	}
}

func (p *Pool) pop(to raft.ServerID) net.Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	if to != p.to {
		p.drop()
		p.to = to
	}
	if len(p.idle) == 0 {
		return nil
	}
	conn := p.idle[len(p.idle)-1]
	p.idle = p.idle[:len(p.idle)-1]
	return conn
}

// Put takes a connection back whose request was answered.
func (p *Pool) Put(to raft.ServerID, conn net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || to != p.to || len(p.idle) == idleConns || conn.SetDeadline(time.Time{}) != nil {
		conn.Close()
		return
	}
	p.idle = append(p.idle, conn)
}

// Suspect closes the idle connections to a node of which one has failed: the others may have
// too, without a word yet.
func (p *Pool) Suspect(to raft.ServerID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if to == p.to {
		p.drop()
	}
}

func (p *Pool) drop() {
	for _, conn := range p.idle {
		conn.Close()
	}
	p.idle = nil
}

// Close closes what is idle, and what is put back later.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.drop()
}

// alive looks, without waiting, whether the other end has closed an idle
// connection. A request on a connection that a leader closed when it went away
// would fail with its outcome unknown, though nothing was done.
func alive(conn net.Conn) bool {
	conn = connlimit.Bare(conn)
	file, ok := conn.(syscall.Conn)
	if !ok {
		return silent(conn)
	}
	raw, err := file.SyscallConn()
	if err != nil {
		return false
	}
	open := false
	err = raw.Read(func(fd uintptr) bool {
		var b [1]byte
		_, err := syscall.Read(int(fd), b[:])
		open = errors.Is(err, syscall.EAGAIN)
		return true
	})
	return err == nil && open
}

// silent says the same of a connection that the kernel does not know: see
// Options.Dial.
func silent(conn net.Conn) bool {
	conn.SetReadDeadline(time.Unix(1, 0))
	_, err := conn.Read(make([]byte, 1))
	return errors.Is(err, os.ErrDeadlineExceeded) && conn.SetReadDeadline(time.Time{}) == nil
}

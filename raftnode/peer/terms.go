package peer

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/wake"
)

// The leader sends term requests to confirm its leadership for linearizable reads. A request is an eight-byte sequence
// number. The response is that number followed by the receiver's term, also eight bytes.

// ServeTerms responds to term requests until the connection is closed. It calls term after each request has arrived, so
// that no response is older than its request.
func ServeTerms(conn net.Conn, term func() uint64) {
	var m [16]byte
	for {
		if _, err := io.ReadFull(conn, m[:8]); err != nil {
			return
		}
		binary.BigEndian.PutUint64(m[8:], term())
		if err := conn.SetWriteDeadline(time.Now().Add(termTimeout)); err != nil {
			return
		}
		if _, err := conn.Write(m[:]); err != nil {
			return
		}
	}
}

const (
	termTimeout = time.Second
	termRetry   = 20 * time.Millisecond // between attempts to reach a node
)

// termRequest is a pending call of Ask.
type termRequest struct {
	ctx    context.Context
	answer func(term uint64)
}

// Asker requests the term of one node, with one request in flight at a time. Only the newest pending request is kept:
// the caller must no longer need an earlier one when it makes the next.
type Asker struct {
	dial func(context.Context) (net.Conn, error)

	latest atomic.Pointer[termRequest] // the pending request, if any
	wake   chan struct{}               // capacity one; signals that latest is set

	// Only Run's goroutine uses conn and sent.
	conn net.Conn
	sent uint64 // sequence number of the last request
}

// NewAsker returns an Asker for the node that dial connects to. The caller must start Run.
func NewAsker(dial func(context.Context) (net.Conn, error)) *Asker {
	return &Asker{dial: dial, wake: make(chan struct{}, 1)}
}

// Ask requests the node's term, and passes it to answer on Run's goroutine. The node reads that term after Ask was
// called. Failures are retried until ctx is done. Ask replaces any pending request, and does not block.
func (a *Asker) Ask(ctx context.Context, answer func(term uint64)) {
	a.latest.Store(&termRequest{ctx, answer})
	wake.One(a.wake)
}

// Run sends the requests until ctx is done.
func (a *Asker) Run(ctx context.Context) {
	defer a.closeConn()
	for wake.Wait(ctx, a.wake) == nil {
		q := a.latest.Swap(nil)
		if q == nil || q.ctx.Err() != nil {
			continue
		}
		term, err := a.exchange(ctx)
		if err == nil {
			q.answer(term)
			continue
		}
		a.closeConn()
		if a.latest.CompareAndSwap(nil, q) { // retry, unless a newer request is pending
			wake.One(a.wake)
		}
		sleep.For(ctx, termRetry)
	}
}

// exchange sends one request, dialing first if necessary, and returns the term in the response.
func (a *Asker) exchange(ctx context.Context) (term uint64, err error) {
	if a.conn == nil {
		if a.conn, err = a.dial(ctx); err != nil {
			return 0, err
		}
	}
	conn := a.conn
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	if err := conn.SetDeadline(time.Now().Add(termTimeout)); err != nil {
		return 0, err
	}
	a.sent++
	var m [16]byte
	binary.BigEndian.PutUint64(m[:], a.sent)
	if _, err := conn.Write(m[:8]); err != nil {
		return 0, err
	}
	if _, err := io.ReadFull(conn, m[:]); err != nil {
		return 0, err
	}
	// A response to an earlier request would carry a term from before the read began, and could confirm a deposed
	// leader.
	if binary.BigEndian.Uint64(m[:8]) != a.sent {
		return 0, io.ErrUnexpectedEOF
	}
	return binary.BigEndian.Uint64(m[8:]), nil
}

// closeConn closes the connection, if there is one. The next exchange dials again.
func (a *Asker) closeConn() {
	if a.conn != nil {
		a.conn.Close()
		a.conn = nil
	}
}

package peer

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/internal/wake"
)

// A term question is eight bytes, a number of the asker's choice; its answer is
// that number and the answering node's term, eight bytes each.

// ServeTerms answers term questions with term until the connection ends.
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

// question asks one node for its term, after the moment it was made, for as long
// as ctx says that somebody wants to know.
type question struct {
	ctx    context.Context
	answer func(term uint64)
}

// Asker asks one node, one question at a time. Only the latest question counts:
// it was made last, so its answer serves whoever still waits.
type Asker struct {
	dial func(context.Context) (net.Conn, error)

	latest atomic.Pointer[question]
	wake   chan struct{} // of one element: latest is set

	conn net.Conn
	sent uint64
}

// NewAsker asks the node that dial connects to, once Run runs.
func NewAsker(dial func(context.Context) (net.Conn, error)) *Asker {
	return &Asker{dial: dial, wake: make(chan struct{}, 1)}
}

// Ask asks for the term of now, for as long as ctx says that somebody wants to know it. It
// replaces the question that waits, if any, and does not block.
func (a *Asker) Ask(ctx context.Context, answer func(term uint64)) {
	a.latest.Store(&question{ctx, answer})
	wake.One(a.wake)
}

// Run asks until ctx ends.
func (a *Asker) Run(ctx context.Context) {
	defer a.hangUp()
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
		a.hangUp()
		if a.latest.CompareAndSwap(nil, q) { // it waits again, unless there is a later one
			wake.One(a.wake)
		}
		sleep.For(ctx, termRetry)
	}
}

// exchange sends one question and waits for its answer.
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
	if binary.BigEndian.Uint64(m[:8]) != a.sent {
		return 0, io.ErrUnexpectedEOF
	}
	return binary.BigEndian.Uint64(m[8:]), nil
}

func (a *Asker) hangUp() {
	if a.conn != nil {
		a.conn.Close()
		a.conn = nil
	}
}

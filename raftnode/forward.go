package raftnode

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// On a connection of peer.KindForward, a request is one frame. The response is one of these status bytes, followed by a
// frame in the case of statusResponse. Until then, the leader sends statusKeepAlive every keepAliveInterval, because a
// write of many log entries may take as long as its caller is willing to wait.
const (
	statusResponse  byte = 0
	statusNotLeader byte = 1
	statusKeepAlive byte = 2
)

const keepAliveInterval = time.Second

// leaderSilence is how long a forwarded request may go without a byte from its receiver before it is abandoned, provided
// that another node has become the leader. The old leader may be frozen while its kernel still accepts data.
const leaderSilence = 2 * keepAliveInterval

var errLeaderReplaced = errors.New("it is not responding, and another node is now the leader")

// maxForwardAttempts is how many leaders a request is sent to, one after another, if each rejects it as not the leader.
const maxForwardAttempts = 4

const (
	forwardSlack         = 64 << 10  // by how much a request's frame may exceed the request size limit
	readAhead            = 2 << 10   // buffer size that lets one read return a small frame whole
	forwardResponseLimit = 256 << 20 // a response of 100,000 rows takes a fifth of this
)

// forwarding carries requests from followers to the leader.
type forwarding struct {
	*core
	leadership *leadership
	pool       *peer.Pool                                           // connections to the leader
	handler    atomic.Pointer[func(context.Context, []byte) []byte] // set by HandleForwarded
}

// Forward passes payload to the leader's HandleForwarded function, which may be this node's own, and returns the
// response. During an election it waits up to half a second for a leader. The error is one of:
//   - ErrNotLeader: no leader is known, it was not reached, or it is no longer the leader. Nothing was executed.
//   - *ops.Error with OUTCOME_UNKNOWN: the whole payload was sent, but no response arrived.
//   - *ops.Error with OVERLOADED, REQUEST_TOO_LARGE, SHUTTING_DOWN or NODE_CORRUPT.
//   - ctx's error, if ctx was done before the whole payload was sent.
func (n *Node) Forward(ctx context.Context, payload []byte) ([]byte, error) {
	return n.forwarding.forward(ctx, payload)
}

// forward implements Node.Forward.
func (f *forwarding) forward(ctx context.Context, payload []byte) ([]byte, error) {
	if err := f.checkServing(); err != nil {
		return nil, err
	}
	if limit := f.forwardRequestLimit(); len(payload) > limit {
		return nil, ops.Errorf(ops.RequestTooLarge, "request of %d bytes exceeds the forwarding limit of %d", len(payload), limit)
	}
	var rejected leaderInfo
	rejection := ErrNotLeader
	until := time.Now().Add(f.config.leaderWait)
	for attempt := 1; ; attempt++ {
		to, err := f.leadership.awaitLeader(ctx, until, rejected)
		switch {
		case errors.Is(err, ErrNotLeader):
			return nil, rejection
		case err != nil:
			return nil, fmt.Errorf("forward: %w", err)
		}
		send := f.sendToLeader
		if to.id == f.id() {
			send = f.handleLocally
		}
		response, err := send(ctx, to.id, payload)
		if !errors.Is(err, ErrNotLeader) || attempt == maxForwardAttempts {
			return response, err
		}
		// Invariant: a request is sent again only after ErrNotLeader, which guarantees that it was not executed. A retry
		// after any other error could apply a write twice.
		rejected = to
		rejection = err
	}
}

// handleLocally passes payload to this node's own handler, because this node has become the leader.
func (f *forwarding) handleLocally(ctx context.Context, _ raft.ServerID, payload []byte) ([]byte, error) {
	if handler := f.handler.Load(); handler != nil {
		if response := (*handler)(ctx, payload); response != nil {
			return response, nil
		}
	}
	return nil, ErrNotLeader
}

// sendToLeader sends payload to leader over a pooled connection, and returns the response. Its error wraps ErrNotLeader
// only if the request was certainly not executed.
func (f *forwarding) sendToLeader(ctx context.Context, leader raft.ServerID, payload []byte) ([]byte, error) {
	if !f.pool.Enter() {
		return nil, ops.Errorf(ops.Overloaded, "%d requests to the leader are in flight", peer.PoolLimit)
	}
	defer f.pool.Leave()
	attemptCtx, abandon := context.WithCancelCause(ctx)
	defer abandon(nil)
	// A silent leader is given up only once another one is known. Until then, there is nowhere else to go.
	silenceTimer := time.AfterFunc(leaderSilence, func() {
		if f.leadership.awaitOtherLeader(attemptCtx, leader) {
			abandon(errLeaderReplaced)
		}
	})
	defer silenceTimer.Stop()
	conn, err := f.pool.Get(attemptCtx, leader)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	// Do not send a request that is already cancelled. exchange interrupts the connection asynchronously, so the request
	// could otherwise get out first.
	if attemptCtx.Err() != nil {
		f.pool.Put(leader, conn)
		return nil, cmp.Or(ctx.Err(), ErrNotLeader)
	}
	response, err := exchange(attemptCtx, conn, payload, silenceTimer)
	if err == nil || err == ErrNotLeader { //nolint:errorlint // only the bare error is a complete response, after which conn is reusable
		f.pool.Put(leader, conn)
		return response, err
	}
	conn.Close()
	if ctx.Err() == nil {
		f.pool.Suspect(leader)
	}
	// The leader executes nothing until it has the whole frame. Once that is sent, any failure leaves the outcome
	// unknown.
	if errors.Is(err, errIncompleteSend) {
		return nil, cmp.Or(ctx.Err(), fmt.Errorf("%w: %w", ErrNotLeader, err))
	}
	return nil, outcomeUnknown("forwarded to %s: %v", peer.NameOf(leader), cmp.Or(context.Cause(attemptCtx), err))
}

// errIncompleteSend means that a request's frame was not fully written, so the leader cannot have executed it.
var errIncompleteSend = errors.New("the request was not sent completely")

// forwardRequestLimit returns the maximum size of a forwarded request, in bytes.
func (f *forwarding) forwardRequestLimit() int {
	return f.config.Settings.Limits.RequestBytes + forwardSlack
}

// exchange sends one request and reads its response. It fails when ctx is done, or when the leader sends nothing for
// peer.Patience. It resets silenceTimer with each status byte, so that the timer fires only after leaderSilence without
// one.
func exchange(ctx context.Context, raw net.Conn, payload []byte, silenceTimer *time.Timer) ([]byte, error) {
	conn := peer.NewPatient(raw)
	stop := context.AfterFunc(ctx, func() { raw.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if err := peer.WriteFrame(conn, payload); err != nil {
		return nil, fmt.Errorf("%w: %w", errIncompleteSend, err)
	}
	in := bufio.NewReaderSize(conn, readAhead) // nothing follows the response, so no buffered bytes are lost
	for status := [1]byte{statusKeepAlive}; status[0] == statusKeepAlive; {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if _, err := io.ReadFull(in, status[:]); err != nil {
			return nil, err
		}
		silenceTimer.Reset(leaderSilence)
		if status[0] == statusNotLeader {
			return nil, ErrNotLeader
		}
	}
	silenceTimer.Stop()
	return peer.ReadFrame(in, forwardResponseLimit)
}

// HandleForwarded sets the handler for requests that are forwarded to this node while it is the leader. The handler owns
// payload. Its context is cancelled when the node stops or the sender disconnects. It must return nil if this node turns
// out not to be the leader and nothing was executed; the sender then tries the next leader.
func (n *Node) HandleForwarded(handler func(ctx context.Context, payload []byte) []byte) {
	n.forwarding.handler.Store(&handler)
}

// serveForwarded handles forwarded requests, one at a time, until the connection is closed.
func (f *forwarding) serveForwarded(conn net.Conn, _ peer.Party) {
	for in := bufio.NewReaderSize(conn, readAhead); ; {
		payload, err := peer.ReadFrame(in, f.forwardRequestLimit())
		if err != nil || f.handleForwarded(conn, payload) != nil {
			return
		}
	}
}

// handleForwarded runs the handler for one request and writes the response. An error means that conn is unusable.
func (f *forwarding) handleForwarded(conn net.Conn, payload []byte) error {
	patient := peer.NewPatient(conn)
	handler := f.handler.Load()
	if handler == nil || f.checkServing() != nil || !f.leadership.awaitOwnLeadership(f.ctx) {
		_, err := patient.Write([]byte{statusNotLeader})
		return err
	}
	ctx, cancel := context.WithCancel(f.ctx)
	defer cancel()
	stop := startKeepAlives(patient, cancel)
	response := (*handler)(ctx, payload)
	if err := stop(); err != nil {
		return err
	}
	if response == nil {
		_, err := patient.Write([]byte{statusNotLeader})
		return err
	}
	return peer.WriteFrameBehind(patient, []byte{statusResponse}, response)
}

// startKeepAlives writes statusKeepAlive to conn every keepAliveInterval, and calls onDisconnect if a write fails. stop
// ends that, and waits for a write in progress, so that the caller can then write the response. A timer starts the
// goroutine, because most requests finish before one is needed.
func startKeepAlives(conn io.Writer, onDisconnect func()) (stop func() error) {
	stopped := make(chan struct{})
	ended := make(chan error, 1)
	first := time.AfterFunc(keepAliveInterval, func() {
		for ticks := time.Tick(keepAliveInterval); ; {
			if _, err := conn.Write([]byte{statusKeepAlive}); err != nil {
				onDisconnect()
				ended <- err
				return
			}
			select {
			case <-ticks:
			case <-stopped:
				ended <- nil
				return
			}
		}
	})
	return func() error {
		if first.Stop() {
			return nil
		}
		close(stopped)
		return <-ended
	}
}

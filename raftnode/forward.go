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

// A forwarded request is a frame; its answer a byte that says whether the
// receiver led, and if so a frame. Before, a byte a second says that the leader is
// still at work: a write of many parts may take as long as its caller waits.
const (
	answeredByLeader byte = 0
	answeredNotLead  byte = 1
	stillAtWork      byte = 2
)

const workSign = time.Second

// leaderSilence is how long a leader may give no sign of itself once another one leads. It may be
// frozen, and its machine still takes what is sent.
const leaderSilence = 2 * workSign

var errReplaced = errors.New("it is not responding, and another node is now the leader")

// maxLeaders is how many leaders one request is sent to in turn, if all refuse it.
const maxLeaders = 4

const (
	forwardSlack       = 64 << 10  // a request's frame beyond the body limit
	readAhead          = 2 << 10   // lets one read take a small frame
	forwardAnswerLimit = 256 << 20 // an answer of 100,000 rows takes a fifth of it
)

// forwarding carries requests from followers to the leader.
type forwarding struct {
	*core
	leadership *leadership
	forwards   *peer.Pool // of connections to the leader
	handler    atomic.Pointer[func(context.Context, []byte) []byte]
}

// Forward hands payload to the leader's handler and returns its answer; that may be this
// node's own. While the leader moves, it waits for the next one for half a second. Errors:
// ErrNotLeader when no leader is known, none was reached or the one reached does
// not lead: nothing was done; *ops.Error with OUTCOME_UNKNOWN after all of payload
// was sent, OVERLOADED, REQUEST_TOO_LARGE, SHUTTING_DOWN or NODE_CORRUPT; ctx's,
// when it ended before that.
func (n *Node) Forward(ctx context.Context, payload []byte) ([]byte, error) {
	return n.forwarding.forward(ctx, payload)
}

func (f *forwarding) forward(ctx context.Context, payload []byte) ([]byte, error) {
	if err := f.serving(); err != nil {
		return nil, err
	}
	if limit := f.forwardRequestLimit(); len(payload) > limit {
		return nil, ops.Errorf(ops.RequestTooLarge, "request of %d bytes exceeds the forwarding limit of %d", len(payload), limit)
	}
	var refused elected
	refusal := ErrNotLeader
	until := time.Now().Add(f.config.leaderWait)
	for asked := 1; ; asked++ {
		to, err := f.leadership.awaitLeader(ctx, until, refused)
		switch {
		case errors.Is(err, ErrNotLeader):
			return nil, refusal
		case err != nil:
			return nil, fmt.Errorf("forward: %w", err)
		}
		ask := f.ask
		if to.id == f.id() {
			ask = f.askSelf
		}
		answer, err := ask(ctx, to.id, payload)
		if !errors.Is(err, ErrNotLeader) || asked == maxLeaders {
			return answer, err
		}
		// and has done nothing
		refused = to
		refusal = err
	}
}

// askSelf has this node answer, which has come to lead.
func (f *forwarding) askSelf(ctx context.Context, _ raft.ServerID, payload []byte) ([]byte, error) {
	if handler := f.handler.Load(); handler != nil {
		if answer := (*handler)(ctx, payload); answer != nil {
			return answer, nil
		}
	}
	return nil, ErrNotLeader
}

// ask forwards payload to one node.
func (f *forwarding) ask(ctx context.Context, leader raft.ServerID, payload []byte) ([]byte, error) {
	if !f.forwards.Enter() {
		return nil, ops.Errorf(ops.Overloaded, "%d requests to the leader are in flight", peer.PoolLimit)
	}
	defer f.forwards.Leave()
	led, leave := context.WithCancelCause(ctx)
	defer leave(nil)
	silent := time.AfterFunc(leaderSilence, func() {
		if f.leadership.awaitOther(led, leader) {
			leave(errReplaced)
		}
	})
	defer silent.Stop()
	conn, err := f.forwards.Get(led, leader)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	// A caller that has gone asks for nothing; the watch on its context alone
	// could lose the race against the first byte.
	if led.Err() != nil {
		f.forwards.Put(leader, conn)
		return nil, cmp.Or(ctx.Err(), ErrNotLeader)
	}
	answer, err := exchange(led, conn, payload, silent)
	if err == nil || err == ErrNotLeader { //nolint:errorlint // the leader's own word
		f.forwards.Put(leader, conn)
		return answer, err
	}
	conn.Close()
	if ctx.Err() == nil {
		f.forwards.Suspect(leader)
	}
	if errors.Is(err, errCutShort) {
		return nil, cmp.Or(ctx.Err(), fmt.Errorf("%w: %w", ErrNotLeader, err))
	}
	return nil, unknown("forwarded to %s: %v", peer.NameOf(leader), cmp.Or(context.Cause(led), err))
}

// errCutShort is that of a request which no leader has whole.
var errCutShort = errors.New("the request was not sent completely")

func (f *forwarding) forwardRequestLimit() int {
	return f.config.Settings.Limits.RequestBytes + forwardSlack
}

// exchange sends one request and reads its answer. It ends with ctx, or when the
// leader gives no sign of itself for peer.Patience. silent goes off when it has given none
// for leaderSilence.
func exchange(ctx context.Context, raw net.Conn, payload []byte, silent *time.Timer) ([]byte, error) {
	conn := peer.NewPatient(raw)
	stop := context.AfterFunc(ctx, func() { raw.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if err := peer.WriteFrame(conn, payload); err != nil {
		return nil, fmt.Errorf("%w: %w", errCutShort, err)
	}
	in := bufio.NewReaderSize(conn, readAhead) // nothing follows the answer
	for led := [1]byte{stillAtWork}; led[0] == stillAtWork; {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if _, err := io.ReadFull(in, led[:]); err != nil {
			return nil, err
		}
		silent.Reset(leaderSilence)
		if led[0] == answeredNotLead {
			return nil, ErrNotLeader
		}
	}
	silent.Stop()
	return peer.ReadFrame(in, forwardAnswerLimit)
}

// HandleForwarded sets what answers requests that other nodes forward to this one
// while it leads. The handler gets the payload for itself, and a context that ends
// with the node or when the other side has gone. It answers nil when this node turns out
// not to lead and nothing was done: then the next leader is asked.
func (n *Node) HandleForwarded(handler func(ctx context.Context, payload []byte) []byte) {
	n.forwarding.handler.Store(&handler)
}

// serveForwarded answers requests until the connection ends.
func (f *forwarding) serveForwarded(conn net.Conn, _ peer.Party) {
	for in := bufio.NewReaderSize(conn, readAhead); ; {
		payload, err := peer.ReadFrame(in, f.forwardRequestLimit())
		if err != nil || f.answerForwarded(conn, payload) != nil {
			return
		}
	}
}

func (f *forwarding) answerForwarded(conn net.Conn, payload []byte) error {
	patient := peer.NewPatient(conn)
	handler := f.handler.Load()
	if handler == nil || f.serving() != nil || !f.leadership.opens(f.ctx) {
		_, err := patient.Write([]byte{answeredNotLead})
		return err
	}
	ctx, cancel := context.WithCancel(f.ctx)
	defer cancel()
	stop := startKeepAlives(patient, cancel)
	answer := (*handler)(ctx, payload)
	if err := stop(); err != nil {
		return err
	}
	if answer == nil {
		_, err := patient.Write([]byte{answeredNotLead})
		return err
	}
	return peer.WriteFrameBehind(patient, []byte{answeredByLeader}, answer)
}

// startKeepAlives says that this node is at work until stop returns, and calls gone if that cannot be sent. Most requests
// are answered before it needs a goroutine.
func startKeepAlives(conn io.Writer, gone func()) (stop func() error) {
	answered := make(chan struct{})
	ended := make(chan error, 1)
	first := time.AfterFunc(workSign, func() {
		for signs := time.Tick(workSign); ; {
			if _, err := conn.Write([]byte{stillAtWork}); err != nil {
				gone()
				ended <- err
				return
			}
			select {
			case <-signs:
			case <-answered:
				ended <- nil
				return
			}
		}
	})
	return func() error {
		if first.Stop() {
			return nil
		}
		close(answered)
		return <-ended
	}
}

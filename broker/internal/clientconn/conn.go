package clientconn

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/memory"
	"github.com/cpnode/cpnode/internal/net/connlimit"
	"github.com/cpnode/cpnode/internal/net/peerlink"
)

// Handler serves the requests of one connection. The reader calls its methods, unless a comment says otherwise.
type Handler interface {
	// LookupAPI describes the request with an API key. If it returns false, the connection is closed.
	LookupAPI(key int16) (API, bool)
	// Admit sees each decoded request first, including those that are then dropped. If it returns false, the connection is reset.
	Admit(kmsg.Request) bool
	// Handle serves a request. The next request is not read before it returns.
	Handle(context.Context, Request) Reply
	// AwaitRoom follows each request, and blocks while the next one should not be read, or until stop is closed. It may start
	// ahead meanwhile, so that the client's writes do not block.
	AwaitRoom(ahead *memory.ReadAhead, stop <-chan struct{})
	// ReadingEnded is called once, after the last request and before the remaining replies are awaited. clientLeft reports
	// whether the client has closed or reset the connection.
	ReadingEnded(clientLeft bool)

	// Withholds reports whether a response is left unsent. The writer calls it.
	Withholds(kmsg.Request, kmsg.Response) bool
	// StaysConnected reports whether a disconnection between two requests could fail the next one in the client's application.
	// Any goroutine may call it. The connection's lock is held, so it must not call the Conn.
	StaysConnected() bool
}

// Config configures a Conn.
type Config struct {
	Auth Auth
	// Memory is the pool from which the requests of all connections lease their memory.
	Memory *memory.Pool
	// MaxRequestBytes bounds one frame. InlineMaxBytes is the size of the records up to which a Produce request counts as a
	// small write, which may overtake others that wait for memory.
	MaxRequestBytes, InlineMaxBytes int
	// AcceptLink is called if the peer turns out to be another broker, after peerlink.Preface was read from the socket. It calls
	// [Conn.Hijack] if it keeps the socket. If it is nil, the preface is an invalid frame.
	AcceptLink func(context.Context, net.Conn) error
	Logger     *slog.Logger
}

// Conn is one client's connection. Its methods may be called from any goroutine, unless a comment says otherwise.
type Conn struct {
	socket    net.Conn
	handler   Handler
	config    Config
	login     login
	allowance memory.Allowance
	throttle  throttle
	responses *responseQueue // from the reader to the writer

	hasRequest bool          // a request was handled; only the reader uses it
	ended      chan struct{} // closed when no more requests are read
	closeOnce  sync.Once     // closes the socket, unless Hijack has used it up
	unmuted    chan struct{} // closed when the connection or the broker closes, which ends all pauses
	unmute     func()

	disconnected   atomic.Bool // later requests are dropped; it is set with mu held
	unacknowledged atomic.Bool // the client has produced with acks=0
	hasPurpose     atomic.Bool // a request has followed those with which any client may begin

	// mu guards the fields below. It is not held while the socket is read or written. Handler.StaysConnected and the locks of
	// package connlimit come after it.
	mu           sync.Mutex
	requests     int         // the number of requests that have begun to arrive
	inProgress   int         // those of them that the writer has not completed
	dueResponses int         // those that must be completed before a disconnection closes the write half
	endsWhenIdle bool        // see DisconnectAfterResponse
	idleSince    time.Time   // when inProgress last became 0
	idleTimer    *time.Timer // nil until DisconnectUnlessUsed
	finishBy     time.Time   // zero until Finish
}

// New returns a connection, which does nothing before Serve.
func New(socket net.Conn, handler Handler, config Config) *Conn {
	c := &Conn{
		socket:    socket,
		handler:   handler,
		config:    config,
		responses: newResponseQueue(),
		ended:     make(chan struct{}),
		unmuted:   make(chan struct{}),
	}
	c.unmute = sync.OnceFunc(func() { close(c.unmuted) })
	c.login.Auth = config.Auth
	if config.Auth.Guard != nil {
		c.login.user.Store(config.Auth.User)
	}
	return c
}

// RemoteAddr returns the address of the socket's peer.
func (c *Conn) RemoteAddr() net.Addr { return c.socket.RemoteAddr() }

// Ended returns a channel that is closed when no more requests are read.
func (c *Conn) Ended() <-chan struct{} { return c.ended }

// ProducesWithoutAcks reports whether the client has sent a Produce request with acks=0. Such a client does not learn which
// records were lost, so its connection must be read for as long as possible.
func (c *Conn) ProducesWithoutAcks() bool { return c.unacknowledged.Load() }

// MayProduceWithoutAcks is also true for a new connection, whose first Produce request may be in transit.
func (c *Conn) MayProduceWithoutAcks() bool { return !c.hasPurpose.Load() || c.ProducesWithoutAcks() }

// Hijack gives the socket to the caller: Close no longer closes it.
func (c *Conn) Hijack() { c.closeOnce.Do(func() {}) }

// Close closes the socket at once, which ends Serve. It is idempotent.
func (c *Conn) Close() {
	c.closeOnce.Do(func() { _ = c.socket.Close() })
	c.unmute()
}

// Reset is Close with a TCP reset.
func (c *Conn) Reset() {
	Reset(c.socket)
	c.Close()
}

// Reset closes a socket with a TCP reset, so that its client tries another broker. Before the first response, an orderly close
// would look like a port with another protocol, and some clients then fail their buffered records.
func Reset(socket net.Conn) {
	socket = connlimit.Bare(socket)
	if tcp, ok := socket.(interface{ SetLinger(seconds int) error }); ok {
		_ = tcp.SetLinger(0) // makes Close send a TCP reset
	}
	_ = socket.Close()
}

// Serve serves the client until reading ends and all replies are completed. The caller then releases what it holds for the
// connection, and calls Close.
func (c *Conn) Serve(ctx context.Context) {
	var writing sync.WaitGroup
	writing.Go(c.writeResponses)
	err := c.readRequests(ctx)
	finished := errors.Is(err, os.ErrDeadlineExceeded) // the grace period of Finish is over
	if finished && c.ProducesWithoutAcks() {
		// After an orderly close, the client's next write would succeed and be lost. After a reset it fails, and the client
		// sends the records elsewhere.
		c.Reset()
	}
	clientLeft := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
	c.handler.ReadingEnded(clientLeft)
	close(c.ended)
	c.unmute()
	c.responses.close()
	writing.Wait()
	if finished && !c.hasRequest {
		Reset(c.socket)
	}
	if violation, ok := errors.AsType[*protocolError](err); ok {
		c.config.Logger.Warn("kafka: a connection was closed", "client", c.socket.RemoteAddr().String(), "reason", violation.reason)
	}
}

// protocolError is a client's violation of the Kafka protocol, which closes its connection and is logged.
type protocolError struct{ reason string }

func (e *protocolError) Error() string { return e.reason }

func protocolErrorf(format string, args ...any) error {
	return &protocolError{fmt.Sprintf(format, args...)}
}

// readRequests is the reader. It returns the reason why no more requests are read, or nil if the socket has become a link.
func (c *Conn) readRequests(ctx context.Context) error {
	if guard := c.login.Guard; guard != nil {
		if err := c.login.identifyPeer(ctx, c.socket); err != nil {
			return err
		}
		unwatch := guard.Watch(c.login.isValid, c.Close)
		defer unwatch()
	}
	ahead := c.config.Memory.NewReadAhead(c.socket)
	defer ahead.Release()
	in := bufio.NewReaderSize(ahead, 4<<10)
	if _, err := in.Peek(1); err != nil {
		return err
	}
	if c.config.AcceptLink != nil && beginsLink(in) {
		if err := c.config.AcceptLink(ctx, c.socket); err != nil {
			return protocolErrorf("rejected a link from another broker: %v", err)
		}
		return nil
	}
	for {
		if err := c.readRequest(ctx, in); err != nil {
			return err
		}
		c.handler.AwaitRoom(ahead, c.unmuted)
	}
}

// readRequest reads and handles one request, and queues its reply for the writer.
func (c *Conn) readRequest(ctx context.Context, in *bufio.Reader) error {
	// The first byte is awaited before the throttle time, so that a client that leaves while it is muted frees its connection.
	// The frame is read after it, so that a muted request holds no memory.
	if _, err := in.Peek(1); err != nil {
		return err
	}
	c.AwaitThrottle()
	frame, lease, err := c.readFrame(ctx, in)
	if err != nil {
		return err
	}
	pending, err := c.dispatch(ctx, frame, lease)
	if c.login.undecided {
		err = errAuthentication
	}
	if err != nil {
		lease.Release()
		return err
	}
	pending.lease = lease
	c.hasRequest = true
	c.responses.add(pending) // the writer always drains the queue, even after an error
	if c.login.failed {
		return errAuthentication
	}
	return nil
}

// beginsLink reports whether another broker has opened the connection. A broker waits for an acknowledgement after its preface,
// so the buffer then holds nothing else, and the socket can be passed on without it.
func beginsLink(in *bufio.Reader) bool {
	first, _ := in.Peek(1)
	if len(first) == 0 || first[0] != peerlink.Preface[0] || in.Buffered() != len(peerlink.Preface) {
		return false
	}
	preface, _ := in.Peek(len(peerlink.Preface)) // it is buffered
	return string(preface) == peerlink.Preface
}

// requestStarted counts a request as in progress. A listener that is full evicts only connections without one.
func (c *Conn) requestStarted() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests++
	if c.inProgress++; c.inProgress == 1 {
		connlimit.Busy(c.socket, true)
	}
}

// requestDone counts a request as completed, and carries out a disconnection that has waited for that.
func (c *Conn) requestDone() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dueResponses == 1 {
		go c.closeWrite() // closing a TLS connection may block
	}
	c.dueResponses = max(c.dueResponses-1, 0)
	if c.inProgress--; c.inProgress == 0 {
		connlimit.Busy(c.socket, false)
		c.idleSince = time.Now()
		if c.endsWhenIdle {
			c.disconnectLocked()
		}
	}
}

// IsIdle reports whether the connection has no request in progress.
func (c *Conn) IsIdle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.inProgress == 0
}

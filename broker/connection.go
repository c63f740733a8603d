package broker

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/memory"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/broker/internal/share"
	"github.com/cpnode/cpnode/broker/internal/upstream"
	"github.com/cpnode/cpnode/broker/internal/write"
	"github.com/cpnode/cpnode/internal/connlimit"
)

// maxPipelined bounds the requests of one connection that are read before the first has its response.
const maxPipelined = 64

// writeTimeout closes a connection whose client does not read its responses.
const writeTimeout = 30 * time.Second

// connection is one client's connection. Requests are handled one at a time, and their responses are sent in that order. The
// records of one request may still be uploading when the next is handled.
type connection struct {
	broker     *Broker
	conn       net.Conn
	listener   string // its name
	zone       string // of the client, by its subnet or the listener
	local      bool   // it came through Dial or DialAs
	delegated  bool   // it came through DialAs
	login      login
	allowance  memory.Allowance
	responses  chan *pendingResponse
	hasRequest bool          // a request was handled; for the reader alone
	ended      chan struct{} // closed when no more requests are read
	end        sync.Once
	throttle   throttle
	unmuted    chan struct{} // closed when the connection or the broker closes
	unmute     func()
	view       atomic.Pointer[cachedView]
	// forwardedFor is nil unless the connection is a link from another broker.
	forwardedFor *forwardedClient
	// These are for the writer alone. The first Fetch makes the consumer.
	consumer        *read.Consumer
	fetchMembership membershipCursor
	// These are for the reader alone.
	transactions transactionNumbers
	usesLeader   bool // it has produced or fetched
	sendsOffsets bool // from AddOffsetsToTxn to the end of that transaction
	dismissed    bool // a heartbeat has got NOT_COORDINATOR from a draining broker behind a load balancer
	prompted     bool // see promptsMetadata
	resynced     bool // its member has sent SyncGroup since then
	redirects    producerRedirects
	forwarder    forwarder
	sender       write.Sender
	fetchDue     atomic.Int64       // when the wait of its present fetch ends, in Unix nanoseconds; 0 without one
	upstream     *upstream.Producer // nil until a batch is forwarded to the source of a migration
	shares       *share.Connection  // nil before the first request of a share consumer
	mutedUntil   time.Time          // the next request is not read before

	named           atomic.Pointer[software] // nil before ApiVersions
	disconnected    atomic.Bool              // further requests are dropped
	kept            atomic.Bool              // its client is served until the drain ends
	unacknowledged  atomic.Bool              // its client has produced with acks=0
	wasServed       bool                     // see returnsNewcomer; only its reader uses this
	awaitsHeartbeat atomic.Bool              // its client is a group member that only a heartbeat can move
	transacts       atomic.Bool              // its client is a transactional producer of kafkajs

	mu            sync.Mutex
	requests      int // so far
	inProgress    int
	dueResponses  int // to be sent before a disconnection takes effect
	endsWhenIdle  bool
	idleSince     time.Time   // when inProgress last became 0
	disconnecting *time.Timer // nil until disconnectUnlessUsed
	finishBy      time.Time   // zero until finish
}

// pendingResponse is a request in the queue of responses. response blocks until it is ready; for nil, none is sent.
type pendingResponse struct {
	request  kmsg.Request
	id       int32 // the correlation ID
	lease    *memory.Lease
	received time.Time
	time     prometheus.Observer // records the request's latency; may be nil
	response func() kmsg.Response
}

func newConnection(b *Broker, conn net.Conn) *connection {
	c := &connection{
		broker: b, conn: conn, responses: make(chan *pendingResponse, maxPipelined),
		ended: make(chan struct{}), unmuted: make(chan struct{}),
	}
	c.unmute = sync.OnceFunc(func() { close(c.unmuted) })
	return c
}

// requestStarted and requestDone count requests in progress. An idle connection may be evicted to make room for another client.
func (c *connection) requestStarted() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests++
	if c.inProgress++; c.inProgress == 1 {
		connlimit.Busy(c.conn, true)
	}
}

func (c *connection) requestDone() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dueResponses == 1 {
		go c.closeWrite() // closing a TLS connection may block
	}
	c.dueResponses = max(c.dueResponses-1, 0)
	if c.inProgress--; c.inProgress == 0 {
		connlimit.Busy(c.conn, false)
		c.idleSince = time.Now()
		if c.endsWhenIdle {
			c.disconnect()
		}
	}
}

func (c *connection) close() {
	c.end.Do(func() { _ = c.conn.Close() })
	c.unmute()
}

// serve serves the client until it disconnects or violates the protocol.
func (c *connection) serve(ctx context.Context) {
	var writing sync.WaitGroup
	writing.Go(c.write)
	err := c.read(ctx)
	if errors.Is(err, os.ErrDeadlineExceeded) && c.isUnacknowledged() {
		c.reset()
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) {
		c.sender.Gone()
	}
	c.forwarder.close()
	close(c.ended)
	c.unmute()
	close(c.responses)
	writing.Wait()
	if c.upstream != nil {
		c.upstream.Close()
	}
	if c.consumer != nil {
		c.consumer.Close()
	}
	if c.shares != nil {
		c.shares.Close()
	}
	if errors.Is(err, os.ErrDeadlineExceeded) && !c.hasRequest {
		Refuse(c.conn)
	}
	c.close()
	if violation, ok := errors.AsType[*protocolError](err); ok {
		c.broker.logger.Warn("kafka: a connection was closed", "client", c.conn.RemoteAddr().String(), "reason", violation.reason)
	}
}

// protocolError is a client's violation of the Kafka protocol, which closes its connection.
type protocolError struct{ reason string }

func (e *protocolError) Error() string { return e.reason }

func protocolErrorf(format string, args ...any) error {
	return &protocolError{fmt.Sprintf(format, args...)}
}

// read takes requests until one cannot be read.
func (c *connection) read(ctx context.Context) error {
	if guard := c.login.guard; guard != nil {
		if err := c.identifyPeer(ctx); err != nil {
			return err
		}
		defer guard.Watch(c.login.isValid, c.close)()
	}
	ahead := c.broker.memory.NewReadAhead(c.conn)
	defer ahead.Release()
	in := bufio.NewReaderSize(ahead, 4<<10)
	if _, err := in.Peek(1); err != nil {
		return err
	}
	if c.forwardedFor == nil && beginsLink(in) {
		return c.acceptLink(ctx)
	}
	for {
		if _, err := in.Peek(1); err != nil { // a client that leaves while it is muted frees its connection
			return err
		}
		c.throttle.wait(c.unmuted) // before the request takes any memory
		frame, lease, err := c.frame(ctx, in)
		if err != nil {
			return err
		}
		a, err := c.handle(ctx, frame, lease)
		if c.login.undecided {
			err = errAuthentication
		}
		if err != nil {
			lease.Release()
			return err
		}
		a.lease = lease
		c.hasRequest = true
		c.responses <- a // the writer always drains the queue, even after an error
		if c.login.failed {
			return errAuthentication
		}
		time.Sleep(time.Until(c.mutedUntil))
		c.awaitRoom(ahead)
	}
}

// awaitRoom holds back a producer while the write path is behind. If a write of franz-go blocks for 10 s, it closes the
// connection and sends everything again, also what is being uploaded. So its few requests in flight are read meanwhile.
func (c *connection) awaitRoom(ahead *memory.ReadAhead) {
	writer := c.broker.writer
	if writer.IsBehindWith(&c.sender) && c.software().isFranzGo() {
		ahead.Start()
		defer ahead.Stop()
	}
	writer.AwaitRoom(&c.sender, c.unmuted)
}

// requestHeaderBytes covers the API key, the version and the correlation ID.
const requestHeaderBytes = 8

// handle decodes a request, and calls its handler from the API table.
func (c *connection) handle(ctx context.Context, frame []byte, lease *memory.Lease) (*pendingResponse, error) {
	if c.login.bare {
		return c.login.bareStep(ctx, frame)
	}
	header := kbin.Reader{Src: frame}
	received := time.Now()
	key := header.Int16()
	version := header.Int16()
	id := header.Int32()
	entry, ok := c.broker.apis[key]
	if !ok || (c.forwardedFor != nil && !crossesLinks(key)) {
		return nil, protocolErrorf("unsupported API key %d (%s)", key, kmsg.NameForKey(key))
	}
	user, err := c.login.admit(kmsg.Key(key), &entry)
	if err != nil {
		return nil, err
	}
	request := kmsg.RequestForKey(key)
	if version < entry.min || version > entry.max {
		if key != apiVersionsKey {
			return nil, protocolErrorf("unsupported version %d of %s; supported versions are %d to %d",
				version, kmsg.NameForKey(key), entry.min, entry.max)
		}
		request.SetVersion(0) // a newer client retries with a version that this response lists
		return &pendingResponse{request: request, id: id, response: readyResponse(c.broker.unsupportedVersion())}, nil
	}
	request.SetVersion(version)
	client := header.NullableString()
	if request.IsFlexible() {
		for n := header.Uvarint(); n > 0 && header.Ok(); n-- { // tags of the header, which nobody uses
			header.Uvarint()
			header.Span(int(header.Uvarint()))
		}
	}
	if !header.Ok() {
		return nil, protocolErrorf("truncated %s request header", kmsg.NameForKey(key))
	}
	if err := decode(ctx, request, header.Src, lease); err != nil {
		return nil, err
	}
	c.recognize(kmsg.Key(key), version)
	c.noteUse(kmsg.Key(key))
	c.moveTransactor(request)
	if c.returnsNewcomer(request) {
		c.reset()
		return nil, net.ErrClosed
	}
	if c.drops(request) {
		return &pendingResponse{request: request, id: id}, nil
	}
	if lacksResponse(request) {
		c.unacknowledged.Store(true)
		defer c.renewFinishDeadline()
	}
	r := &call{
		Request:  request,
		clientID: text(client),
		size:     frameSizeBytes + len(frame),
		conn:     c,
		lease:    lease,
		guard:    c.login.guard,
		user:     user,
		needs:    entry.needs,
	}
	r.lookup.Request = r
	latency := c.broker.metrics.requests.WithLabelValues(entry.name)
	response := c.broker.route(ctx, r, &entry)
	c.wakeLibrdkafka(kmsg.Key(key))
	return &pendingResponse{request: request, id: id, received: received, time: latency, response: response}, nil
}

// call is a request with its sender and its state.
type call struct {
	kmsg.Request
	clientID string
	size     int // on the wire
	conn     *connection
	lease    *memory.Lease
	lookup   cluster.Lookup
	created  int32  // partitions
	written  uint64 // the log index of its last change of a topic

	guard     *access.Guard // nil: it may do everything
	user      *access.Identity
	needs     needs
	lastAsked access.Right
}

// write sends the responses in the order of the requests. After an error it keeps draining the queue, because each request
// must release its memory.
func (c *connection) write() {
	var kept []byte
	for a := range c.responses {
		var response kmsg.Response
		if a.response != nil {
			response = a.response()
		}
		if response != nil && !c.withholds(a.request, response) {
			if a.time != nil {
				a.time.Observe(time.Since(a.received).Seconds())
			}
			kept = c.send(kept, a, response)
		}
		a.lease.Release()
		c.requestDone()
	}
}

// send writes a response, and returns the buffer for the next one.
func (c *connection) send(kept []byte, a *pendingResponse, response kmsg.Response) []byte {
	var parts net.Buffers
	out := kept[:0]
	if fetched, ok := response.(*read.Response); ok {
		defer fetched.Release()
		var size int
		out = appendHeader(out, a)
		parts, size = fetched.Buffers(out)
		binary.BigEndian.PutUint32(out, uint32(len(out)+size-frameSizeBytes))
	} else if out = appendResponse(out, a, response); out != nil {
		parts = net.Buffers{out}
	} else {
		c.broker.logger.Error("kafka: cannot encode a response; closing the connection", "request", kmsg.NameForKey(response.Key()))
		c.close()
	}
	_ = c.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
	if _, err := parts.WriteTo(c.conn); err != nil && !c.disconnected.Load() {
		c.close() // the reader ends too
	}
	if cap(out) > maxKeptBytes {
		return kept
	}
	return out
}

// maxKeptBytes is how large a buffer an idle connection may keep.
const maxKeptBytes = 64 << 10

// frameSizeBytes is the length of a frame's size prefix.
const frameSizeBytes = 4

// appendResponse appends the response with its size prefix. It returns nil if it has a string that the protocol cannot encode.
func appendResponse(out []byte, a *pendingResponse, response kmsg.Response) []byte {
	if bare, ok := response.(*bareMessage); ok {
		return kbin.AppendBytes(out, bare.content)
	}
	response.SetVersion(a.request.GetVersion())
	if out = response.AppendTo(appendHeader(out, a)); out == nil {
		return nil
	}
	binary.BigEndian.PutUint32(out, uint32(len(out)-frameSizeBytes))
	return out
}

// appendHeader leaves room for the size.
func appendHeader(out []byte, a *pendingResponse) []byte {
	out = append(out, make([]byte, frameSizeBytes)...)
	out = kbin.AppendInt32(out, a.id)
	if a.request.IsFlexible() && a.request.Key() != apiVersionsKey {
		out = append(out, 0) // no tags
	}
	return out
}

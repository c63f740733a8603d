package broker

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/memory"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/broker/internal/write"
	"github.com/cpnode/cpnode/internal/connlimit"
)

// maxPipelined requests of one connection are taken before the first is answered.
const maxPipelined = 64

// writeTimeout ends a connection whose client takes no answers.
const writeTimeout = 30 * time.Second

// connection is one client's. Requests are taken one after the other, and answered in that
// order; the records of one may still be on their way when the next is taken.
type connection struct {
	broker    *Broker
	conn      net.Conn
	listener  string // its name
	zone      string // of the client, by its subnet or the listener
	login     login
	allowance memory.Allowance
	answers   chan *answer
	greeted   bool          // a request was taken; for the reader alone
	ended     chan struct{} // closed when no more requests are read
	end       sync.Once
	throttle  throttle
	unmuted   chan struct{} // closed when the connection or the broker closes
	unmute    func()
	view      atomic.Pointer[cachedView]
	// forwardedFor is nil unless the connection is a link from another broker.
	forwardedFor *forwardedClient
	// These are for the writer alone. The first Fetch makes the consumer.
	consumer        *read.Consumer
	fetchMembership membershipCursor
	// These are for the reader alone.
	transactions transactionNumbers
	sendsOffsets bool // from AddOffsetsToTxn to the end of that transaction
	redirects    producerRedirects
	forwarder    forwarder
	sender       write.Sender
	mutedUntil   time.Time // the next request is not read before

	named        atomic.Pointer[software] // nil before ApiVersions
	disconnected atomic.Bool              // no more responses are sent
	kept         atomic.Bool              // its producer is served until the drain ends

	mu            sync.Mutex
	requests      int // so far
	unanswered    int
	endsWhenIdle  bool
	disconnecting *time.Timer // nil until disconnectUnlessUsed
}

// answer is what a request comes to. response waits until it is there; nil: none is sent.
type answer struct {
	request  kmsg.Request
	id       int32 // the client's number of the request
	lease    *memory.Lease
	came     time.Time
	time     prometheus.Observer // of its kind, until it is answered; nil: not measured
	response func() kmsg.Response
}

func newConnection(b *Broker, conn net.Conn) *connection {
	c := &connection{
		broker: b, conn: conn, answers: make(chan *answer, maxPipelined), ended: make(chan struct{}), unmuted: make(chan struct{}),
	}
	c.unmute = sync.OnceFunc(func() { close(c.unmuted) })
	return c
}

// finishTime is for requests that are on their way when a broker closes.
const finishTime = 200 * time.Millisecond

// finish lets the connection take no more requests, but for those on their way; all are answered.
func (c *connection) finish() {
	deadline := time.Now()
	if !c.kept.Load() { // that producer must find the connection closed, and not be rejected
		deadline = deadline.Add(finishTime)
	}
	_ = c.conn.SetReadDeadline(deadline)
	c.unmute()
}

// took and answered count requests. A connection without any may have to make room for another client.
func (c *connection) took() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests++
	if c.unanswered++; c.unanswered == 1 {
		connlimit.Busy(c.conn, true)
	}
}

func (c *connection) answered() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.unanswered--; c.unanswered == 0 {
		connlimit.Busy(c.conn, false)
		if c.endsWhenIdle {
			go c.disconnect() // closing a TLS connection may block
		}
	}
}

func (c *connection) close() {
	c.end.Do(func() { _ = c.conn.Close() })
	c.unmute()
}

// serve answers the client until it goes, or sends what it should not.
func (c *connection) serve(ctx context.Context) {
	var writing sync.WaitGroup
	writing.Go(c.write)
	err := c.read(ctx)
	c.forwarder.close()
	close(c.ended)
	c.unmute()
	close(c.answers)
	writing.Wait()
	if c.consumer != nil {
		c.consumer.Close()
	}
	if errors.Is(err, os.ErrDeadlineExceeded) && !c.greeted {
		Refuse(c.conn)
	}
	c.close()
	if strange, ok := errors.AsType[*strangeError](err); ok {
		c.broker.logger.Warn("kafka: a connection was closed", "client", c.conn.RemoteAddr().String(), "reason", strange.reason)
	}
}

// strangeError is about a client that is not, or not quite, one of Kafka.
type strangeError struct{ reason string }

func (e *strangeError) Error() string { return e.reason }

func strangef(format string, args ...any) error { return &strangeError{fmt.Sprintf(format, args...)} }

// read takes requests until one cannot be read.
func (c *connection) read(ctx context.Context) error {
	if guard := c.login.guard; guard != nil {
		if err := c.meet(ctx); err != nil {
			return err
		}
		defer guard.Watch(c.login.holds, c.close)()
	}
	in := bufio.NewReaderSize(c.conn, 4<<10)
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
		if err != nil {
			lease.Release()
			return err
		}
		a.lease, c.greeted = lease, true
		c.answers <- a // the writer takes all of them, whatever becomes of the connection
		if c.login.failed {
			return errNotLetIn
		}
		time.Sleep(time.Until(c.mutedUntil))
	}
}

// requestHeaderBytes are api key, version and the number of the request.
const requestHeaderBytes = 8

// handle has a request carried out, by the table of apis.
func (c *connection) handle(ctx context.Context, frame []byte, lease *memory.Lease) (*answer, error) {
	if c.login.bare {
		return c.login.bareStep(ctx, frame)
	}
	header, came := kbin.Reader{Src: frame}, time.Now()
	key, version, id := header.Int16(), header.Int16(), header.Int32()
	served, ok := c.broker.apis[key]
	if !ok || c.forwardedFor != nil && !crossesLinks(key) {
		return nil, strangef("unsupported API key %d (%s)", key, kmsg.NameForKey(key))
	}
	user, err := c.login.admit(&served)
	if err != nil {
		return nil, err
	}
	request := kmsg.RequestForKey(key)
	if version < served.min || version > served.max {
		if key != apiVersionsKey {
			return nil, strangef("unsupported version %d of %s; supported versions are %d to %d",
				version, kmsg.NameForKey(key), served.min, served.max)
		}
		request.SetVersion(0) // a newer client asks again with what this answer lists
		return &answer{request: request, id: id, response: now(c.broker.unsupportedVersion())}, nil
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
		return nil, strangef("truncated %s request header", kmsg.NameForKey(key))
	}
	if err := decode(ctx, request, header.Src, lease); err != nil {
		return nil, err
	}
	r := &call{
		Request:  request,
		clientID: text(client),
		size:     frameSizeBytes + len(frame),
		conn:     c,
		lease:    lease,
		guard:    c.login.guard,
		user:     user,
		needs:    served.needs,
	}
	r.lookup.Request = r
	latency := c.broker.metrics.requests.WithLabelValues(served.name)
	response := c.broker.route(ctx, r, &served)
	c.wakeLibrdkafka(kmsg.Key(key))
	return &answer{request: request, id: id, came: came, time: latency, response: response}, nil
}

// call is a request with who sent it.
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

// write sends the answers in the order of the requests. After an error it goes on without
// sending: what was taken must be let go of.
func (c *connection) write() {
	var kept []byte
	for a := range c.answers {
		var response kmsg.Response
		if a.response != nil {
			response = a.response()
		}
		if response != nil {
			if a.time != nil {
				a.time.Observe(time.Since(a.came).Seconds())
			}
			kept = c.send(kept, a, response)
		}
		a.lease.Release()
		c.answered()
	}
}

// send writes an answer, and returns the buffer for the next one.
func (c *connection) send(kept []byte, a *answer, response kmsg.Response) []byte {
	var parts net.Buffers
	out := kept[:0]
	if fetched, ok := response.(*read.Response); ok {
		defer fetched.Release()
		var size int
		out = appendHeader(out, a)
		parts, size = fetched.Buffers(out)
		binary.BigEndian.PutUint32(out, uint32(len(out)+size-frameSizeBytes))
	} else if out = appendAnswer(out, a, response); out != nil {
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

// frameSizeBytes begin a frame, and say how many follow.
const frameSizeBytes = 4

// appendAnswer is the answer with its size before it; nil if it has a string that the protocol cannot carry.
func appendAnswer(out []byte, a *answer, response kmsg.Response) []byte {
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
func appendHeader(out []byte, a *answer) []byte {
	out = append(out, make([]byte, frameSizeBytes)...)
	out = kbin.AppendInt32(out, a.id)
	if a.request.IsFlexible() && a.request.Key() != apiVersionsKey {
		out = append(out, 0) // no tags
	}
	return out
}

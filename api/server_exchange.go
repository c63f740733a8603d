package api

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/base/budget"
	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/internal/net/compression"
	"github.com/cpnode/cpnode/ops"
)

// buffers hold the request body and response body of one call. They are pooled.
type buffers struct {
	in, out []byte
	// memory is the call's share of the budget for requests.
	memory budget.Part
}

// maxPooledBytes is the largest buffer that is reused, so that a rare large body does not stay in memory for good.
const maxPooledBytes = 256 << 10

var bufferPool = sync.Pool{New: func() any { return new(buffers) }}

func (b *buffers) release() {
	b.memory.Release()
	if cap(b.in) > maxPooledBytes || cap(b.out) > maxPooledBytes {
		return
	}
	bufferPool.Put(b)
}

// serveOperation serves one call of an operation.
func (s *Server) serveOperation(w http.ResponseWriter, r *http.Request, op *operation) {
	started := time.Now()
	m := s.embedded.metrics
	m.inFlight.Inc()
	defer m.inFlight.Dec()
	b := bufferPool.Get().(*buffers)
	b.memory = s.embedded.memory.Part()
	defer b.release()
	c := wireCall{op: op}
	a := s.respond(w, r, &c, b)
	op.observe(started, a.code)
	s.setLeader(w.Header()) // the call may have waited through an election
	setInfo(w.Header(), &c, a)
	if len(w.Header()[protocol.HeaderCluster]) > 0 {
		w.Header().Set(protocol.HeaderClock, s.clock.now())
	}
	addChallenge(w, r, a.code)
	s.compressResponse(w, r, &c, &a)
	send(w, c.out, a)
}

// respond parses the request into c, and executes it on this node or forwards it to the leader. A forwarded body is passed on without
// being decoded.
func (s *Server) respond(w http.ResponseWriter, r *http.Request, c *wireCall, b *buffers) wireResponse {
	if rejection := s.parse(w, r, c, b); rejection != nil {
		return errorResponse(c.out, b.out[:0], rejection)
	}
	if rejection := s.embedded.checkLevelIsServed(c.op); rejection != nil {
		return errorResponse(c.out, b.out[:0], rejection)
	}
	if !s.embedded.mustForward(c.op, c.read) {
		a := s.embedded.executeCall(r.Context(), c, b.out[:0])
		b.out = a.body
		if !a.leaderChanged {
			return a
		}
	}
	a, err := s.embedded.forward(r.Context(), c)
	if err != nil {
		return errorResponse(c.out, b.out[:0], s.embedded.toOpsError(c.op, err))
	}
	return a
}

// checkLevelIsServed sends clients to another node while the cluster's feature level is too low for this release. The operations on the
// cluster itself remain available, because the remedy needs them.
func (e *Embedded) checkLevelIsServed(op *operation) *ops.Error {
	if e.node.FeatureLevel() >= ops.PreviousFeatureLevel || strings.HasPrefix(op.name, "cluster-") {
		return nil
	}
	if notReady := e.node.Ready(); problem.CodeOf(notReady, "") == problem.LevelTooLow {
		return ops.Errorf(ops.NoLeader, "%v", notReady)
	}
	return nil
}

// parse fills c from the request's headers, query and body, and authenticates the caller. It leaves the body undecoded. The formats
// come first, because an error must be sent in the right one too.
func (s *Server) parse(w http.ResponseWriter, r *http.Request, c *wireCall, b *buffers) (rejection *ops.Error) {
	var acceptErr *ops.Error
	c.in, rejection = protocol.BodyFormat(r.Header)
	c.out, acceptErr = protocol.AnswerFormat(r.Header, c.in)
	if rejection = cmp.Or(rejection, acceptErr); rejection != nil {
		return rejection
	}
	if level := r.Header.Get(protocol.HeaderBroker); level != "" {
		c.fromBroker = true
		if rejection := s.embedded.checkBrokerLevel(level); rejection != nil {
			return rejection
		}
	}
	var err error
	// The login comes before the body is read, so that an unauthenticated client cannot use up the budget for requests.
	if c.identity, err = s.identify(r); err == nil {
		c.read, err = protocol.ParseQuery(r.URL.RawQuery, c.op.write)
	}
	if err != nil {
		rejection, _ = protocol.ErrorFor(err)
		return rejection
	}
	if c.body, rejection = s.readBody(w, r, b); rejection != nil {
		return rejection
	}
	if c.in == wire.JSON {
		// JSON between systems is UTF-8 (RFC 8259). Converting UTF-16 could grow the body beyond its limit.
		if bytes.HasPrefix(c.body, []byte("\xff\xfe")) || bytes.HasPrefix(c.body, []byte("\xfe\xff")) {
			return ops.Errorf(ops.InvalidRequest, "body: is UTF-16: save it as UTF-8")
		}
		c.body = bytes.TrimPrefix(c.body, []byte("\ufeff"))
	}
	return s.rejectDelayed(r)
}

// readBody reads a request's body into b, within the limit for one request and the budget for all.
func (s *Server) readBody(w http.ResponseWriter, r *http.Request, b *buffers) (body []byte, rejection *ops.Error) {
	limit := int64(s.embedded.limits.RequestBytes)
	err := error(&http.MaxBytesError{Limit: limit})
	if r.ContentLength <= limit {
		b.in, err = b.memory.ReadAll(http.MaxBytesReader(w, r.Body, limit), b.in, r.ContentLength)
	}
	_, tooLarge := errors.AsType[*http.MaxBytesError](err)
	switch {
	case err == nil && r.Header.Get("Content-Encoding") == compression.Name:
		return s.decompressRequest(b.in, b)
	case err == nil:
		return b.in, nil
	case tooLarge:
		return nil, ops.Errorf(ops.RequestTooLarge, "body: more than %d bytes", limit)
	case errors.Is(err, budget.ErrSpent):
		return nil, ops.Errorf(ops.Overloaded, "%v", err)
	}
	return nil, ops.Errorf(ops.InvalidRequest, "body: %v", err)
}

// setInfo sets the headers from which a client fills its Info.
func setInfo(h http.Header, c *wireCall, a wireResponse) {
	switch {
	case c.op.write:
		if a.info.Index > 0 {
			h.Set(protocol.HeaderIndex, strconv.FormatUint(a.info.Index, 10))
		}
	case a.code == "":
		h.Set(protocol.HeaderAppliedIndex, strconv.FormatUint(a.info.AppliedIndex, 10))
		h.Set(protocol.HeaderStaleness, strconv.FormatInt(protocol.Millis(a.info.Staleness), 10))
	}
}

// retryAfter is one second, the shortest time that the header can express.
const retryAfter = "1"

// send writes a response with its status.
func send(w http.ResponseWriter, f wire.Format, a wireResponse) {
	h := w.Header()
	status := http.StatusOK
	if a.code != "" {
		status = protocol.Status(a.code)
	}
	if status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable {
		h.Set("Retry-After", retryAfter)
	}
	end := "" // JSON is also read in terminals
	if f == wire.JSON && !a.compressed {
		end = "\n"
	}
	h.Set("Content-Type", protocol.MediaTypes[f])
	h.Set("Content-Length", strconv.Itoa(len(a.body)+len(end)))
	w.WriteHeader(status)
	_, _ = w.Write(a.body) // fails when the client has gone
	_, _ = io.WriteString(w, end)
}

func (s *Server) setLeader(h http.Header) {
	if leader := s.embedded.node.LeaderID(); leader != "" {
		h.Set(protocol.HeaderLeader, leader)
	}
}

// setCommon sets the headers that every response has.
func (s *Server) setCommon(h http.Header) {
	s.setLeader(h)
	h.Set(protocol.HeaderNode, s.embedded.id)
	h.Set(protocol.HeaderFeatureLevel, strconv.FormatUint(s.embedded.node.FeatureLevel(), 10))
}

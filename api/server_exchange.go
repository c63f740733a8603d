package api

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/budget"
	"github.com/cpnode/cpnode/internal/textfile"
	"github.com/cpnode/cpnode/ops"
)

// buffers are the bodies of one exchange, kept for the next.
type buffers struct {
	in, out []byte
	memory  budget.Part // of the exchange under way
}

// keptBytes is the largest buffer that is kept: a rare large body must not stay in
// memory for ever.
const keptBytes = 256 << 10

var bufferPool = sync.Pool{New: func() any { return new(buffers) }}

func (b *buffers) release() {
	b.memory.Release()
	if cap(b.in) > keptBytes || cap(b.out) > keptBytes {
		return
	}
	bufferPool.Put(b)
}

// operation answers a request for one operation.
func (s *Server) operation(w http.ResponseWriter, r *http.Request, op *operation) {
	started := time.Now()
	m := s.embedded.metrics
	m.inFlight.Inc()
	defer m.inFlight.Dec()
	b := bufferPool.Get().(*buffers)
	b.memory = s.embedded.memory.Part()
	defer b.release()
	c := wireCall{op: op}
	a := s.answer(w, r, &c, b)
	op.done(started, a.code)
	s.setLeader(w.Header()) // the call may have waited through an election
	setInfo(w.Header(), &c, a)
	if len(w.Header()[protocol.HeaderCluster]) > 0 {
		w.Header().Set(protocol.HeaderClock, s.clock.now())
	}
	challenge(w, r, a.code)
	s.compressResponse(w, r, &c, &a)
	send(w, c.out, a)
}

// answer reads the request into c, and carries it out here or on the leader.
func (s *Server) answer(w http.ResponseWriter, r *http.Request, c *wireCall, b *buffers) wireAnswer {
	if refused := s.parse(w, r, c, b); refused != nil {
		return failed(c.out, b.out[:0], refused)
	}
	if !s.embedded.elsewhere(c.op, c.read) {
		a := s.embedded.executeCall(r.Context(), c, b.out[:0])
		b.out = a.body
		if !a.moved {
			return a
		}
	}
	a, err := s.embedded.forward(r.Context(), c)
	if err != nil {
		return failed(c.out, b.out[:0], s.embedded.explain(c.op, err))
	}
	return a
}

// parse takes a request apart, up to the fields in its body. The formats come
// first: they are those of a refusal too.
func (s *Server) parse(w http.ResponseWriter, r *http.Request, c *wireCall, b *buffers) (refused *ops.Error) {
	var refusedAccept *ops.Error
	c.in, refused = protocol.BodyFormat(r.Header)
	c.out, refusedAccept = protocol.AnswerFormat(r.Header, c.in)
	if refused = cmp.Or(refused, refusedAccept); refused != nil {
		return refused
	}
	var err error
	if c.by, err = s.identify(r); err == nil { // before the body takes memory
		c.read, err = protocol.ParseQuery(r.URL.RawQuery, c.op.write)
	}
	if err == nil && (c.op.write || c.op.audited) {
		err = s.hosts.checkChange(r, c.by)
	}
	if err != nil {
		refused, _ = protocol.ErrorFor(err)
		return refused
	}
	if c.body, refused = s.readBody(w, r, b); refused != nil {
		return refused
	}
	if c.in == wire.JSON {
		if c.body, err = textfile.Text(c.body); err != nil {
			return ops.Errorf(ops.InvalidRequest, "body: %v", err)
		}
	}
	return s.refuseDelayed(r)
}

func (s *Server) readBody(w http.ResponseWriter, r *http.Request, b *buffers) (body []byte, refused *ops.Error) {
	limit := int64(s.embedded.limits.RequestBytes)
	err := error(&http.MaxBytesError{Limit: limit})
	if r.ContentLength <= limit {
		b.in, err = b.memory.ReadAll(http.MaxBytesReader(w, r.Body, limit), b.in, r.ContentLength)
	}
	_, tooLarge := errors.AsType[*http.MaxBytesError](err)
	switch {
	case err == nil:
		return b.in, nil
	case tooLarge:
		return nil, ops.Errorf(ops.RequestTooLarge, "body: more than %d bytes", limit)
	case errors.Is(err, budget.ErrSpent):
		return nil, ops.Errorf(ops.Overloaded, "%v", err)
	}
	return nil, ops.Errorf(ops.InvalidRequest, "body: %v", err)
}

func setInfo(h http.Header, c *wireCall, a wireAnswer) {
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

// retryAfter is the shortest time that the header can say.
const retryAfter = "1"

// send writes an answer with its status.
func send(w http.ResponseWriter, f wire.Format, a wireAnswer) {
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

// setCommon sets what every answer carries.
func (s *Server) setCommon(h http.Header) {
	s.setLeader(h)
	h.Set(protocol.HeaderNode, s.embedded.id)
	h.Set(protocol.HeaderFeatureLevel, strconv.FormatUint(s.embedded.node.FeatureLevel(), 10))
}

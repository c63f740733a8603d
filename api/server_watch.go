package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
)

const (
	watchMediaType = "text/event-stream"
	// maxBehind is how many of the events since its connection a client may lag. Beyond that it is disconnected, and can resume where
	// it was.
	maxBehind = 10_000
)

// watch streams changes as server-sent events. It ends if the client disconnects, lags too far or loses its permission. It also ends if
// the node stops or loses its leader, so that the client moves to a node that still gets changes.
func (s *Server) watch(w http.ResponseWriter, r *http.Request) {
	identity := s.admit(w, r, forObservers)
	if identity == nil {
		return
	}
	isRestricted := func() bool { return isRestrictedObserver(s.embedded.guard, identity, ops.ResourceTopic) }
	if isRestricted() {
		s.reject(w, r, errRestricted(identity, r.URL.Path))
		return
	}
	started := time.Now()
	m := s.embedded.watches
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.closing, cancel)()
	allowed := func() bool { return s.embedded.hasClusterPermission(identity, forObservers) && !isRestricted() }
	defer s.embedded.guard.Watch(allowed, cancel)()
	from, err := watchFrom(r)
	if err == nil {
		err = s.checkCanWatch()
	}
	var events []ops.WatchEvent
	watcher := s.embedded.newWatcher(from)
	defer watcher.close()
	if err == nil {
		events, err = watcher.next(ctx)
	}
	if err != nil {
		e, expected := protocol.ErrorFor(err)
		if !expected {
			s.embedded.logger.Error("a watch failed", "error", err)
		}
		m.requests.observe(started, e.Code)
		send(w, wire.JSON, errorResponse(wire.JSON, nil, e))
		return
	}
	m.requests.observe(started, "")
	s.stream(ctx, w, watcher, events, allowed)
}

// stream sends the first events, and then all that follow, for as long as the client has its permission.
func (s *Server) stream(ctx context.Context, w http.ResponseWriter, watcher *watcher, events []ops.WatchEvent, allowed func() bool) {
	stream, err := s.openEventStream(w)
	for err == nil && allowed() {
		if err = stream.send(events); err != nil {
			break
		}
		if watcher.behind > s.maxBehind {
			s.embedded.watches.closed.Inc()
			_ = stream.comment(fmt.Sprintf("closed: lagging by %d events", watcher.behind)) // fails when the client has gone
			return
		}
		if err = s.awaitEvents(ctx, stream, watcher); err == nil {
			events, err = watcher.next(ctx)
		}
	}
	s.embedded.logger.Debug("a watch ended", "error", err)
}

// awaitEvents blocks until there may be more events. Meanwhile it sends heartbeats, and fails if the node is no longer ready.
func (s *Server) awaitEvents(ctx context.Context, stream *eventStream, watcher *watcher) error {
	for {
		beat, cancel := context.WithTimeout(ctx, s.heartbeat)
		err := watcher.wait(beat)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
			return err
		}
		if err := errors.Join(s.checkCanWatch(), stream.comment("")); err != nil {
			return err
		}
	}
}

// checkCanWatch returns an error if this node is not ready, and might thus miss changes.
func (s *Server) checkCanWatch() error {
	if notReady := s.embedded.node.Ready(); notReady != nil {
		return ops.Errorf(ops.NoLeader, "this node is not ready: %v", notReady)
	}
	return nil
}

// watchFrom returns the index after which a request wants changes, which is 0 by default.
func watchFrom(r *http.Request) (from uint64, err error) {
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return 0, ops.Errorf(ops.InvalidRequest, "query: %v", err)
	}
	for name, given := range values {
		if name != protocol.ParamFromIndex || len(given) > 1 {
			return 0, ops.Errorf(ops.InvalidRequest, "%q: a watch accepts one %s", name, protocol.ParamFromIndex)
		}
	}
	text := values.Get(protocol.ParamFromIndex)
	name := protocol.ParamFromIndex
	if last := r.Header.Get(protocol.HeaderLastEventID); last != "" {
		name = protocol.HeaderLastEventID
		text = last
	}
	if text == "" && !values.Has(protocol.ParamFromIndex) {
		return 0, nil
	}
	if from, err = strconv.ParseUint(text, 10, 63); err != nil {
		return 0, ops.Errorf(ops.InvalidRequest, "%s: must be an integer >= 0", name)
	}
	return from, nil
}

// eventStream writes server-sent events.
type eventStream struct {
	deadlineWriter
	buf []byte
}

// openEventStream begins the response. Each write then has its own deadline, instead of one for the whole response.
func (s *Server) openEventStream(w http.ResponseWriter) (*eventStream, error) {
	stream := &eventStream{deadlineWriter: deadlineWriter{w, http.NewResponseController(w), s.heartbeat + protocol.WatchStall}}
	h := w.Header()
	h.Set("Content-Type", watchMediaType)
	h.Set("Cache-Control", "no-store")
	h.Set(protocol.HeaderHeartbeat, strconv.FormatInt(protocol.Millis(s.heartbeat), 10))
	w.WriteHeader(http.StatusOK)
	return stream, stream.comment("")
}

// send writes events. Those after which a client can resume carry their index as their id.
func (s *eventStream) send(events []ops.WatchEvent) error {
	for i := range events {
		e := &events[i]
		s.buf = append(s.buf[:0], "event: "+e.Kind+"\n"...)
		if e.Kind == ops.WatchChange || e.Kind == ops.WatchResetEnd {
			s.buf = append(strconv.AppendInt(append(s.buf, "id: "...), e.Index, 10), '\n')
		}
		var err error
		if s.buf, err = wire.Append(wire.JSON, append(s.buf, "data: "...), e); err != nil {
			return err
		}
		s.buf = append(s.buf, "\n\n"...)
		if _, err := s.Write(s.buf); err != nil {
			return err
		}
	}
	return s.control.Flush()
}

// comment writes a comment line, which clients skip. An empty one is a heartbeat.
func (s *eventStream) comment(text string) error {
	_, err := io.WriteString(s, ": "+text+"\n\n")
	return errors.Join(err, s.control.Flush())
}

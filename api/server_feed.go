package api

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
)

const (
	// maxFeedStaleness is how old a node's state may be for it to feed brokers.
	maxFeedStaleness = 5 * time.Second
	// unfitBeats in a row end a feed: one may be an election.
	unfitBeats = 2
)

// brokerFeed answers GET with this node's offer, and POST with the feed.
func (s *Server) brokerFeed(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPost { // or a refusal would wait for the end of the body
		w.Header().Set("Connection", "close")
	}
	// The feed has the verifiers of all users, which otherwise only a backup shows.
	by := s.admit(w, r, forBrokers)
	if by == nil {
		return
	}
	err := s.embedded.demand(by, forAdministrators)
	if err == nil {
		err = s.checkCanFeed()
	}
	switch {
	case err != nil:
	case r.Method == http.MethodPost:
		err = s.serveFeed(w, r, by)
	default:
		err = s.offerFeed(w, r)
	}
	if err != nil {
		s.refuse(w, r, err)
	}
}

func (s *Server) checkCanFeed() error {
	if s.embedded.optional.staleness() > maxFeedStaleness && s.embedded.node.Ready() == nil {
		return ops.Errorf(ops.NoLeader, "this node's state is more than %s old", maxFeedStaleness)
	}
	return s.checkCanWatch()
}

func (s *Server) offerFeed(w http.ResponseWriter, r *http.Request) error {
	e := s.embedded
	rack, err := e.zone(r.Context())
	if err == nil {
		sendJSON(w, http.StatusOK, feedOffer{e.clusterID(), int64(e.node.FeatureLevel()), e.node.LeaderID() == e.id, rack})
	}
	return err
}

// serveFeed returns an error only before the answer has begun.
func (s *Server) serveFeed(w http.ResponseWriter, r *http.Request, by *access.Identity) error {
	read, err := protocol.ParseQuery(r.URL.RawQuery, false)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.closing, cancel)()
	e := s.embedded
	control := http.NewResponseController(w)
	stream := feedStream{server: s, feed: e.newFeed(), requests: make(chan *brokerFrame),
		out:     deadlineWriter{w, control, protocol.WatchStall},
		allowed: func() bool { return e.meets(by, forBrokers) && e.meets(by, forAdministrators) }}
	first, err := stream.feed.next(ctx, read.MinIndex)
	if err == nil { // by the state that was waited for
		err = errors.Join(e.demand(by, forBrokers), e.demand(by, forAdministrators),
			control.EnableFullDuplex(), control.SetReadDeadline(time.Time{}))
	}
	if err != nil {
		return err
	}
	e.watches.feeds.Inc()
	defer e.watches.feeds.Dec()
	w.Header().Set("Content-Type", feedMediaType)
	var reading sync.WaitGroup
	reading.Go(func() {
		defer cancel()
		stream.read(ctx, r.Body)
	})
	e.logger.Debug("a broker feed ended", "error", stream.run(ctx, &first))
	cancel()
	_ = control.SetReadDeadline(time.Now()) // ends the read; it fails if the connection has ended
	reading.Wait()
	return nil
}

// feedStream is the connection of a feed.
type feedStream struct {
	server   *Server
	feed     *feed
	allowed  func() bool
	requests chan *brokerFrame
	out      deadlineWriter
	buf      []byte
	unfit    int // beats in a row
}

// read takes the broker's frames until one is missing or malformed.
func (s *feedStream) read(ctx context.Context, body io.Reader) {
	strangers := &s.server.embedded.strangers
	defer strangers.set(s.feed, note{})
	for {
		request := &brokerFrame{}
		frame, err := readFrame(body, maxBrokerFrameBytes)
		if err != nil || wire.DecodeAnswer(wire.Msgpack, frame, request) != nil { // a newer broker may say more
			return
		}
		if len(request.Strangers) > 0 {
			strangers.set(s.feed, note{request.Strangers, request.MoreStrangers})
		}
		select {
		case s.requests <- request:
		case <-ctx.Done():
			return
		}
	}
}

// run sends frames until the broker goes or loses its permissions, or another node serves it better.
func (s *feedStream) run(ctx context.Context, first *feedFrame) error {
	beats := time.NewTicker(feedBeat)
	defer beats.Stop()
	beat := false
	err := s.send(first)
	for err == nil {
		moved := s.server.embedded.node.Moved()
		var frame feedFrame
		if frame, err = s.feed.next(ctx, 0); err != nil {
			break
		}
		if beat || !frame.empty() {
			err = s.send(&frame)
		}
		if err == nil && !s.feed.more {
			beat, err = s.wait(ctx, moved, beats.C)
		}
	}
	return err
}

// send asks for the permissions after the frame was read, so that none goes out that is newer than their revocation.
func (s *feedStream) send(frame *feedFrame) (err error) {
	if !s.allowed() {
		return errors.New("the broker has lost its permissions")
	}
	if s.buf, err = writeFrame(&s.out, s.buf, frame); err != nil {
		return err
	}
	return s.out.control.Flush()
}

// wait returns when there may be something to send, and says whether a heartbeat is due.
func (s *feedStream) wait(ctx context.Context, moved <-chan struct{}, beats <-chan time.Time) (beat bool, err error) {
	select {
	case <-moved:
	case <-s.feed.changes.More:
	case request := <-s.requests:
		s.feed.subscribe(request)
	case <-ctx.Done():
		return false, ctx.Err()
	case <-beats:
		if err = s.server.checkCanFeed(); err == nil {
			s.unfit = 0
		} else if s.unfit++; s.unfit >= unfitBeats {
			return false, err
		}
		return true, nil
	}
	return false, nil
}

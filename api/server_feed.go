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
	// maxUnfitHeartbeats ends a feed if the node is not ready at that many heartbeats in a row. A single one may be just an election.
	maxUnfitHeartbeats = 2
)

// brokerFeed responds to GET with this node's offer, and to POST with the feed.
func (s *Server) brokerFeed(w http.ResponseWriter, r *http.Request) {
	// Otherwise net/http would wait for the end of the endless body before it sent a rejection.
	if r.Method == http.MethodPost {
		w.Header().Set("Connection", "close")
	}
	// The feed has the password verifiers of all users, which otherwise only a backup shows. So it needs both permissions.
	identity := s.admit(w, r, forBrokers)
	if identity == nil {
		return
	}
	err := s.embedded.requireClusterPermission(identity, forAdministrators, r.URL.Path)
	if err == nil {
		err = s.checkCanFeed(r.Header.Get(protocol.HeaderFeatureLevel))
	}
	switch {
	case err != nil:
	case r.Method == http.MethodPost:
		err = s.serveFeed(w, r, identity)
	default:
		err = s.offerFeed(w, r)
	}
	if err != nil {
		s.reject(w, r, err)
	}
}

// checkCanFeed returns an error if this node's state is too old to feed a broker, or if the broker supports less than the cluster's
// feature level.
func (s *Server) checkCanFeed(brokerLevel string) error {
	if rejection := s.embedded.checkBrokerLevel(brokerLevel); rejection != nil {
		return rejection
	}
	if s.embedded.node.Staleness() > maxFeedStaleness && s.embedded.node.Ready() == nil {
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

// serveFeed streams the feed until it ends. It returns an error only before the response has begun.
func (s *Server) serveFeed(w http.ResponseWriter, r *http.Request, identity *access.Identity) error {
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
		out: deadlineWriter{w, control, protocol.WatchStall}, brokerLevel: r.Header.Get(protocol.HeaderFeatureLevel),
		allowed: func() bool {
			return e.hasClusterPermission(identity, forBrokers) && e.hasClusterPermission(identity, forAdministrators)
		}}
	first, err := stream.feed.nextFrame(ctx, read.MinIndex)
	if err == nil {
		// The wait may have brought newer ACLs, so the permissions are checked again.
		err = errors.Join(e.requireClusterPermission(identity, forBrokers, r.URL.Path),
			e.requireClusterPermission(identity, forAdministrators, r.URL.Path),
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
	// This interrupts the reading goroutine. It fails only if the connection has ended, which does the same.
	_ = control.SetReadDeadline(time.Now())
	reading.Wait()
	return nil
}

// feedStream is the connection of a feed. One goroutine runs read, and passes the broker's frames through requests to the one that runs
// run. Only that one changes feed.
type feedStream struct {
	server   *Server
	feed     *feed
	allowed  func() bool
	requests chan *brokerFrame
	out      deadlineWriter
	buf      []byte
	// brokerLevel is the header with the highest feature level that the broker supports.
	brokerLevel string
	// unfit counts the consecutive heartbeats at which the node was not ready.
	unfit int
}

// read receives the broker's frames until the body ends or one is malformed.
func (s *feedStream) read(ctx context.Context, body io.Reader) {
	strangers := &s.server.embedded.feedClients
	defer strangers.set(s.feed, anonymousClients{})
	for {
		request := &brokerFrame{}
		frame, err := readFrame(body, maxBrokerFrameBytes)
		// The lenient decoder is used, because a newer broker may send more fields.
		if err != nil || wire.DecodeAnswer(wire.Msgpack, frame, request) != nil {
			return
		}
		if len(request.Strangers) > 0 {
			strangers.set(s.feed, anonymousClients{request.Strangers, request.MoreStrangers})
		}
		select {
		case s.requests <- request:
		case <-ctx.Done():
			return
		}
	}
}

// run sends frames until the broker disconnects or loses its permissions, or this node becomes too stale.
func (s *feedStream) run(ctx context.Context, first *feedFrame) error {
	beats := time.NewTicker(feedHeartbeat)
	defer beats.Stop()
	beat := false
	err := s.send(first)
	for err == nil {
		// The channel is taken before the state is read, so a change in between is not missed.
		moved := s.server.embedded.node.Moved()
		var frame feedFrame
		if frame, err = s.feed.nextFrame(ctx, 0); err != nil {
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

// send writes a frame. It checks the permissions after the frame was read from the state, so a broker never gets anything that is newer
// than their revocation.
func (s *feedStream) send(frame *feedFrame) (err error) {
	if !s.allowed() {
		return errors.New("the broker has lost its permissions")
	}
	if s.buf, err = writeFrame(&s.out, s.buf, frame); err != nil {
		return err
	}
	return s.out.control.Flush()
}

// wait blocks until there may be something to send, and reports whether a heartbeat is due.
func (s *feedStream) wait(ctx context.Context, moved <-chan struct{}, beats <-chan time.Time) (beat bool, err error) {
	select {
	case <-moved:
	case <-s.feed.changes.More:
	case request := <-s.requests:
		s.feed.subscribe(request)
	case <-ctx.Done():
		return false, ctx.Err()
	case <-beats:
		err := s.server.checkCanFeed(s.brokerLevel)
		if err == nil {
			s.unfit = 0
			return true, nil
		}
		s.unfit++
		if s.unfit >= maxUnfitHeartbeats {
			return false, err
		}
		return true, nil
	}
	return false, nil
}

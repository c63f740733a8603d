// Package link forwards the requests of clients from one broker to another.
//
// A [Link] carries the requests of one client connection to one coordinator, which serves it like that client's own connection.
// So requests stay in order, a JoinGroup that waits holds up nobody else, and the coordinator checks the client's permissions.
// Each client connection has a [Set] of links. A broker has one [Network], which dials and accepts links.
// Package peerlink does the handshake and the encryption.
package link

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/memory"
)

const (
	// maxIdle is how long an idle link is reused. The coordinator may have evicted an older one.
	maxIdle = 30 * time.Second
	// timeout bounds the sending of a request, the reading of a response, and the time between them except in a rebalance.
	timeout = 30 * time.Second
	// pollInterval is how often a request that waits checks that its coordinator may still respond.
	pollInterval = time.Second
)

// Client is the greeting of a link: the client for which it was opened. It is encoded with gob, so the names of its fields must
// stay the same across releases.
type Client struct {
	User access.Identity
	Addr string // host:port
	// IsLifeline marks a link that carries no requests, and has no client: see package lifeline.
	IsLifeline bool
}

// Set holds the links of one client connection. It is not safe for concurrent use.
type Set struct {
	network *Network
	byID    map[int32]*Link
}

// NewSet returns an empty set.
func (n *Network) NewSet() Set { return Set{network: n} }

// Find returns the link to a broker, or nil. It first closes the links that have been idle for too long, or whose brokers have
// left service.
func (s *Set) Find(brokerID int32) *Link {
	for id, l := range s.byID {
		if time.Since(l.lastUsed) > maxIdle || !l.IsPeerAlive() {
			s.Drop(id)
		}
	}
	return s.byID[brokerID]
}

// Dial adds a link to the PeerAddr of a broker for which Find has returned nil. It fails at once while the broker is known to be unreachable.
func (s *Set) Dial(ctx context.Context, to *cluster.Broker, client *Client) (*Link, error) {
	socket, err := s.network.dial(ctx, to, client)
	if err != nil {
		return nil, err
	}
	if s.byID == nil {
		s.byID = map[int32]*Link{}
	}
	l := &Link{network: s.network, socket: socket, in: bufio.NewReaderSize(socket, 512), to: *to}
	s.byID[to.ID] = l
	return l, nil
}

// Drop closes the link to a broker, which must be in the set.
func (s *Set) Drop(brokerID int32) {
	s.byID[brokerID].socket.Close()
	delete(s.byID, brokerID)
}

// Close closes all links.
func (s *Set) Close() {
	for id := range s.byID {
		s.Drop(id)
	}
}

// Link is a connection to another broker on behalf of one client. It carries one request at a time.
type Link struct {
	network  *Network
	socket   net.Conn
	in       *bufio.Reader
	to       cluster.Broker
	lastUsed time.Time
}

// IsPeerAlive reports whether the broker at the other end is in service, and has not registered anew since the link was dialed.
func (l *Link) IsPeerAlive() bool { return l.network.brokers.Alive(l.to.ID, l.to.Epoch) }

// IsPeerReachable is IsPeerAlive, and is also false if the last check of that broker has failed. It starts another check in the
// background, whose result a later call reports.
func (l *Link) IsPeerReachable() bool {
	return l.IsPeerAlive() && l.network.paths.Failure(&l.to) == nil
}

// Request is a client's request that is to be forwarded.
type Request struct {
	Body     kmsg.Request
	ClientID string
	// Lease is the memory of the request. It grows by that of the response.
	Lease *memory.Lease
	// AwaitsRebalance lifts the time limit of the response.
	AwaitsRebalance bool
	// Sent is called when the request has been written, so that the caller can free its memory during the wait.
	Sent func()
	// MayRespond is called every second during the wait, which ends with an error if it returns false.
	MayRespond func() bool
}

// RoundTrip sends a request and returns its response. The end of ctx closes the link. After an error the request may or may not
// have been served, and the link must not be used again, because a late response would be taken for that of the next request.
func (l *Link) RoundTrip(ctx context.Context, r Request) (kmsg.Response, error) {
	defer func() { l.lastUsed = time.Now() }()
	stop := context.AfterFunc(ctx, func() { l.socket.Close() })
	defer stop()
	l.socket.SetWriteDeadline(time.Now().Add(timeout))
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(r.ClientID))
	if _, err := l.socket.Write(formatter.AppendRequest(nil, r.Body, 0)); err != nil {
		return nil, err
	}
	r.Sent()
	if err := l.awaitResponse(&r); err != nil {
		return nil, err
	}
	return l.readResponse(ctx, &r)
}

// awaitResponse returns nil when the response begins to arrive.
func (l *Link) awaitResponse(r *Request) error {
	for began := time.Now(); ; {
		l.socket.SetReadDeadline(time.Now().Add(pollInterval))
		_, err := l.in.Peek(1)
		if !errors.Is(err, os.ErrDeadlineExceeded) || !r.MayRespond() {
			return err
		}
		if !r.AwaitsRebalance && time.Since(began) > timeout {
			return err
		}
	}
}

// readResponse reads and decodes a response, once there is memory for it.
func (l *Link) readResponse(ctx context.Context, r *Request) (kmsg.Response, error) {
	l.socket.SetReadDeadline(time.Now().Add(timeout))
	headerBytes := 4 // the correlation ID
	if r.Body.IsFlexible() {
		headerBytes++ // a broker sends no tagged fields
	}
	var size int32
	if err := binary.Read(l.in, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	if int(size) < headerBytes {
		return nil, fmt.Errorf("a response of %d bytes", size)
	}
	// The response is held three times: as it arrives, decoded, and encoded again. Grow fails only when ctx ends, which closes the
	// link. It may have waited, so the deadline is set anew.
	_ = r.Lease.Grow(ctx, 3*int64(size))
	l.socket.SetReadDeadline(time.Now().Add(timeout))
	frame := make([]byte, size)
	if _, err := io.ReadFull(l.in, frame); err != nil {
		return nil, err
	}
	response := r.Body.ResponseKind()
	if err := response.ReadFrom(frame[headerBytes:]); err != nil {
		return nil, err
	}
	return response, nil
}

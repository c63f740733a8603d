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
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/internal/peerlink"
	"github.com/cpnode/cpnode/ops"
)

// A link carries the requests of one client connection to one coordinator, which serves it like that client's own. So
// requests stay in order, a parked JoinGroup holds up nobody else, and the coordinator checks the client's permissions.

const (
	// maxLinkIdle is how long an idle link is reused. The coordinator may have evicted an older one.
	maxLinkIdle = 30 * time.Second
	// forwardTimeout bounds a request that does not wait for a rebalance.
	forwardTimeout = 30 * time.Second
	// coordinatorPoll is how often a request that waits checks that its coordinator is in service, and can be reached.
	coordinatorPoll = time.Second
)

// forwardedClient is the greeting of a link.
type forwardedClient struct {
	User access.Identity
	Addr string // host:port
}

type link struct {
	conn  net.Conn
	in    *bufio.Reader
	addr  string
	epoch int64 // of the coordinator
	used  time.Time
}

// linkTo returns the link of a client's connection to a coordinator, and closes those that are out of use.
func (b *Broker) linkTo(ctx context.Context, c *call, to *cluster.Broker) (*link, error) {
	f := &c.conn.forwarder
	for id, l := range f.links {
		if time.Since(l.used) > maxLinkIdle || !b.brokers.Alive(id, l.epoch) {
			l.conn.Close()
			delete(f.links, id)
		}
	}
	if l := f.links[to.ID]; l != nil {
		return l, nil
	}
	addr := to.PeerAddr
	if addr == "" && to.PeerKey != "" && !b.hasOwnAddress(c, to) {
		addr = net.JoinHostPort(to.Host, strconv.Itoa(int(to.Port)))
	}
	if addr == "" {
		return nil, errors.New("it has no such address: upgrade it, or give it an advertised address of its own")
	}
	client := forwardedClient{Addr: c.conn.clientAddr()}
	if c.user != nil {
		client.User = *c.user
	}
	if err := b.pathFailure(to, addr, false); err != nil {
		return nil, err
	}
	conn, err := b.peerKey.Dial(ctx, addr, to.PeerKey, &client)
	b.paths.note(to, addr, err)
	if err != nil {
		return nil, err
	}
	if f.links == nil {
		f.links = map[int32]*link{}
	}
	f.links[to.ID] = &link{conn: conn, in: bufio.NewReaderSize(conn, 512), addr: addr, epoch: to.Epoch}
	return f.links[to.ID], nil
}

func (f *forwarder) close() {
	for _, l := range f.links {
		l.conn.Close()
	}
}

// roundTrip sends a request and returns its response. The link is useless after an error.
func (l *link) roundTrip(ctx context.Context, c *call, mayRespond func() bool) (kmsg.Response, error) {
	defer func() { l.used = time.Now() }()
	defer context.AfterFunc(ctx, func() { l.conn.Close() })()
	l.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(c.clientID))
	if _, err := l.conn.Write(formatter.AppendRequest(nil, c.Request, 0)); err != nil {
		return nil, err
	}
	if r, joins := c.Request.(*kmsg.JoinGroupRequest); joins {
		c.detachJoin(r)
	}
	if err := l.awaitResponse(kmsg.Key(c.Key()), mayRespond); err != nil {
		return nil, err
	}
	return l.readResponse(ctx, c)
}

// awaitResponse returns when the response begins to arrive.
func (l *link) awaitResponse(key kmsg.Key, mayRespond func() bool) error {
	rebalances := key == kmsg.JoinGroup || key == kmsg.SyncGroup
	for began := time.Now(); ; {
		l.conn.SetReadDeadline(time.Now().Add(coordinatorPoll))
		_, err := l.in.Peek(1)
		if !errors.Is(err, os.ErrDeadlineExceeded) || !mayRespond() || (!rebalances && time.Since(began) > forwardTimeout) {
			return err
		}
	}
}

func (l *link) readResponse(ctx context.Context, c *call) (kmsg.Response, error) {
	l.conn.SetReadDeadline(time.Now().Add(forwardTimeout))
	header := 4 // the correlation ID
	if c.IsFlexible() {
		header++ // no tags
	}
	var size int32
	if err := binary.Read(l.in, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	if int(size) < header {
		return nil, fmt.Errorf("a response of %d bytes", size)
	}
	c.reserve(ctx, 0, 3*int(size)) // as it arrives, decoded, and encoded again
	l.conn.SetReadDeadline(time.Now().Add(forwardTimeout))
	frame := make([]byte, size)
	if _, err := io.ReadFull(l.in, frame); err != nil {
		return nil, err
	}
	response := c.ResponseKind()
	if err := response.ReadFrom(frame[header:]); err != nil {
		return nil, err
	}
	return response, nil
}

// beginsLink reports whether another broker has opened the connection, and takes its preface.
func beginsLink(in *bufio.Reader) bool {
	if first, _ := in.Peek(1); len(first) == 0 || first[0] != peerlink.Preface[0] || in.Buffered() != len(peerlink.Preface) {
		return false
	}
	preface, _ := in.Peek(len(peerlink.Preface)) // it is buffered
	return string(preface) == peerlink.Preface
}

// acceptLink goes on with a connection as that of the client whom the other broker names.
func (c *connection) acceptLink(ctx context.Context) error {
	b := c.broker
	client := &forwardedClient{}
	conn, err := b.peerKey.Accept(ctx, c.conn, b.brokers.HasPeerKey, client)
	if err != nil {
		return protocolErrorf("rejected a link from another broker: %v", err)
	}
	if client.User.Kind == access.Owner || client.User.Kind == access.Node {
		return protocolErrorf("rejected a link from another broker: no Kafka client is %s", client.User.Principal())
	}
	c.end.Do(func() {}) // the socket is no longer this one's to close
	forwarded := b.newConnectionAt(conn, c.login.listener, ops.Listener{Name: c.listener})
	forwarded.forwardedFor = client
	if b.guard != nil {
		forwarded.login.user.Store(&client.User)
	}
	b.open(forwarded)
	return nil
}

// clientAddr is where the client is, as far as this broker can tell.
func (c *connection) clientAddr() string {
	if c.forwardedFor != nil {
		return c.forwardedFor.Addr
	}
	return c.conn.RemoteAddr().String()
}

package broker

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/internal/clientconn"
	"github.com/cpnode/cpnode/broker/internal/link"
	"github.com/cpnode/cpnode/ops"
)

// ErrClosed is what Serve returns after Close.
var ErrClosed = errors.New("broker: closed")

// Serve serves the clients of l until Close, which closes l. It is called once for each listener. Clients are told the
// brokers' AdvertisedAddr, or their TLSAdvertisedAddr if they use TLS.
func (b *Broker) Serve(l net.Listener) error { return b.ServeListener(l, ops.Listener{}) }

// ServeListener is Serve for a named listener: its clients are told each broker's address for the listener of that name.
// The caller adds TLS to l if the protocol has it.
func (b *Broker) ServeListener(l net.Listener, as ops.Listener) error {
	if !b.addListener(l) {
		return errors.Join(ErrClosed, l.Close())
	}
	b.brokers.Start(b.ctx)
	for {
		socket, err := l.Accept()
		if err == nil {
			if release, isAdmitted := b.admitAddress(socket); isAdmitted {
				c := b.newConnectionAt(socket, l.Addr(), as, nil)
				c.releaseAddress = release
				b.open(c)
			}
			continue
		}
		if b.ctx.Err() != nil || b.isClosing() {
			return ErrClosed
		}
		if !errors.Is(err, net.ErrClosed) && isTemporary(err) { // for example, out of file descriptors
			b.logger.Warn("kafka: cannot accept connections; retrying", "error", err)
			time.Sleep(100 * time.Millisecond)
			continue
		}
		return err
	}
}

// addListener registers a listener for Close, and returns false if that has been called already. The first listener starts the
// background work of a broker that serves clients.
func (b *Broker) addListener(l net.Listener) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closing {
		return false
	}
	b.listeners[l] = struct{}{}
	if b.advertised == "" && b.config.TLSAdvertisedAddr == "" && b.config.NamedListeners == "" {
		b.advertised = l.Addr().String()
	}
	b.firstListener.Do(func() {
		b.running.Go(func() { b.balancer.RunAdoptions(b.ctx) })
		b.running.Go(func() { b.balancer.RunHandovers(b.ctx) })
		b.running.Go(func() { b.shedConnections(b.ctx) })
	})
	return true
}

func isTemporary(err error) bool {
	var t interface{ Temporary() bool }
	return errors.As(err, &t) && t.Temporary()
}

// ListenerUse is evidence of wrong advertised addresses. It reports whether a client has ever produced or fetched at a listener,
// and which brokers Metadata has named to its clients as leaders in the last seconds.
func (b *Broker) ListenerUse(name string) (hasClients bool, referredTo []int32) {
	return b.listenerUse.Report(name)
}

// Refuse resets a connection that has had no response, so that the client tries another broker. An orderly close would look
// like a port with another protocol, and some clients then fail their buffered records.
func Refuse(conn net.Conn) { clientconn.Reset(conn) }

// newConnectionAt returns the connection of a socket that has come through the listener at listenerAddr. forwardedFor is nil unless the
// socket is a link from another broker, which has authenticated that client.
func (b *Broker) newConnectionAt(socket net.Conn, listenerAddr net.Addr, as ops.Listener, forwardedFor *link.Client) *connection {
	var user *access.Identity
	if forwardedFor != nil {
		user = &forwardedFor.User
	}
	auth := clientconn.Auth{Guard: b.guard, Listener: listenerAddr, RequiresSASL: as.RequiresSASL(), User: user}
	c := b.newConnection(socket, cmp.Or(as.Name, b.defaultListener(socket)), auth, forwardedFor)
	c.zone = b.zones.Of(socket.RemoteAddr().String(), c.listener)
	return c
}

// newConnection returns a connection, which is not served before open. It completes auth from the broker's configuration.
func (b *Broker) newConnection(socket net.Conn, listener string, auth clientconn.Auth, forwardedFor *link.Client) *connection {
	c := &connection{broker: b, listener: listener, forwardedFor: forwardedFor, firstMembership: b.brokers.Membership().Version}
	c.openedAt.Store(new(time.Now()))
	c.forwarder.links = b.peers.NewSet()
	c.releaseAddress = func() {}
	auth.Policy = b.config.Policy
	auth.MaxReauth = b.config.MaxReauth
	config := clientconn.Config{
		Auth:            auth,
		Memory:          b.memory,
		MaxRequestBytes: b.config.MaxRequestBytes,
		InlineMaxBytes:  b.config.InlineMaxBytes,
		Logger:          b.logger,
	}
	if forwardedFor == nil { // a link cannot carry another link
		config.AcceptLink = func(ctx context.Context, socket net.Conn) error { return c.acceptLink(ctx, socket, auth.Listener) }
	}
	c.Conn = clientconn.New(socket, c, config)
	return c
}

// acceptLink replaces this connection by one for the client whom the broker at the other end names.
func (c *connection) acceptLink(ctx context.Context, socket net.Conn, listenerAddr net.Addr) error {
	b := c.broker
	secured, client, err := b.peers.Accept(ctx, socket)
	if err != nil {
		return err
	}
	c.Hijack()
	if client.IsLifeline {
		b.lifelines.Serve(secured)
		return nil
	}
	if client.Addr == "" { // the probe of release 0.8.0 names no client, and must not count as a failed login
		_ = secured.Close()
		return nil
	}
	b.open(b.newConnectionAt(secured, listenerAddr, ops.Listener{Name: c.listener}, client))
	return nil
}

// defaultListener names the listener of a connection that came through Serve.
func (b *Broker) defaultListener(socket net.Conn) string {
	if _, secure := socket.(*tls.Conn); secure && b.config.TLSAdvertisedAddr != "" {
		return ops.ProtocolSSL
	}
	return ops.ProtocolPlaintext
}

// open serves a connection on a goroutine of its own, or resets it if the broker cannot serve it. A broker that drains still
// accepts connections, because it must tell their clients of the other brokers.
func (b *Broker) open(c *connection) {
	b.mu.Lock()
	defer b.mu.Unlock()
	// Close sets finishing and finishes all connections in one critical section, so none can be added that it would wait for in vain.
	if b.finishing || !c.CanAuthenticate() {
		c.Reset()
		c.releaseAddress()
		return
	}
	b.connections[c] = struct{}{}
	b.metrics.connections.Inc()
	b.running.Go(func() {
		defer b.metrics.connections.Dec()
		c.Serve(b.ctx)
		c.release()
		c.Close()
		c.releaseAddress()
		b.mu.Lock()
		delete(b.connections, c)
		b.mu.Unlock()
	})
}

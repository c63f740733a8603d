package peer

import (
	"bytes"
	"context"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Patience is how long a connection may carry no data while someone is waiting on it.
const Patience = 5 * time.Second

const transportPool = 3 // idle connections that raft keeps to each node

// Transport is raft's NetworkTransport over connections of KindRaft. It dials server IDs instead of addresses, lets its
// owner inspect incoming RPCs, sends entries in chunks, and can be muted.
type Transport struct {
	*raft.NetworkTransport
	layer     *streamLayer
	consumer  chan raft.RPC
	pipelines sync.Map // maps each open *pipeline to its follower's server ID
	done      sync.WaitGroup
	// needsMainLoop reports whether a heartbeat of a term must go through raft's main loop. fastPath is raft's handler
	// for all other heartbeats.
	needsMainLoop func(term uint64) bool
	fastPath      func(raft.RPC)
}

var (
	_ raft.Transport   = (*Transport)(nil)
	_ raft.WithPreVote = (*Transport)(nil)
	_ raft.WithClose   = (*Transport)(nil)
)

// NewTransport returns a transport that advertises the given address and connects with dial. Incoming connections must
// be passed to Serve. observe is called with every incoming RPC except heartbeats, before raft sees it. For
// needsMainLoop, see SetHeartbeatHandler.
func NewTransport(
	advertise string, dial DialFunc, logger hclog.Logger, observe func(*raft.RPC), needsMainLoop func(term uint64) bool,
) *Transport {
	layer := &streamLayer{dial: dial, addr: streamAddr(advertise), accepted: make(chan net.Conn), closed: make(chan struct{})}
	t := &Transport{
		NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream: layer, MaxPool: transportPool, Logger: logger, // no Timeout, because Patient sets the deadlines
			ServerAddressProvider: serverIDProvider{},
		}),
		layer: layer, consumer: make(chan raft.RPC), needsMainLoop: needsMainLoop,
	}
	t.done.Go(func() { t.relayRPCs(observe) })
	return t
}

// relayRPCs passes each incoming RPC to observe and then to raft, until the transport is closed.
func (t *Transport) relayRPCs(observe func(*raft.RPC)) {
	for {
		select {
		case rpc := <-t.NetworkTransport.Consumer():
			observe(&rpc)
			t.deliver(rpc)
		case <-t.layer.closed:
			return
		}
	}
}

// deliver passes an RPC to raft's main loop, unless the transport is closed first.
func (t *Transport) deliver(rpc raft.RPC) {
	select {
	case t.consumer <- rpc:
	case <-t.layer.closed:
	}
}

// SetHeartbeatHandler implements raft.Transport. raft handles heartbeats on a fast path, concurrently with its main
// loop. That is unsafe for a heartbeat that changes the node's term or role. It could race with a vote in a later term,
// set the older term last, and make the node accept entries from the old leader after that vote. Such heartbeats go
// through the main loop instead.
func (t *Transport) SetHeartbeatHandler(fastPath func(raft.RPC)) {
	t.fastPath = fastPath
	t.NetworkTransport.SetHeartbeatHandler(t.routeHeartbeat)
}

// routeHeartbeat sends a heartbeat to the fast path or to the main loop: see SetHeartbeatHandler.
func (t *Transport) routeHeartbeat(rpc raft.RPC) {
	if m, ok := rpc.Command.(*raft.AppendEntriesRequest); !ok || !t.needsMainLoop(m.Term) {
		t.fastPath(rpc)
		return
	}
	t.deliver(rpc)
}

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.consumer }

// Serve passes an incoming connection to raft, and blocks until it or the transport is closed.
func (t *Transport) Serve(conn net.Conn, _ Party) {
	served := &servedConn{Conn: conn, closed: make(chan struct{})}
	select {
	case t.layer.accepted <- served:
		<-served.closed
	case <-t.layer.closed:
	}
}

// Mute closes the connections that raft has dialed, and rejects its new dials until Speak is called. Incoming
// connections are not affected. raft sends heartbeats independently of its main loop, so a leader whose main loop hangs
// would otherwise keep its followers from electing another.
func (t *Transport) Mute() { t.layer.mute() }

// Speak undoes Mute.
func (t *Transport) Speak() { t.layer.unmute() }

// IsMute reports whether the transport is muted.
func (t *Transport) IsMute() bool { return t.layer.isMute() }

// Stand makes the local raft start an election at once, by delivering the TimeoutNow RPC of a leadership transfer.
func (t *Transport) Stand() { t.deliver(timeoutNowRPC()) }

// TryStand is Stand without waiting. It does nothing and returns false unless raft's main loop is idle.
func (t *Transport) TryStand() bool {
	select {
	case t.consumer <- timeoutNowRPC():
		return true
	default:
		return false
	}
}

func timeoutNowRPC() raft.RPC {
	return raft.RPC{
		Command:  &raft.TimeoutNowRequest{ProtocolVersion: raft.ProtocolVersionMax},
		RespChan: make(chan raft.RPCResponse, 1),
	}
}

// HaveStand sends a TimeoutNow RPC to another node, which makes it start an election at once.
func (t *Transport) HaveStand(id raft.ServerID) error {
	now := &raft.TimeoutNowRequest{ProtocolVersion: raft.ProtocolVersionMax}
	return t.TimeoutNow(id, "", now, &raft.TimeoutNowResponse{})
}

// EncodePeer implements raft.Transport. raft stores the result to remember whom it voted for. It includes the server ID,
// because two nodes that swap addresses could otherwise both get this node's vote in one term.
func (t *Transport) EncodePeer(id raft.ServerID, addr raft.ServerAddress) []byte {
	return []byte(string(id) + "@" + string(addr))
}

// DecodePeer implements raft.Transport. It returns the address in a result of EncodePeer.
func (t *Transport) DecodePeer(b []byte) raft.ServerAddress {
	return raft.ServerAddress(b[bytes.LastIndexByte(b, '@')+1:])
}

// serverIDProvider gives raft each server's ID as its address, so that the transport dials and pools connections by ID.
type serverIDProvider struct{}

// ServerAddr implements raft.ServerAddressProvider.
func (serverIDProvider) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	return raft.ServerAddress(id), nil
}

// DialFunc connects to the node with the given server ID, at whatever address it has.
type DialFunc func(ctx context.Context, id raft.ServerID) (net.Conn, error)

// Close closes the transport and its outgoing connections. It is idempotent.
func (t *Transport) Close() error {
	err := t.NetworkTransport.Close() // also closes t.layer
	t.CloseStreams()
	t.done.Wait()
	return err
}

// streamLayer implements raft.StreamLayer with a DialFunc, and with the connections that Serve passes in.
type streamLayer struct {
	muter
	dial     DialFunc
	addr     streamAddr
	accepted chan net.Conn
	once     sync.Once
	closed   chan struct{}
}

// streamAddr is this node's advertised address, as a net.Addr.
type streamAddr string

// Network implements net.Addr.
func (streamAddr) Network() string { return "tcp" }

func (a streamAddr) String() string { return string(a) }

// Accept implements net.Listener.
func (l *streamLayer) Accept() (net.Conn, error) {
	select {
	case conn := <-l.accepted:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Dial implements raft.StreamLayer. addr is a server ID: see serverIDProvider.
func (l *streamLayer) Dial(addr raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	conn, err := l.dial(ctx, raft.ServerID(addr))
	if err != nil {
		return nil, err
	}
	return l.track(NewPatient(conn))
}

// Addr implements net.Listener.
func (l *streamLayer) Addr() net.Addr { return l.addr }

// Close implements net.Listener.
func (l *streamLayer) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// servedConn is an incoming connection that signals when raft closes it, so that Serve can return.
type servedConn struct {
	net.Conn
	once   sync.Once
	closed chan struct{}
}

// Close closes the connection.
func (c *servedConn) Close() error {
	err := c.Conn.Close()
	c.once.Do(func() { close(c.closed) })
	return err
}

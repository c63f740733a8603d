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

// Patience is how long a connection may carry nothing while somebody waits for it.
const Patience = 5 * time.Second

const transportPool = 3 // idle connections to each node

// Transport is raft's, over connections of KindRaft, which go to server ids, not to
// addresses. On the way in it lets its owner see what leaders report.
type Transport struct {
	*raft.NetworkTransport
	layer     *streamLayer
	consumer  chan raft.RPC
	pipelines sync.Map // the open ones, to their followers' ids
	done      sync.WaitGroup
	// moves says whether a heartbeat of a term would change what this node votes by; beside
	// is raft's handler of those that do not.
	moves  func(term uint64) bool
	beside func(raft.RPC)
}

var (
	_ raft.Transport   = (*Transport)(nil)
	_ raft.WithPreVote = (*Transport)(nil)
	_ raft.WithClose   = (*Transport)(nil)
)

// NewTransport is reached at advertise and connects with dial; observe sees every
// message before raft does, but for heartbeats. Connections of others come by serve.
func NewTransport(advertise string, dial DialFunc, logger hclog.Logger, observe func(*raft.RPC), moves func(term uint64) bool) *Transport {
	layer := &streamLayer{dial: dial, addr: streamAddr(advertise), accepted: make(chan net.Conn), closed: make(chan struct{})}
	t := &Transport{
		NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream: layer, MaxPool: transportPool, Logger: logger, // without a Timeout: its connections are patient
			ServerAddressProvider: byIdentity{},
		}),
		layer: layer, consumer: make(chan raft.RPC), moves: moves,
	}
	t.done.Go(func() { t.pump(observe) })
	return t
}

func (t *Transport) pump(observe func(*raft.RPC)) {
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

// deliver hands a message to raft's main loop, unless the transport is closed.
func (t *Transport) deliver(rpc raft.RPC) {
	select {
	case t.consumer <- rpc:
	case <-t.layer.closed:
	}
}

// SetHeartbeatHandler lets raft handle heartbeats beside its main loop, but for those
// that move a follower or a candidate on: beside a vote in a later term the older one
// could be set last, and what its leader sends be taken after that vote.
func (t *Transport) SetHeartbeatHandler(beside func(raft.RPC)) {
	t.beside = beside
	t.NetworkTransport.SetHeartbeatHandler(t.heartbeat)
}

func (t *Transport) heartbeat(rpc raft.RPC) {
	if m, ok := rpc.Command.(*raft.AppendEntriesRequest); !ok || !t.moves(m.Term) {
		t.beside(rpc)
		return
	}
	t.deliver(rpc)
}

// Consumer is where raft takes its messages from.
func (t *Transport) Consumer() <-chan raft.RPC { return t.consumer }

// Serve hands raft a connection of another node, and returns when it is closed.
func (t *Transport) Serve(conn net.Conn, _ Party) {
	served := &servedConn{Conn: conn, closed: make(chan struct{})}
	select {
	case t.layer.accepted <- served:
		<-served.closed
	case <-t.layer.closed:
	}
}

// Mute cuts raft's connections to others and refuses new ones, until speak. raft sends
// heartbeats beside its main loop, so a leader whose main loop hangs keeps its followers
// from electing another one for as long as it is heard.
func (t *Transport) Mute() { t.layer.mute() }

// Speak ends mute.
func (t *Transport) Speak() { t.layer.speak() }

// IsMute says whether raft is cut off from others.
func (t *Transport) IsMute() bool { return t.layer.isMute() }

// Stand makes raft stand for election at once, as if a leader had handed over.
func (t *Transport) Stand() {
	rpc := raft.RPC{
		Command:  &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}},
		RespChan: make(chan raft.RPCResponse, 1),
	}
	t.deliver(rpc)
}

// HaveStand makes another node do the same.
func (t *Transport) HaveStand(id raft.ServerID) error {
	now := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	return t.TimeoutNow(id, "", now, &raft.TimeoutNowResponse{})
}

// EncodePeer is what raft keeps of whom it voted for. An address alone would let
// two nodes that swap theirs share one vote.
func (t *Transport) EncodePeer(id raft.ServerID, addr raft.ServerAddress) []byte {
	return []byte(string(id) + "@" + string(addr))
}

// DecodePeer is the address in what EncodePeer wrote.
func (t *Transport) DecodePeer(b []byte) raft.ServerAddress {
	return raft.ServerAddress(b[bytes.LastIndexByte(b, '@')+1:])
}

// byIdentity makes the transport dial, and pool connections by, server ids.
type byIdentity struct{}

// ServerAddr implements raft.ServerAddressProvider.
func (byIdentity) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	return raft.ServerAddress(id), nil
}

// DialFunc connects to one node, whatever its address.
type DialFunc func(ctx context.Context, id raft.ServerID) (net.Conn, error)

// Close ends the transport and its connections to others. It is idempotent.
func (t *Transport) Close() error {
	err := t.NetworkTransport.Close() // closes layer
	t.CloseStreams()
	t.done.Wait()
	return err
}

// streamLayer is the network as raft's transport wants it.
type streamLayer struct {
	muter
	dial     DialFunc
	addr     streamAddr
	accepted chan net.Conn
	once     sync.Once
	closed   chan struct{}
}

// streamAddr is the address that others reach this node at.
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

// Dial implements raft.StreamLayer; addr is byIdentity's.
func (l *streamLayer) Dial(addr raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	conn, err := l.dial(ctx, raft.ServerID(addr))
	if err != nil {
		return nil, err
	}
	return l.keep(NewPatient(conn))
}

// Addr implements net.Listener.
func (l *streamLayer) Addr() net.Addr { return l.addr }

// Close implements net.Listener.
func (l *streamLayer) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// servedConn tells when it is closed.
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

package peer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/internal/net/compression"
	"github.com/cpnode/cpnode/internal/net/nodebytes"
)

const (
	helloTimeout = 5 * time.Second // bounds the whole handshake, including TLS
	// maxPendingHandshakes bounds the accepted connections that are in their handshake. Further ones are closed at once,
	// so that unauthenticated clients cannot exhaust the node's memory.
	maxPendingHandshakes = 256
	acceptRetry          = 50 * time.Millisecond
	// compressors is how many connections compress a block at a time. A leader sends each entry to all followers at once.
	compressors = 4
)

// Network is a node's raft port. It accepts and dials connections, and runs the handshake on both.
type Network struct {
	listener   net.Listener
	options    Options
	book       addressBook
	handlers   map[Kind]func(net.Conn, Party) // constant after Start
	logLimiter lograte.Lines                  // rate-limits the log lines about rejected connections
	refusals   atomic.Uint64
	handshakes chan struct{} // semaphore of size maxPendingHandshakes
	compressor *compression.Compressor
	exchanged  nodebytes.Counter

	// mu guards closed and conns. A connection is added to done under it, so that Close either closes and waits for a
	// connection or keeps it from being served. No other lock of this package is taken under it.
	mu     sync.Mutex
	closed bool
	conns  map[net.Conn]struct{} // accepted connections that are open
	done   sync.WaitGroup        // the accept loop, and one goroutine for each connection
}

// Options configures a Network.
type Options struct {
	Security *Security
	Logger   *slog.Logger
	Self     func() Party // returns this node's identity, without a nonce
	// Judge decides whether to accept a connection from another node.
	Judge func(Kind, *Hello) Verdict
	// Listen and Dial replace TCP if they are set.
	Listen func(addr string) (net.Listener, error)
	Dial   func(ctx context.Context, addr string) (net.Conn, error)
}

// Listen binds the raft port. No connection is accepted until Start is called.
func Listen(addr string, o Options) (*Network, error) {
	if o.Listen == nil {
		o.Listen = func(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }
	}
	if o.Dial == nil {
		var d net.Dialer
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return d.DialContext(ctx, "tcp", addr) }
	}
	l, err := o.Listen(addr)
	if err != nil {
		return nil, fmt.Errorf("raft address: %w", err)
	}
	return &Network{
		listener: l, options: o, handlers: map[Kind]func(net.Conn, Party){},
		handshakes: make(chan struct{}, maxPendingHandshakes), conns: map[net.Conn]struct{}{},
		compressor: &compression.Compressor{Concurrency: compressors},
	}, nil
}

// Handle sets the handler for connections of a kind. Each call of fn runs in its own goroutine, and the connection is
// closed when it returns. All handlers must be set before Start.
func (nw *Network) Handle(kind Kind, fn func(net.Conn, Party)) { nw.handlers[kind] = fn }

// Addr returns the address that the port listens on.
func (nw *Network) Addr() string { return nw.listener.Addr().String() }

// Heard returns the address that the node advertised in its last handshake, or "" if there was none.
func (nw *Network) Heard(id raft.ServerID) string { return nw.book.lookup(id) }

// Refusals returns the number of incoming connections whose handshake failed.
func (nw *Network) Refusals() uint64 { return nw.refusals.Load() }

// BytesByNode returns the bytes in both directions of the connections that this node has dialed, by the ID of the other node.
func (nw *Network) BytesByNode() map[string]int64 { return nw.exchanged.Totals() }

// Start begins accepting connections.
func (nw *Network) Start() { nw.done.Go(nw.accept) }

// accept accepts connections until the listener is closed, and starts a goroutine for each.
func (nw *Network) accept() {
	for {
		conn, err := nw.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // most likely out of file descriptors, which is temporary
			nw.logLimiter.Say("accept", func() { nw.options.Logger.Warn("cannot accept a connection on the raft port", "error", err) })
			time.Sleep(acceptRetry)
			continue
		}
		select {
		case nw.handshakes <- struct{}{}:
		default:
			conn.Close()
			nw.logLimiter.Say("greetings", func() {
				nw.options.Logger.Warn("rejected a connection on the raft port: too many pending handshakes",
					"from", conn.RemoteAddr().String())
			})
			continue
		}
		if nw.track(conn) {
			go nw.serve(conn)
		}
	}
}

// track registers conn, so that Close closes it and waits for its goroutine. If Close has already begun, it closes conn
// and returns false.
func (nw *Network) track(conn net.Conn) bool {
	nw.mu.Lock()
	defer nw.mu.Unlock()
	if nw.closed {
		conn.Close()
		return false
	}
	nw.conns[conn] = struct{}{}
	nw.done.Add(1)
	return true
}

// serve runs the handshake on an accepted connection, and then the handler for its kind.
func (nw *Network) serve(raw net.Conn) {
	defer nw.done.Done()
	defer func() {
		raw.Close()
		nw.mu.Lock()
		delete(nw.conns, raw)
		nw.mu.Unlock()
	}()
	conn, kind, from, err := nw.acceptHandshake(raw)
	<-nw.handshakes
	if err != nil {
		nw.refusals.Add(1)
		from := raw.RemoteAddr().String()
		host, _, _ := net.SplitHostPort(from) // empty for addresses without a port
		nw.logLimiter.Say(host+err.Error(), func() {
			nw.options.Logger.Warn("rejected a connection on the raft port", "from", from, "error", err)
		})
		return
	}
	nw.book.record(from.ServerID(), from.Addr)
	nw.handlers[kind](conn, from)
}

// acceptHandshake runs the acceptor's side of the handshake. It returns the connection to use, which may be wrapped in
// TLS, with its kind and the dialer's identity.
func (nw *Network) acceptHandshake(raw net.Conn) (net.Conn, Kind, Party, error) {
	fail := func(err error) (net.Conn, Kind, Party, error) { return nil, 0, Party{}, err }
	if err := raw.SetDeadline(time.Now().Add(helloTimeout)); err != nil {
		return fail(err)
	}
	head := make([]byte, 2, 2+2+greetingLimit)
	conn, err := nw.options.Security.secureAccepted(raw, head)
	if err != nil {
		return fail(err)
	}
	kind := Kind(head[0])
	from := &Hello{}
	helloFrame, err := readGreeting(conn, head, from)
	if err != nil {
		return fail(fmt.Errorf("hello: %w", err))
	}
	if err := from.validate(); err != nil {
		return fail(fmt.Errorf("hello: %w", err))
	}
	secret := nw.options.Security.sharedSecret(conn)
	response := helloResponse{Party: nw.options.Self(), Verdict: nw.verdict(head, from, secret), Compresses: from.Compresses}
	if err := nw.sendHelloResponse(conn, from, response, helloFrame, secret); err != nil {
		return fail(err)
	}
	if response.Verdict != Accepted {
		return fail(fmt.Errorf("%w: node %q of cluster %s: %s",
			ErrRefused, from.NodeID, from.Cluster, describeRefusal(response.Verdict, &response.Party, from)))
	}
	if response.Compresses {
		conn = compression.NewConn(conn, nw.compressor)
	}
	return conn, kind, from.Party, conn.SetDeadline(time.Time{})
}

// verdict decides on a hello, whose first two bytes are head. It checks the protocol, and leaves the rest to
// Options.Judge.
func (nw *Network) verdict(head []byte, from *Hello, secret []byte) Verdict {
	kind := Kind(head[0])
	switch {
	case head[1] != networkVersion:
		return RefusedVersion
	case nw.handlers[kind] == nil:
		return RefusedKind
	case from.checkSecretUse(secret) != nil:
		return RefusedSecret
	default:
		return nw.options.Judge(kind, from)
	}
}

// sendHelloResponse sends the response to a hello. If both sides use a shared secret, it adds this node's MAC and
// verifies the dialer's.
func (nw *Network) sendHelloResponse(conn net.Conn, from *Hello, response helloResponse, helloFrame, secret []byte) error {
	if secret != nil {
		response.Nonce = newNonce()
	}
	var out bytes.Buffer
	answerFrame, err := writeGreeting(&out, nil, response)
	if err != nil {
		return err
	}
	useSecret := secret != nil && len(from.Nonce) == nonceSize
	if useSecret {
		out.Write(mac(secret, macAcceptor, helloFrame, answerFrame))
	}
	if _, err := conn.Write(out.Bytes()); err != nil {
		return fmt.Errorf("handshake response: %w", err)
	}
	if !useSecret {
		return nil
	}
	if err := readMAC(conn, macDialer, helloFrame, answerFrame, secret); err != nil {
		return fmt.Errorf("node %q: %w", from.NodeID, err)
	}
	return nil
}

// Dial connects to addr and runs the handshake. The node there must be want; for KindControl, an empty want accepts any
// node. It returns the connection, which has no deadline, and the other node's identity.
func (nw *Network) Dial(ctx context.Context, addr string, kind Kind, want raft.ServerID) (net.Conn, Party, error) {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	socket, err := nw.options.Dial(ctx, addr)
	if err != nil {
		return nil, Party{}, err
	}
	raw := nodebytes.NewConn(socket)
	stop := context.AfterFunc(ctx, func() { raw.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	conn, other, err := nw.dialHandshake(raw, kind, want)
	// If the callback has already started, the connection's deadline is in the past, and it is unusable.
	if err == nil && !stop() {
		err = ctx.Err()
	}
	if err != nil {
		raw.Close()
		return nil, Party{}, fmt.Errorf("%s: %w", addr, err)
	}
	nw.book.record(other.ServerID(), other.Addr)
	raw.CountAs(nw.exchanged.Of(other.NodeID))
	return conn, other, nil
}

// dialHandshake runs the dialer's side of the handshake. It returns the connection to use, which may be wrapped in TLS,
// and the acceptor's identity.
func (nw *Network) dialHandshake(raw net.Conn, kind Kind, want raft.ServerID) (net.Conn, Party, error) {
	fail := func(err error) (net.Conn, Party, error) { return nil, Party{}, err }
	conn, err := nw.options.Security.secureDialed(raw)
	if err != nil {
		return fail(err)
	}
	secret := nw.options.Security.sharedSecret(conn)
	mine := &Hello{Party: nw.options.Self(), Want: want, Compresses: kind.carriesCommits()}
	if secret != nil {
		mine.Nonce = newNonce()
		mine.TrimsSecret = true
	}
	helloFrame, err := writeGreeting(conn, []byte{byte(kind), networkVersion}, mine)
	if err != nil {
		return fail(err)
	}
	var other helloResponse
	answerFrame, err := readHelloResponse(conn, &other)
	if err != nil {
		return fail(err)
	}
	if err := other.checkSecretUse(secret); err != nil {
		return fail(err)
	}
	if secret != nil {
		if err := readMAC(conn, macAcceptor, helloFrame, answerFrame, secret); err != nil {
			return fail(err)
		}
		if _, err := conn.Write(mac(secret, macDialer, helloFrame, answerFrame)); err != nil {
			return fail(err)
		}
	}
	if mine.Compresses && other.Compresses {
		conn = compression.NewConn(conn, nw.compressor)
	}
	return conn, other.Party, checkHelloResponse(kind, mine, &other)
}

// readHelloResponse reads and validates the response to a hello, and returns its bytes for the MAC.
func readHelloResponse(conn net.Conn, other *helloResponse) ([]byte, error) {
	frame, err := readGreeting(conn, nil, other)
	switch {
	case err != nil:
		return nil, fmt.Errorf("no handshake response: %w", err)
	case other.Verdict == RefusedTLS:
		return nil, fmt.Errorf("%w: it uses TLS, this node does not: configure a certificate too; %s", ErrRefused, tlsMigrationAdvice)
	}
	return frame, other.validate()
}

// rejectTLSMismatch tells the dialer, in plaintext, that only one side uses TLS. It reveals nothing else, because the
// dialer is not authenticated. It then reads until the dialer disconnects, because closing a socket with unread data
// resets the connection, which could discard the response.
func rejectTLSMismatch(conn net.Conn) {
	if _, err := writeGreeting(conn, nil, helloResponse{Verdict: RefusedTLS}); err == nil {
		_, _ = io.CopyN(io.Discard, conn, 16*greetingLimit)
	}
}

// checkHelloResponse is the dialer's counterpart of Options.Judge. The acceptor must have accepted the connection, be
// the wanted server and, except for KindControl, belong to the same cluster.
func checkHelloResponse(kind Kind, mine *Hello, other *helloResponse) error {
	v := other.Verdict
	switch {
	case v != Accepted:
	case mine.Want != "" && other.ServerID() != mine.Want:
		v = RefusedWant
	case kind != KindControl && other.Cluster != mine.Cluster:
		v = RefusedCluster
	}
	if v != Accepted {
		return fmt.Errorf("%w by node %s: %s", ErrRefused, other.NodeID, describeRefusal(v, &other.Party, mine))
	}
	return nil
}

// describeRefusal returns the reason, for an error message, why a connection was rejected. v is the verdict, by is the node that
// rejected it, and from is the handshake message of the node that dialed.
func describeRefusal(v Verdict, by *Party, from *Hello) string {
	switch v {
	case RefusedVersion:
		return fmt.Sprintf("it uses protocol version %d, or an unknown protocol", networkVersion)
	case RefusedCluster:
		return fmt.Sprintf("it belongs to cluster %s, node %s to cluster %s", by.Cluster, from.NodeID, from.Cluster)
	case RefusedMember:
		return fmt.Sprintf("node %s, with the data directory %s, is not a member of the cluster", from.NodeID, from.Instance)
	case RefusedForming:
		return "it has not joined a cluster yet"
	case RefusedWant:
		if NameOf(from.Want) == by.NodeID {
			return fmt.Sprintf("it has the data directory %s, not %s", by.Instance, InstanceOf(from.Want))
		}
		return fmt.Sprintf("it is not node %s", NameOf(from.Want))
	case RefusedSecret:
		return "only one of the two has a shared secret"
	default:
		return "it does not support this connection type"
	}
}

// Close closes the listener and all accepted connections, and waits for their handlers to return.
func (nw *Network) Close() error {
	nw.mu.Lock()
	nw.closed = true
	for conn := range nw.conns {
		conn.Close()
	}
	nw.mu.Unlock()
	err := nw.listener.Close()
	nw.done.Wait()
	return err
}

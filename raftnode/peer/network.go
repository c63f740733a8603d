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

	"github.com/cpnode/cpnode/internal/lograte"
)

const (
	helloTimeout = 5 * time.Second // for everything before a connection is accepted
	// greetings is how many accepted connections may be in their hello at once; a
	// stranger who opens more finds the door shut, not the node out of memory.
	greetings   = 256
	acceptRetry = 50 * time.Millisecond
)

// Network is the raft port: it accepts, makes and checks connections.
type Network struct {
	listener net.Listener
	options  Options
	book     addressBook
	handlers map[Kind]func(net.Conn, Party)
	refused  lograte.Lines
	refusals atomic.Uint64
	greeting chan struct{}

	mu     sync.Mutex
	closed bool
	conns  map[net.Conn]struct{} // accepted ones
	done   sync.WaitGroup
}

// Options are what a raft port goes by.
type Options struct {
	Security *Security
	Logger   *slog.Logger
	Self     func() Party // this node, without a nonce
	// Judge says whether a connection of another node is taken.
	Judge func(Kind, *Hello) Verdict
	// Listen and Dial make connections, in place of TCP.
	Listen func(addr string) (net.Listener, error)
	Dial   func(ctx context.Context, addr string) (net.Conn, error)
}

// Listen opens the port, through which nobody comes before start.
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
		greeting: make(chan struct{}, greetings), conns: map[net.Conn]struct{}{},
	}, nil
}

// Handle sets what serves connections of a kind; fn owns the connection, and
// returns when it is closed. All are set before start.
func (nw *Network) Handle(kind Kind, fn func(net.Conn, Party)) { nw.handlers[kind] = fn }

// Addr is where it listens.
func (nw *Network) Addr() string { return nw.listener.Addr().String() }

// Heard is where the node last said that it is reached, empty when it has not.
func (nw *Network) Heard(id raft.ServerID) string { return nw.book.of(id) }

// Refusals counts the connections that came and did not get through their hello.
func (nw *Network) Refusals() uint64 { return nw.refusals.Load() }

// Start lets others in.
func (nw *Network) Start() { nw.done.Go(nw.accept) }

func (nw *Network) accept() {
	for {
		conn, err := nw.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // out of descriptors, most likely: it passes
			nw.refused.Say("accept", func() { nw.options.Logger.Warn("cannot accept a connection on the raft port", "error", err) })
			time.Sleep(acceptRetry)
			continue
		}
		select {
		case nw.greeting <- struct{}{}:
		default:
			conn.Close()
			nw.refused.Say("greetings", func() {
				nw.options.Logger.Warn("rejected a connection on the raft port: too many pending handshakes",
					"from", conn.RemoteAddr().String())
			})
			continue
		}
		if nw.keep(conn) {
			go nw.serve(conn)
		}
	}
}

// keep counts conn among those that close ends; false when it has begun.
func (nw *Network) keep(conn net.Conn) bool {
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

func (nw *Network) serve(raw net.Conn) {
	defer nw.done.Done()
	defer func() {
		raw.Close()
		nw.mu.Lock()
		delete(nw.conns, raw)
		nw.mu.Unlock()
	}()
	conn, kind, from, err := nw.welcome(raw)
	<-nw.greeting
	if err != nil {
		nw.refusals.Add(1)
		from := raw.RemoteAddr().String()
		host, _, _ := net.SplitHostPort(from) // empty where there are no ports
		nw.refused.Say(host+err.Error(), func() {
			nw.options.Logger.Warn("rejected a connection on the raft port", "from", from, "error", err)
		})
		return
	}
	nw.book.heard(from.ServerID(), from.Addr)
	nw.handlers[kind](conn, from)
}

// welcome reads a hello, answers it, and makes sure of who sent it.
func (nw *Network) welcome(raw net.Conn) (net.Conn, Kind, Party, error) {
	fail := func(err error) (net.Conn, Kind, Party, error) { return nil, 0, Party{}, err }
	if err := raw.SetDeadline(time.Now().Add(helloTimeout)); err != nil {
		return fail(err)
	}
	head := make([]byte, 2, 2+2+greetingLimit)
	conn, err := nw.options.Security.server(raw, head)
	if err != nil {
		return fail(err)
	}
	kind := Kind(head[0])
	from := &Hello{}
	helloFrame, err := readGreeting(conn, head, from)
	if err != nil {
		return fail(fmt.Errorf("hello: %w", err))
	}
	if err := from.check(); err != nil {
		return fail(fmt.Errorf("hello: %w", err))
	}
	secret := nw.options.Security.sharedSecret(conn)
	if secret != nil && from.TrimsSecret {
		secret = trimmed(secret)
	}
	said := answer{Party: nw.options.Self(), Verdict: nw.verdict(head, from, secret)}
	if err := nw.answerHello(conn, from, said, helloFrame, secret); err != nil {
		return fail(err)
	}
	if said.Verdict != Accepted {
		return fail(fmt.Errorf("%w: node %q of cluster %s: %s",
			ErrRefused, from.NodeID, from.Cluster, refusal(said.Verdict, &said.Party, from)))
	}
	return conn, kind, from.Party, conn.SetDeadline(time.Time{})
}

func (nw *Network) verdict(head []byte, from *Hello, secret []byte) Verdict {
	kind := Kind(head[0])
	switch {
	case head[1] != networkVersion:
		return RefusedVersion
	case nw.handlers[kind] == nil:
		return RefusedKind
	case from.agrees(secret) != nil:
		return RefusedSecret
	default:
		return nw.options.Judge(kind, from)
	}
}

// answerHello sends the answer, and reads the proof where there is a secret.
func (nw *Network) answerHello(conn net.Conn, from *Hello, said answer, helloFrame, secret []byte) error {
	if secret != nil {
		said.Nonce = newNonce()
	}
	var out bytes.Buffer
	answerFrame, err := writeGreeting(&out, nil, said)
	if err != nil {
		return err
	}
	proven := secret != nil && len(from.Nonce) == nonceSize
	if proven {
		out.Write(mac(secret, macAcceptor, helloFrame, answerFrame))
	}
	if _, err := conn.Write(out.Bytes()); err != nil {
		return fmt.Errorf("handshake response: %w", err)
	}
	if !proven {
		return nil
	}
	if _, err := readMAC(conn, macDialer, helloFrame, answerFrame, secret); err != nil {
		return fmt.Errorf("node %q: %w", from.NodeID, err)
	}
	return nil
}

// Dial makes a connection of the kind to want, or for KindControl to whoever
// answers at addr when want is empty. The deadline for the hello is lifted then.
func (nw *Network) Dial(ctx context.Context, addr string, kind Kind, want raft.ServerID) (net.Conn, Party, error) {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	raw, err := nw.options.Dial(ctx, addr)
	if err != nil {
		return nil, Party{}, err
	}
	stop := context.AfterFunc(ctx, func() { raw.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	conn, other, err := nw.greet(raw, kind, want)
	if err == nil && !stop() {
		err = ctx.Err()
	}
	if err != nil {
		raw.Close()
		return nil, Party{}, fmt.Errorf("%s: %w", addr, err)
	}
	nw.book.heard(other.ServerID(), other.Addr)
	return conn, other, nil
}

// greet says hello and checks the answer.
func (nw *Network) greet(raw net.Conn, kind Kind, want raft.ServerID) (net.Conn, Party, error) {
	fail := func(err error) (net.Conn, Party, error) { return nil, Party{}, err }
	conn, err := nw.options.Security.client(raw)
	if err != nil {
		return fail(err)
	}
	secret := nw.options.Security.sharedSecret(conn)
	mine := &Hello{Party: nw.options.Self(), Want: want}
	if secret != nil {
		mine.Nonce = newNonce()
		mine.TrimsSecret = true
	}
	helloFrame, err := writeGreeting(conn, []byte{byte(kind), networkVersion}, mine)
	if err != nil {
		return fail(err)
	}
	var other answer
	answerFrame, err := readAnswer(conn, &other)
	if err != nil {
		return fail(err)
	}
	if err := other.agrees(secret); err != nil {
		return fail(err)
	}
	if secret != nil {
		if secret, err = readMAC(conn, macAcceptor, helloFrame, answerFrame, trimmed(secret), secret); err != nil {
			return fail(err)
		}
		if _, err := conn.Write(mac(secret, macDialer, helloFrame, answerFrame)); err != nil {
			return fail(err)
		}
	}
	return conn, other.Party, checkAnswer(kind, mine, &other)
}

func readAnswer(conn net.Conn, other *answer) ([]byte, error) {
	frame, err := readGreeting(conn, nil, other)
	switch {
	case err != nil:
		return nil, fmt.Errorf("no handshake response: %w", err)
	case other.Verdict == RefusedTLS:
		return nil, fmt.Errorf("%w: it uses TLS, this node does not: configure a certificate too; %s", ErrRefused, stepByStep)
	}
	return frame, other.check()
}

// refusePlainly tells a node that TLS is what the two differ in. It says nothing else: this may be anybody. It waits
// until the other side goes, since bytes of its hello that nobody has read would take the answer with them.
func refusePlainly(conn net.Conn) {
	if _, err := writeGreeting(conn, nil, answer{Verdict: RefusedTLS}); err == nil {
		_, _ = io.CopyN(io.Discard, conn, 16*greetingLimit)
	}
}

// checkAnswer is the dialer's side of Judge: what was accepted must also be
// what was wanted.
func checkAnswer(kind Kind, mine *Hello, other *answer) error {
	v := other.Verdict
	switch {
	case v != Accepted:
	case mine.Want != "" && other.ServerID() != mine.Want:
		v = RefusedWant
	case kind != KindControl && other.Cluster != mine.Cluster:
		v = RefusedCluster
	}
	if v != Accepted {
		return fmt.Errorf("%w by node %s: %s", ErrRefused, other.NodeID, refusal(v, &other.Party, mine))
	}
	return nil
}

// refusal says why by refuses from.
func refusal(v Verdict, by *Party, from *Hello) string {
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

// Close ends the listener and every accepted connection, and waits for those who
// served them.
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

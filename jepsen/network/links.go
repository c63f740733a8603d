// Package network stands between the nodes of a cluster: each connection from one to
// another goes through a proxy of that pair, which can hold up what is sent either way.
//
// What is held up arrives later, in order, as with a network that loses packets until
// it is repaired; ends of connections are held up with it.
package network

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"
)

// Links are the proxies of one cluster. Its methods may be called from any goroutine.
type Links struct {
	mu    sync.Mutex
	links map[pair]*link
}

// pair is who made a connection, and to whom.
type pair struct{ from, to string }

// New has no proxies yet.
func New() *Links { return &Links{links: map[pair]*link{}} }

// Between is the address at which node from reaches node to, which listens at addr,
// through a proxy that is made when there is none.
func (l *Links) Between(from, to, addr string) (string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := pair{from, to}
	if l.links[p] == nil {
		k, err := newLink(addr)
		if err != nil {
			return "", fmt.Errorf("proxy from %s to %s: %w", from, to, err)
		}
		l.links[p] = k
	}
	return l.links[p].addr, nil
}

// Refuse refuses the connections that from makes to node to, as the port of a dead process does, until accept is called.
// Otherwise the proxy accepts them, and a client that has several addresses may never try the next one.
func (l *Links) Refuse(from, to string) (accept func() error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.links[pair{from, to}]
	k.listener.Close() //nolint:errcheck // a closed listener refuses too
	return func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		return k.listen()
	}
}

// Cut holds up all that node from sends to node to, on connections of either's making,
// until Heal. What to sends to from still arrives.
func (l *Links) Cut(from, to string) { l.each(from, to, (*gate).shut) }

// Slow lets everything that node from sends to node to take as much longer, until Heal.
func (l *Links) Slow(from, to string, by time.Duration) {
	l.each(from, to, func(g *gate) { g.slow(by) })
}

// Narrow has a link carry so many bytes a second each way, until Heal.
func (l *Links) Narrow(a, b string, rate int) {
	for _, way := range []pair{{a, b}, {b, a}} {
		l.each(way.from, way.to, func(g *gate) { g.narrow(rate) })
	}
}

// each calls fn with the gates of what from sends to to.
func (l *Links) each(from, to string, fn func(*gate)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if k := l.links[pair{from, to}]; k != nil {
		fn(&k.there)
	}
	if k := l.links[pair{to, from}]; k != nil {
		fn(&k.back)
	}
}

// Heal lets everything through again.
func (l *Links) Heal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, k := range l.links {
		k.there.open()
		k.back.open()
	}
}

// Close ends all proxies, and the connections through them.
func (l *Links) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, k := range l.links {
		k.close()
	}
}

// link is the proxy of one pair.
type link struct {
	addr        string
	listener    net.Listener
	target      string
	there, back gate            // of what the one that connects sends, and of what it is sent
	ctx         context.Context // of its connections
	end         context.CancelFunc
	done        sync.WaitGroup
}

func newLink(target string) (*link, error) {
	k := &link{addr: "127.0.0.1:0", target: target}
	k.ctx, k.end = context.WithCancel(context.Background())
	return k, k.listen()
}

// listen takes a free port the first time, and later the same one.
func (k *link) listen() error {
	l, err := net.Listen("tcp", k.addr)
	if err != nil {
		return err
	}
	k.listener = l
	k.addr = l.Addr().String()
	k.done.Go(func() { k.accept(k.ctx, l) })
	return nil
}

func (k *link) accept(ctx context.Context, l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return // it is closed
		}
		k.done.Go(func() { k.relay(ctx, conn) })
	}
}

// relay connects to the target, and copies both ways until either ends. A target that
// is down shows as a connection that ends at once.
func (k *link) relay(ctx context.Context, near net.Conn) {
	defer near.Close()
	far, err := net.Dial("tcp", k.target)
	if err != nil {
		return
	}
	defer far.Close()
	ctx, end := context.WithCancel(ctx)
	k.done.Go(func() { k.there.copy(ctx, far, near); end() })
	k.done.Go(func() { k.back.copy(ctx, near, far); end() })
	<-ctx.Done()
}

func (k *link) close() {
	k.end()
	k.listener.Close() //nolint:errcheck // nobody needs it any more
	k.done.Wait()
}

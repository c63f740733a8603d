package kafka

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/server/localcluster"
)

// distance delays all traffic between nodes, through a proxy in front of each Raft port. Unlike a slow link it holds up no byte
// behind an earlier one.
type distance struct{ oneWay atomic.Int64 }

func (d *distance) setRoundTrip(roundTrip time.Duration) { d.oneWay.Store(int64(roundTrip / 2)) }

// interpose makes the nodes, which have not run yet, reach each other through the proxies.
func (d *distance) interpose(ctx context.Context, p *peer) error {
	var proxies []*localcluster.Node
	for _, n := range p.cluster.Nodes {
		addr, err := d.listen(ctx, p, "127.0.0.1:0", n.RaftAddr)
		if err != nil {
			return err
		}
		proxies = append(proxies, &localcluster.Node{ID: n.ID, RaftAddr: addr})
	}
	for _, n := range p.cluster.Nodes {
		n.Flags[slices.Index(n.Flags, "--peers")+1] = localcluster.Peers(proxies...)
	}
	return nil
}

// listen starts a proxy that lives as long as the peer, and returns its address.
func (d *distance) listen(ctx context.Context, p *peer, at, target string) (string, error) {
	l, err := net.Listen("tcp", at)
	if err != nil {
		return "", err
	}
	p.onClose(func() { _ = l.Close() })
	go func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			go d.connect(ctx, near, target)
		}
	}()
	return l.Addr().String(), nil
}

func (d *distance) connect(ctx context.Context, near net.Conn, addr string) {
	far, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		near.Close()
		return
	}
	go d.carry(far, near)
	d.carry(near, far)
}

// carry copies one direction, and closes its destination at the end.
func (d *distance) carry(to, from net.Conn) {
	const chunkBytes, maxChunks = 32 << 10, 256
	type chunk struct {
		bytes []byte
		due   time.Time
	}
	inTransit := make(chan chunk, maxChunks)
	go func() {
		defer close(inTransit)
		for buffer := make([]byte, chunkBytes); ; {
			n, err := from.Read(buffer)
			inTransit <- chunk{slices.Clone(buffer[:n]), time.Now().Add(time.Duration(d.oneWay.Load()))}
			if err != nil {
				return
			}
		}
	}()
	defer to.Close()
	for c := range inTransit {
		time.Sleep(time.Until(c.due))
		_, _ = to.Write(c.bytes) // the other direction notices a broken connection, and closes from
	}
}

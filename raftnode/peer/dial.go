package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// dialStagger is the delay before the next address is tried in parallel. A host that is gone does not respond at all, so
// waiting for each attempt to fail would take too long.
const dialStagger = 250 * time.Millisecond

// Dialed is a connection to a node, with the address at which it was reached.
type Dialed struct {
	net.Conn
	Addr string
}

// DialAny connects to the node id at one of addrs, which are ordered by preference. Attempts start dialStagger apart,
// or as soon as the previous attempt has failed. The first to complete its handshake wins. The handshake rejects any other node.
func (nw *Network) DialAny(ctx context.Context, id raft.ServerID, addrs []string, kind Kind) (Dialed, error) {
	if len(addrs) == 0 {
		return Dialed{}, fmt.Errorf("no address of node %s is known", NameOf(id))
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		Dialed
		err error
	}
	// The channel is unbuffered, so each connection has exactly one owner: either the caller receives it, or its
	// goroutine sees the cancellation and closes it.
	results := make(chan result)
	attempt := func(addr string) {
		r := result{Addr: addr}
		r.Conn, _, r.err = nw.Dial(ctx, addr, kind, id)
		select {
		case results <- r:
		case <-ctx.Done():
			if r.err == nil {
				r.Close()
			}
		}
	}
	var errs []error
	for started := 0; len(errs) < len(addrs); {
		var stagger <-chan time.Time
		if started < len(addrs) {
			go attempt(addrs[started])
			started++
			stagger = time.After(dialStagger)
		}
		select {
		case r := <-results:
			if r.err == nil {
				return r.Dialed, nil
			}
			errs = append(errs, r.err)
		case <-stagger:
		case <-ctx.Done():
			return Dialed{}, errors.Join(append(errs, ctx.Err())...)
		}
	}
	return Dialed{}, errors.Join(errs...)
}

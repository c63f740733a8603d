package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/sleep"
)

// dialStagger is how long one address is tried alone: a host that is gone answers
// nothing at all.
const dialStagger = 250 * time.Millisecond

// Dialed is a connection to a node, and the address it was reached at.
type Dialed struct {
	net.Conn
	Addr string
}

// DialAny connects to the node at one of its addresses, the likeliest first, and to no other.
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
	results := make(chan result)
	for i, addr := range addrs {
		go func() {
			r := result{Dialed: Dialed{Addr: addr}}
			if r.err = sleep.For(ctx, time.Duration(i)*dialStagger); r.err == nil {
				r.Conn, _, r.err = nw.Dial(ctx, addr, kind, id)
			}
			select {
			case results <- r:
			case <-ctx.Done():
				if r.err == nil {
					r.Close()
				}
			}
		}()
	}
	var errs []error
	for range addrs {
		select {
		case r := <-results:
			if r.err == nil {
				return r.Dialed, nil
			}
			errs = append(errs, r.err)
		case <-ctx.Done():
			return Dialed{}, errors.Join(append(errs, ctx.Err())...)
		}
	}
	return Dialed{}, errors.Join(errs...)
}

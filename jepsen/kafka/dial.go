package kafka

import (
	"context"
	"net"
	"time"

	"github.com/cpnode/cpnode/internal/net/hostnet"
)

// dialTimeout is that of franz-go.
const dialTimeout = 10 * time.Second

// Dial is a function for kgo.Dialer.
type Dial func(ctx context.Context, _, addr string) (net.Conn, error)

// DialOver returns the function that connects over a network.
func DialOver(network hostnet.Network) Dial {
	return func(ctx context.Context, _, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		return network.Dial(ctx, addr)
	}
}

package kafka

import (
	"context"
	"net"
	"sync/atomic"
)

// bootstrapAddr is never looked up in DNS, because bootstrap.dial replaces it.
const bootstrapAddr = "bootstrap.invalid:9092"

// bootstrap is an address that outlives the brokers, as a DNS name or a load balancer does. Without such an address, a rollout can leave a
// client with only the addresses of stopped brokers, which the client then retries forever.
type bootstrap struct{ broker atomic.Pointer[string] }

// pointTo makes new connections to bootstrapAddr go to the broker at addr.
func (b *bootstrap) pointTo(addr string) { b.broker.Store(&addr) }

// dial connects to addr, or to the current broker if addr is bootstrapAddr.
func (b *bootstrap) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if addr == bootstrapAddr {
		addr = *b.broker.Load()
	}
	return new(net.Dialer).DialContext(ctx, network, addr)
}

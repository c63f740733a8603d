package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The state of a login belongs to the connection, so these handlers pass their requests back to it.

func (b *Broker) saslHandshake(_ context.Context, c *call, r *kmsg.SASLHandshakeRequest) *kmsg.SASLHandshakeResponse {
	return c.conn.SASLHandshake(r)
}

func (b *Broker) saslAuthenticate(ctx context.Context, c *call, r *kmsg.SASLAuthenticateRequest) *kmsg.SASLAuthenticateResponse {
	return c.conn.SASLAuthenticate(ctx, r)
}

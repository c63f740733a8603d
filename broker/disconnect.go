package broker

import (
	"time"

	"github.com/cpnode/cpnode/broker/internal/clientlib"
)

// A broker moves some clients by disconnecting them; package clientconn explains how. That needs care behind a load balancer
// (disconnect_balancer.go), and around transactions (disconnect_transactions.go).

const (
	// idleDisconnectAfter is how long a connection may be idle before it is closed, which makes its client refresh metadata.
	idleDisconnectAfter = time.Second
	// balancerNoticesAfter is the fraction of a drain that a load balancer has for its health checks.
	balancerNoticesAfter = 0.5
)

// StaysConnected implements clientconn.Handler.
func (c *connection) StaysConnected() bool {
	return c.needs(clientlib.StayConnected) || c.movesAtProduce()
}

package broker

import (
	"context"
	"net"
	"time"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/link"
	"github.com/cpnode/cpnode/ops"
)

// lifelineCluster implements lifeline.Cluster.
type lifelineCluster struct {
	*cluster.Registry
	broker *Broker
}

func (c lifelineCluster) Dial(ctx context.Context, to *cluster.Broker) (net.Conn, error) {
	return c.broker.peerKey.Dial(ctx, to.PeerAddr, to.PeerKey, &link.Client{IsLifeline: true})
}

func (c lifelineCluster) MayFence() bool { return c.broker.featureLevel() >= ops.FastFencingLevel }

func (c lifelineCluster) FenceCrashed(ctx context.Context, crashed *cluster.Broker) error {
	_, err := c.broker.plane.FenceBroker(ctx, &ops.FenceBrokerRequest{BrokerID: crashed.ID, BrokerEpoch: crashed.Epoch, Crashed: true})
	return err
}

// reconfirmAfter is how long a connection's requests rely on one confirmation of the brokers.
const reconfirmAfter = 100 * time.Millisecond

// awaitCrashes precedes a response that directs the client to brokers. The client may have asked because one of them has just crashed.
func (b *Broker) awaitCrashes(ctx context.Context, c *call) {
	if c.conn.local || time.Since(c.conn.confirmedAt) < reconfirmAfter {
		b.lifelines.AwaitSuspects(ctx)
		return
	}
	b.lifelines.Confirm(ctx)
	c.conn.confirmedAt = time.Now()
}

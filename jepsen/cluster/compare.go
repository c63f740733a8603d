package cluster

import (
	"context"

	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// CompareBrokers stops the nodes for good, and fails unless their states are intact and equal.
func CompareBrokers(ctx context.Context, c *localcluster.Cluster) (err error) {
	defer must.Catch(&err)
	// A broker that stops writes an entry, which the nodes that stopped before it would lack.
	must.Do(c.Stop())
	for _, n := range c.Nodes {
		n.KafkaAddr = ""
	}
	must.Do(c.Start(ctx))
	must.Do(c.StopAlike(ctx))
	digests := map[string]bool{}
	for _, n := range c.Nodes {
		found := must.Get(c.Check(ctx, n))
		must.Hold(found.Clean, "cpnode check finds damage on node %s: %s", n.ID, found.Answer)
		digests[found.Digest] = true
	}
	must.Hold(len(digests) == 1, "the nodes have different states: %v", digests)
	return nil
}

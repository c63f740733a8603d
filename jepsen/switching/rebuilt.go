package main

import (
	"context"

	"github.com/cpnode/cpnode/test/framework/must"
)

// rebuilt follows oneWiped: it kills leaders until the broker whose log ends before the seal is the leader. That
// broker restarts its log at the seal from remote storage, and serves.
func (c *cluster) rebuilt(ctx context.Context) {
	p, short := c.oneWiped(ctx)
	for {
		c.allServing(ctx, "all brokers are back")
		d := c.ledBySomebody(ctx, p.ref)
		if d.Leader == short {
			break
		}
		c.kill(d.Leader)
		c.takenOver(ctx, p.ref, d.Leader)
		c.start(d.Leader)
	}
	c.say("broker %d leads, whose disk was wiped", short)
	end := p.next.Load()
	c.until(ctx, "the log of the leader is rebuilt", func() {
		s := c.status(ctx, short, p.ref)
		must.Hold(s.LocalLogStart > 0 && s.End >= end, "%s", &s)
	})
	c.say("its log is rebuilt up to offset %d", end)
	p.send(ctx, 100, 10)
	c.readWholeEverywhere(ctx, p.ref, p.next.Load())
}

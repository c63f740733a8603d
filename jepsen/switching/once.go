package main

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// once runs one switch without faults, except that all local copies of the prefix are overwritten as soon as they must
// no longer be trusted.
func (c *cluster) once(ctx context.Context) {
	p := c.newTopic(ctx, "orders", 0)
	p.send(ctx, 10_000, 100)
	c.say("%d classic records acknowledged", p.next.Load())
	c.holdAll(pointBeforeFlag)
	var seal int64
	p.meanwhile(ctx, func(ctx context.Context) {
		seal = c.switchAndSeal(ctx, p)
		c.flagAndTamper(ctx, p.ref, seal)
		c.prefixDeleted(ctx, p.ref)
	})
	c.say("every broker has deleted its prefix; %d records acknowledged, %d of them diskless", p.next.Load(), p.next.Load()-seal)
	c.readWholeEverywhere(ctx, p.ref, p.next.Load())
	c.checkFlagEntry(ctx, c.layout.Brokers[1].ID, p.ref)
	c.deleteTopic(ctx, p.ref)
}

// deleteTopic deletes the topic, and waits until no broker has data of it.
func (c *cluster) deleteTopic(ctx context.Context, ref ops.LogRef) {
	must.Get(c.client.DeleteTopics(ctx, &ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{ref.TopicID}}))
	c.until(ctx, "the local logs of a deleted topic are gone", func() {
		for _, a := range c.layout.Brokers {
			_, err := os.Stat(logDir(logsDir(c.dir, a.ID), ref))
			must.Hold(errors.Is(err, fs.ErrNotExist), "broker %d: %w", a.ID, cmp.Or(err, fs.ErrExist))
		}
	})
	c.say("topic deleted, and every broker's log of it")
}

// switchAndSeal begins the switch and waits for the seal, and for 500 records after it.
func (c *cluster) switchAndSeal(ctx context.Context, p *producer) (seal int64) {
	c.beginSwitch(ctx, p.ref)
	d := c.described(ctx, p.ref, "the seal is committed", func(d *ops.DescribedPartition) bool {
		return d.ClassicToDisklessStartOffset >= 0
	})
	seal = d.ClassicToDisklessStartOffset
	c.say("sealed at offset %d", seal)
	c.until(ctx, "diskless records are written", func() { must.Hold(p.next.Load() >= seal+500, "too few are") })
	return seal
}

// flagAndTamper lets the flag be committed, and overwrites the prefix on all disks once every broker knows the flag
// and before any has deleted a segment. Uploads are paused meanwhile, which also pauses deletion.
func (c *cluster) flagAndTamper(ctx context.Context, ref ops.LogRef, seal int64) {
	c.everywhere(ctx, ref, "the prefix is uploaded", func(s *statusAnswer) bool { return s.HighestRemote >= seal-1 })
	c.say("the prefix is in remote storage, and every broker's metadata lists it")
	c.setCopying(ctx, false)
	c.releaseAll(pointBeforeFlag)
	c.everywhere(ctx, ref, "the flag is known", func(s *statusAnswer) bool { return s.State == ops.StatePrefixInRemoteStorage })
	c.say("flag committed, and known to every broker")
	for _, id := range c.live() {
		n := c.tamper(id, ref, seal)
		must.Hold(n != 0, "broker %d has no local segment of the prefix to overwrite", id)
		c.say("broker %d: payloads of %d local prefix segments overwritten", id, n)
	}
	c.readWholeEverywhere(ctx, ref, seal)
	c.setCopying(ctx, true)
}

func (c *cluster) setCopying(ctx context.Context, on bool) {
	for _, id := range c.live() {
		must.Get(call[empty](ctx, c.addr(id), verbCopying, copyingRequest{on}))
	}
}

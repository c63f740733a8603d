package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

// oneWiped runs a switch in which one follower loses its disk before the seal is committed, and the leader is killed
// before that follower is back in sync. The other follower becomes the leader and completes the switch. It returns the
// broker whose local log ends before the seal.
func (c *cluster) oneWiped(ctx context.Context) (p *producer, short int32) {
	for attempt := 1; ; attempt++ {
		p, leader, wiped := c.wipeAndKill(ctx, "one-wiped", 1)
		if c.takenOver(ctx, p.ref, leader) {
			c.switchCompletes(ctx, p, "another follower leads, and the switch completes")
			c.comesBack(ctx, p, leader)
			c.checkFlagEntry(ctx, leader, p.ref)
			return p, wiped[0]
		}
		c.comesBack(ctx, p, leader)
		must.Hold(attempt < attempts, "in %d attempts the other follower was always fenced", attempts)
		c.say("the other follower was fenced before the leader was killed: again")
	}
}

// allWiped is the same with all followers wiped: only the leader has the prefix, and the partition is offline until it
// returns.
func (c *cluster) allWiped(ctx context.Context) {
	p, leader, _ := c.wipeAndKill(ctx, "all-wiped", len(c.layout.Brokers)-1)
	c.staysOffline(ctx, p)
	c.say("nobody serves the partition, and an unclean election is refused, while broker %d is down", leader)
	c.comesBack(ctx, p, leader)
}

// wipeAndKill fills a topic, begins the switch, holds the leader before it commits the seal, restarts some followers
// on empty disks and holds them before their first fetch, and kills the leader.
func (c *cluster) wipeAndKill(ctx context.Context, name string, n int) (p *producer, leader int32, wiped []int32) {
	c.wipes++
	p = c.newTopic(ctx, fmt.Sprintf("%s-%d", name, c.wipes), 0)
	p.send(ctx, 1000, 50)
	c.holdAll(pointBeforeSeal)
	c.beginSwitch(ctx, p.ref)
	d := c.ledBySomebody(ctx, p.ref)
	followers := slices.DeleteFunc(d.Replicas, func(id int32) bool { return id == d.Leader })
	wiped = followers[:n]
	for _, id := range wiped {
		c.hold(pointClassicFetch, id)
		c.wipe(ctx, id)
	}
	d = c.described(ctx, p.ref, "the others are in sync", func(d *ops.DescribedPartition) bool {
		return len(d.ISR) == len(d.Replicas)-n && d.Leader >= 0
	})
	c.kill(d.Leader)
	c.releaseAll(pointBeforeSeal)
	c.say("broker %d, which leads, was killed", d.Leader)
	return p, d.Leader, wiped
}

// ledBySomebody waits until there is a leader.
func (c *cluster) ledBySomebody(ctx context.Context, ref ops.LogRef) ops.DescribedPartition {
	return c.described(ctx, ref, "there is a leader", func(d *ops.DescribedPartition) bool { return d.Leader >= 0 })
}

// wipe kills a broker, deletes its logs, and restarts it. Its control plane node's directory is on another disk.
func (c *cluster) wipe(ctx context.Context, broker int32) {
	c.kill(broker)
	must.Do(os.RemoveAll(logsDir(c.dir, broker)))
	c.start(broker)
	c.allServing(ctx, "the wiped broker is back")
	c.say("broker %d is back on an empty disk", broker)
}

// takenOver waits until another broker is the leader, or the last ISR member is down.
func (c *cluster) takenOver(ctx context.Context, ref ops.LogRef, dead int32) bool {
	d := c.described(ctx, ref, "the dead leader is fenced", func(d *ops.DescribedPartition) bool { return d.Leader != dead })
	return d.Leader >= 0
}

// staysOffline waits until there is no leader, and then checks for a while that no broker serves the partition.
func (c *cluster) staysOffline(ctx context.Context, p *producer) {
	c.described(ctx, p.ref, "nobody leads", func(d *ops.DescribedPartition) bool { return d.Leader == -1 })
	for range 10 {
		for _, id := range c.live() {
			c.refuses(ctx, id, p)
		}
		must.Hold(c.describe(ctx, p.ref).Leader == -1, "somebody leads without the prefix")
		must.Sleep(ctx, retryPause)
	}
	answer := must.Get(c.client.ElectLeader(ctx, &ops.ElectLeaderRequest{
		TopicID: p.ref.TopicID, Partition: p.ref.Partition, Election: "unclean",
	}))
	must.Hold(answer.Error == ops.EligibleLeadersNotAvailable, "unclean election answers %s", answer.Error)
}

// refuses fails if a broker without the prefix serves a consumer or a producer.
func (c *cluster) refuses(ctx context.Context, broker int32, p *producer) {
	read, err := call[consumeAnswer](ctx, c.addr(broker), verbConsume, consumeRequest{p.ref, 0})
	must.Hold(errors.Is(err, errAgain), "broker %d serves without the prefix: %+v, error %s", broker, read, fmt.Sprint(err))
	next := recordSet{ProducerID: 1, BaseSequence: int32(p.next.Load()), Records: []string{"taken without the prefix"}}
	written, err := call[produceAnswer](ctx, c.addr(broker), verbProduce, produceRequest{p.ref, next})
	must.Hold(errors.Is(err, errAgain), "broker %d takes records without the prefix: %+v, error %s", broker, written, fmt.Sprint(err))
}

// comesBack restarts the old leader, lets the wiped followers fetch, and waits for the switch to complete.
func (c *cluster) comesBack(ctx context.Context, p *producer, leader int32) {
	c.releaseAll(pointClassicFetch)
	c.start(leader)
	c.say("broker %d is started again", leader)
	c.switchCompletes(ctx, p, "the switch is complete")
	c.allServing(ctx, "the killed broker is back")
	c.prefixDeleted(ctx, p.ref)
	c.readWholeEverywhere(ctx, p.ref, p.next.Load())
}

// switchCompletes waits for the flag, and writes some diskless records.
func (c *cluster) switchCompletes(ctx context.Context, p *producer, what string) {
	c.described(ctx, p.ref, what, func(d *ops.DescribedPartition) bool { return d.ClassicPrefixInRemoteStorage })
	c.say("%s", what)
	p.send(ctx, 100, 10)
}

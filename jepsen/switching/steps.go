package main

import (
	"context"
	"crypto/rand"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// newTopic registers a topic with one partition and all brokers as replicas. leader is the index of the broker that
// leads it.
func (c *cluster) newTopic(ctx context.Context, name string, leader int) *producer {
	return c.registerTopic(ctx, &ops.RegisterPartitionsRequest{TopicName: name, Config: map[string]string{"remote.storage.enable": "true"}},
		leader)
}

// registerTopic is newTopic with more options.
func (c *cluster) registerTopic(ctx context.Context, r *ops.RegisterPartitionsRequest, leader int) *producer {
	var id store.TopicID
	rand.Read(id[:])
	p := &producer{cluster: c, ref: ops.LogRef{TopicID: id}, at: leader}
	var replicas []int32
	for i := range c.layout.Brokers {
		replicas = append(replicas, c.layout.Brokers[(leader+i)%len(c.layout.Brokers)].ID)
	}
	c.allServing(ctx, "all brokers are registered")
	r.TopicID, r.Partitions = id, []ops.RegisterPartition{{Partition: 0, Replicas: replicas}}
	answer := must.Get(c.client.RegisterPartitions(ctx, r))
	must.Hold(answer.Error == ops.None, "register-partitions: %s: %s", answer.Error, answer.Message)
	kind := "classic"
	if r.Diskless {
		kind = "diskless"
	}
	c.say("topic %s: one %s partition, replicas %v", r.TopicName, kind, replicas)
	return p
}

// allServing waits until every broker is registered.
func (c *cluster) allServing(ctx context.Context, what string) {
	c.until(ctx, what, func() {
		for _, a := range c.layout.Brokers {
			must.Get(call[empty](ctx, a.HTTP, verbReady, empty{}))
		}
	})
}

// described waits until a partition's description satisfies a condition.
func (c *cluster) described(
	ctx context.Context, ref ops.LogRef, what string, wanted func(*ops.DescribedPartition) bool,
) (d ops.DescribedPartition) {
	c.until(ctx, what, func() {
		d = c.describe(ctx, ref)
		must.Hold(wanted(&d), "%s, leader %d, ISR %v", d.State, d.Leader, d.ISR)
	})
	return d
}

// beginSwitch begins the switch, which requires all replicas to be in sync.
func (c *cluster) beginSwitch(ctx context.Context, ref ops.LogRef) {
	c.until(ctx, "the switch has begun", func() {
		answer := must.Get(c.client.BeginSwitch(ctx, &ops.BeginSwitchRequest{TopicID: ref.TopicID}))
		must.Hold(answer.Error == ops.None, "begin-switch: %s: %s", answer.Error, answer.Message)
	})
	c.say("begin-switch")
}

// prefixDeleted waits until no broker has a segment of the prefix.
func (c *cluster) prefixDeleted(ctx context.Context, ref ops.LogRef) {
	c.everywhere(ctx, ref, "every broker has deleted its prefix", withoutPrefix)
}

func withoutPrefix(s *statusAnswer) bool {
	return s.Serving && s.State == ops.StatePrefixInRemoteStorage && s.PrefixSegments == 0
}

// everywhere waits until a condition holds on every running broker.
func (c *cluster) everywhere(ctx context.Context, ref ops.LogRef, what string, holds func(*statusAnswer) bool) {
	c.until(ctx, what, func() { c.onAll(ctx, ref, holds) })
}

// onAll fails unless a condition holds on every running broker.
func (c *cluster) onAll(ctx context.Context, ref ops.LogRef, holds func(*statusAnswer) bool) {
	for _, id := range c.live() {
		s := c.status(ctx, id, ref)
		must.Hold(holds(&s), "broker %d: %s", id, &s)
	}
}

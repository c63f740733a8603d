package share

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/ops"
)

// claimTimeout includes finding start offsets by time, which reads objects.
const claimTimeout = 30 * time.Second

// leadership returns a function that reports whether this broker is the one of those that should hold a partition.
func (h *Holder) leadership(brokers []cluster.Broker) func(*ops.TopicInfo, int32) bool {
	h.mu.Lock()
	self := h.self
	h.hasPeers = len(brokers) > 1
	h.mu.Unlock()
	holders := cluster.Holders(brokers)
	return func(topic *ops.TopicInfo, partition int32) bool {
		leader := holders.Of(topic, partition)
		return self.serving && leader != nil && leader.ID == self.id && leader.Epoch == self.epoch
	}
}

// prepare finds the partitions of a fetch, and begins to claim those that are not held.
func (g *shareGroup) prepare(sources []*source) {
	h := g.holder
	now := time.Now()
	var claims []*candidate
	for _, s := range sources {
		p := g.partitions[s.log]
		// A partition that another broker leads is not rejected here: only its row shows whether this broker has it pinned.
		if s.code == 0 && !h.self.serving {
			s.code = notLeader
		}
		if s.code == notLeader && s.topic != nil && p != nil {
			p.forget()
		}
		if s.code != 0 {
			continue
		}
		isNew := p == nil
		if isNew {
			p = g.newPartition(s.log)
		}
		retries := p.code != 0 && now.After(p.retryAt)
		if retries {
			p.code = 0
		}
		if isNew || (retries && !p.held) {
			claims = append(claims, &candidate{partition: p, topic: s.topic, start: unknownOffset})
		}
		s.partition = p
		p.used = now
	}
	if len(claims) > 0 {
		self := h.self
		h.running.Go(func() { g.claim(self, claims) })
	}
}

// candidate is a partition while it is being claimed.
type candidate struct {
	partition *partition
	topic     *ops.TopicInfo
	start     int64 // for a row without a start offset
	displaced bool  // another broker leads it
	code      int16
	row       ops.ClaimedSharePartition
}

func (g *shareGroup) claim(self identity, candidates []*candidate) {
	h := g.holder
	ctx, cancel := context.WithTimeout(h.ctx, claimTimeout)
	defer cancel()
	for some := range slices.Chunk(candidates, h.config.Limits.Items) {
		began := time.Now()
		settings, err := g.claimRows(ctx, self, some)
		if err != nil && h.ctx.Err() == nil {
			h.config.Logger.Warn("kafka: cannot claim partitions of a share group; its members retry", "group", g.id, "error", err)
		}
		h.mu.Lock()
		if err == nil {
			g.configure(settings.ShareSettings, began)
			g.archive.configure(settings.DeadLetters, began)
		}
		for _, c := range some {
			if err != nil {
				c.code = notLeader
			}
			c.finish()
		}
		h.mu.Unlock()
	}
}

// claimRows first confirms that this broker is the one to hold the rows. Otherwise it could fence the true holder.
func (g *shareGroup) claimRows(ctx context.Context, self identity, candidates []*candidate) (settings Settings, _ error) {
	h := g.holder
	keys := make([]ops.SharePartition, len(candidates))
	for i, c := range candidates {
		keys[i] = c.partition.key()
	}
	stored, err := h.plane.GetSharePartitions(ctx, &ops.GetSharePartitionsRequest{Partitions: keys, WithBrokers: true})
	if err != nil {
		return settings, err
	}
	if settings, err = h.config.Settings(ctx, g.id); err != nil {
		return settings, err
	}
	leads := h.leadership(cluster.InService(stored.Brokers))
	var unstarted []*candidate
	for i, c := range candidates {
		c.displaced = !leads(c.topic, c.partition.log.Partition)
		switch row := &stored.Partitions[i]; {
		case !c.mayClaim(self, row.Pin):
			c.code = notLeader
		case row.Error != ops.None:
			c.code = kerr.UnknownTopicOrPartition.Code
		case row.StartOffset < 0:
			unstarted = append(unstarted, c)
		}
	}
	h.findStarts(ctx, unstarted, settings.ShareSettings)
	return settings, h.sendClaim(ctx, self, slices.DeleteFunc(slices.Clone(candidates), func(c *candidate) bool { return c.code != 0 }))
}

// mayClaim reports whether this broker leads a partition that no other has pinned. It also claims a partition that it still
// holds for another group, because Metadata sends the members of both here.
func (c *candidate) mayClaim(self identity, pin ops.SharePin) bool {
	p := c.partition
	h := p.group.holder
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case pin.Excludes(self.id):
		return false
	case !c.displaced || h.moves[p.log] != nil:
		return true
	case pin != ops.SharePin{} && !p.forgotten: // it is left over, and would send the members here for ever
		h.unpinner.enqueue(p.key())
	}
	return false
}

// Kafka's timestamps for the ends of a log.
const latest, earliest = -1, -2

// findStarts applies share.auto.offset.reset. As in Kafka, the latest offset is the high watermark under either isolation level.
func (h *Holder) findStarts(ctx context.Context, candidates []*candidate, settings group.ShareSettings) {
	switch reset := settings.AutoOffsetReset; {
	case reset.Earliest:
		h.lookUpStarts(ctx, candidates, earliest)
	case reset.ByDuration:
		// The end is read first, so that a record that arrives between the two lookups is not skipped.
		h.lookUpStarts(ctx, candidates, latest)
		h.lookUpStarts(ctx, candidates, max(time.Now().Add(-reset.Duration).UnixMilli(), 0))
	default:
		h.lookUpStarts(ctx, candidates, latest)
	}
}

// lookUpStarts leaves the start of a partition as it is if no record is that late.
func (h *Holder) lookUpStarts(ctx context.Context, candidates []*candidate, timestamp int64) {
	if len(candidates) == 0 {
		return
	}
	topics := make([]*ops.TopicInfo, len(candidates))
	partitions := make([]int32, len(candidates))
	for i, c := range candidates {
		topics[i] = c.topic
		partitions[i] = c.partition.log.Partition
	}
	for i, found := range h.config.Offsets(ctx, topics, partitions, timestamp) {
		switch {
		case found.Code != 0:
			candidates[i].code = notLeader
		case found.Offset >= 0:
			candidates[i].start = found.Offset
		}
	}
}

func (h *Holder) sendClaim(ctx context.Context, self identity, candidates []*candidate) error {
	if len(candidates) == 0 {
		return nil
	}
	if err := h.unpinner.order.Acquire(ctx, 1); err != nil {
		return err
	}
	defer h.unpinner.order.Release(1)
	request := &ops.ClaimSharePartitionsRequest{BrokerID: self.id, BrokerEpoch: self.epoch, Pin: true}
	candidates = h.notePins(candidates)
	for _, c := range candidates {
		request.Partitions = append(request.Partitions, ops.ClaimSharePartition{SharePartition: c.partition.key(), StartOffset: c.start})
	}
	response, err := h.plane.ClaimSharePartitions(ctx, request)
	if err != nil {
		return err
	}
	for i, c := range candidates {
		c.row = response.Partitions[i]
		c.code = codeOf(c.row.Error)
	}
	return nil
}

// notePins returns the candidates that are still wanted, and cancels the removal of their earlier pins.
func (h *Holder) notePins(candidates []*candidate) []*candidate {
	h.mu.Lock()
	defer h.mu.Unlock()
	candidates = slices.DeleteFunc(candidates, func(c *candidate) bool { return c.partition.forgotten })
	for _, c := range candidates {
		c.partition.pinned = true
		delete(h.unpinner.pending, c.partition.key())
	}
	return candidates
}

// codeOf makes a client ask for metadata and retry, whatever the control plane has refused.
func codeOf(code ops.Code) int16 {
	switch code {
	case ops.None:
		return 0
	case ops.UnknownTopicOrPartition:
		return kerr.UnknownTopicOrPartition.Code
	}
	return notLeader
}

func (c *candidate) finish() {
	switch p := c.partition; {
	case p.forgotten:
	case c.code != 0:
		p.fail(c.code)
	default:
		p.held = true
		p.holderEpoch = c.row.HolderEpoch
		p.leaderEpoch = c.row.LeaderEpoch
		p.window = newWindow(c.row.StartOffset, c.row.Runs)
		p.startArchiving()
		if c.displaced {
			p.displace()
			p.move.advance()
		}
		p.offer()
	}
}

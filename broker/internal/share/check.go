package share

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

const (
	// checkInterval bounds how long an idle holder misses a reset, a new leader or new settings.
	checkInterval = time.Second
	checkTimeout  = 2 * time.Second
	// idleAfter is how long a partition is kept without a fetch or a lock. It exceeds maxPark.
	idleAfter = time.Minute
)

// claim is a partition with the holder epoch that it had before a read.
type claim struct {
	partition *partition
	epoch     int64
}

func (h *Holder) checkRegularly() {
	for sleep.For(h.ctx, checkInterval) == nil {
		groups, claims := h.sweep()
		if len(groups) == 0 {
			continue
		}
		h.checkLeaders(claims)
		h.verify(h.ctx, claims)
		for _, g := range groups {
			h.refreshSettings(h.ctx, g)
		}
	}
}

// sweep drops what nobody uses, and returns the groups that have partitions, and those of them that are held.
func (h *Holder) sweep() (groups []*shareGroup, claims []claim) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.writer.activeMembers = 0
	for _, g := range h.groups {
		for _, m := range g.members {
			if m.acknowledged {
				h.writer.activeMembers++
			}
			m.acknowledged = false
		}
		for _, p := range g.partitions {
			p.sweep()
			if p.held {
				claims = append(claims, claim{p, p.holderEpoch})
			}
		}
		switch {
		case len(g.partitions) > 0:
			groups = append(groups, g)
		case len(g.members) == 0:
			g.drop()
		}
	}
	return groups, claims
}

func (p *partition) sweep() {
	h := p.group.holder
	isIdle := len(p.group.members) == 0 || time.Since(p.used) > idleAfter
	switch {
	case isIdle && !p.isBusy() && p.archiver == nil: // without a member, no broker would resume its dead letters
		p.forget()
	case h.isOverBudget() && p.buffer.bytes > h.bufferShare() && time.Since(p.used) > checkInterval:
		p.buffer.clear()
		p.seek()
	}
}

func (g *shareGroup) drop() {
	delete(g.holder.groups, g.id)
	if g.feed.stop != nil {
		g.feed.stop()
	}
}

// checkLeaders begins to move the partitions that another broker leads now, and advances all moves.
func (h *Holder) checkLeaders(claims []claim) {
	ctx, cancel := context.WithTimeout(h.ctx, checkTimeout)
	defer cancel()
	leads := h.leadership(h.config.Brokers(ctx))
	var deleted []claim
	led := make(map[*partition]bool, len(claims))
	for _, c := range claims {
		log := c.partition.log
		switch topic, err := h.config.Topic(ctx, log.TopicID, log.Partition); {
		case err != nil:
		case topic == nil:
			deleted = append(deleted, c)
		default:
			led[c.partition] = leads(topic, log.Partition)
		}
	}
	h.forget(deleted)
	h.mu.Lock()
	defer h.mu.Unlock()
	for p, isLed := range led {
		p.followLeader(isLed)
	}
	for _, m := range h.moves {
		m.advance()
	}
}

func (p *partition) followLeader(isLed bool) {
	switch {
	case p.forgotten:
	case isLed && p.move != nil:
		p.leaveMove()
		p.offer()
	case isLed:
	case p.pinned:
		p.displace()
	default:
		p.forget()
	}
}

// verify forgets the partitions whose rows were claimed, reset or deleted since. Without a control plane it keeps them: the
// broker's session then ends soon.
func (h *Holder) verify(ctx context.Context, claims []claim) {
	if len(claims) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	var lost []claim
	for some := range slices.Chunk(claims, h.config.Limits.Items) {
		request := &ops.GetSharePartitionsRequest{Partitions: make([]ops.SharePartition, len(some))}
		for i, c := range some {
			request.Partitions[i] = c.partition.key()
		}
		stored, err := h.plane.GetSharePartitions(ctx, request)
		if err != nil {
			break
		}
		for i, c := range some {
			if stored.Partitions[i].HolderEpoch != c.epoch {
				lost = append(lost, c)
			}
		}
	}
	h.forget(lost)
}

func (h *Holder) forget(claims []claim) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, c := range claims {
		c.partition.forget()
	}
}

// refreshSettings keeps a group's settings if they cannot be read.
func (h *Holder) refreshSettings(ctx context.Context, g *shareGroup) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	began := time.Now()
	settings, err := h.config.Settings(ctx, g.id, api.Stale())
	if err != nil {
		return
	}
	h.mu.Lock()
	g.configure(settings.ShareSettings, began)
	isConfirmed := settings.DeadLetters == g.archive.settings
	h.mu.Unlock()
	if isConfirmed {
		return
	}
	// This node's state may be from before the group got its dead-letter topic, and records would be dropped on its word.
	began = time.Now()
	settings, err = h.config.Settings(ctx, g.id)
	if err != nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	g.archive.configure(settings.DeadLetters, began)
}

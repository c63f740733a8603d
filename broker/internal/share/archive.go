package share

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/cpnode/cpnode/broker/internal/deadletter"
	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/ops"
)

// A record that is given up in a group with a dead-letter topic is finished in three steps. The row first says that it is archiving,
// which confirms the acknowledgement. Then its dead letter is stored, and only then does the row finish it. Whoever holds the partition
// after a crash finds the first step in the row, and repeats the second. So a letter may be doubled, but is never lost.

const (
	// maxTurns bounds the partitions that write dead letters at once, and with them the memory of those. maxGroupTurns leaves turns
	// to the other groups while the records of one wait for the object store.
	maxTurns, maxGroupTurns = 32, 8
	// archivePatience is how long dead letters that do not advance keep a partition from moving. The next holder resumes them.
	archivePatience = 3 * time.Second
)

var archiveRetry = backoff.Policy{First: 100 * time.Millisecond, Max: 5 * time.Second}

// archive is what the partitions of a group share for their dead letters.
type archive struct {
	// settings never come from a stale read, since records are dropped if they name no topic.
	settings     deadletter.Settings
	settingsAsOf time.Time
	turns        *semaphore.Weighted
}

func (a *archive) configure(settings deadletter.Settings, asOf time.Time) {
	if !asOf.Before(a.settingsAsOf) {
		a.settings = settings
		a.settingsAsOf = asOf
	}
}

// archiver is the goroutine that writes the dead letters of a partition. It runs while any record is archiving.
type archiver struct {
	partition *partition
	stop      context.CancelFunc
	// advancedAt is when it began, or last stored letters. It needs the holder's lock.
	advancedAt time.Time
}

// isAdvancing is false for nil.
func (a *archiver) isAdvancing() bool { return a != nil && time.Since(a.advancedAt) < archivePatience }

// giveUp ends the deliveries of an acquired run.
func (p *partition) giveUp(r *run, cause int8) {
	event := "exhausted"
	if cause == ops.DeadLetterRejected {
		event = "rejected"
	}
	p.countFailed(event, r.next-r.first)
	if p.group.archive.settings.Topic == "" {
		r.delivery = delivery{state: finished}
		return
	}
	r.delivery = delivery{state: released, count: r.count, deadLetter: cause}
}

func (p *partition) countFailed(event string, records int64) {
	if count := p.group.holder.config.Failed; count != nil && records > 0 {
		count(p.group.id, p.log.TopicID, event, records)
	}
}

// startArchiving follows a claim or a write, after which the row has the records that were given up.
func (p *partition) startArchiving() {
	for i := range p.window.runs {
		if r := &p.window.runs[i]; r.state == storing && r.deadLetter != 0 {
			r.state = archiving
		}
	}
	if p.archiver != nil || !p.hasArchiving() {
		return
	}
	h := p.group.holder
	ctx, stop := context.WithCancel(h.ctx)
	a := &archiver{partition: p, stop: stop, advancedAt: time.Now()}
	p.archiver = a
	h.running.Go(func() { a.run(ctx) })
}

func (p *partition) hasArchiving() bool {
	return slices.ContainsFunc(p.window.runs, func(r run) bool { return r.state == archiving })
}

// run ends when the last letter is stored, or the partition is forgotten.
func (a *archiver) run(ctx context.Context) {
	for failures := 0; ctx.Err() == nil; {
		if a.takeTurn(ctx) == nil {
			failures = 0
			continue
		}
		_ = archiveRetry.Wait(ctx, failures) // the loop ends with ctx
		failures++
	}
}

// takeTurn stores the next batch of dead letters, and finishes their records.
func (a *archiver) takeTurn(ctx context.Context) error {
	g := a.partition.group
	for _, turns := range []*semaphore.Weighted{g.archive.turns, g.holder.archiveTurns} {
		if err := turns.Acquire(ctx, 1); err != nil {
			return err
		}
		defer turns.Release(1)
	}
	order := a.nextOrder()
	if len(order.Ranges) == 0 { // the partition is forgotten
		return ctx.Err()
	}
	receipt, err := g.holder.send(ctx, order)
	if err != nil {
		if ctx.Err() == nil {
			g.holder.reportArchiveFailure(order, err)
		}
		return err
	}
	g.holder.metrics.deadLettered.Add(float64(receipt.Letters))
	a.partition.countFailed("dead_lettered", int64(receipt.Letters))
	g.holder.metrics.notCopied.Add(float64(receipt.NotCopied))
	a.finish(order.Ranges, receipt.Next)
	return nil
}

// nextOrder has all records that are archiving, and the group's present settings.
func (a *archiver) nextOrder() *deadletter.Order {
	p := a.partition
	p.group.holder.mu.Lock()
	defer p.group.holder.mu.Unlock()
	order := &deadletter.Order{Settings: p.group.archive.settings, Group: p.group.id, Log: p.log}
	for _, r := range p.window.runs {
		if r.state == archiving {
			order.Ranges = append(order.Ranges, deadletter.Range{First: r.first, Next: r.next, DeliveryCount: r.count, Cause: r.deadLetter})
		}
	}
	return order
}

// send stores the first letters of an order.
func (h *Holder) send(ctx context.Context, order *deadletter.Order) (deadletter.Receipt, error) {
	needsNoLetters := deadletter.Receipt{Next: noLimit}
	if order.Topic == "" { // an operator has removed it since, which is how to drop letters that cannot be written
		return needsNoLetters, nil
	}
	ctx, cancel := context.WithTimeout(ctx, deadletter.Timeout)
	defer cancel()
	source, err := h.config.Topic(ctx, order.Log.TopicID, order.Log.Partition)
	switch {
	case err != nil:
		return deadletter.Receipt{}, err
	case source == nil: // the partition is about to be forgotten, and its row returns if the topic does
		return deadletter.Receipt{}, deadletter.ErrSourceDeleted
	case source.TopicName == order.Topic: // the records are there already, and each letter would cause the next
		return needsNoLetters, nil
	}
	order.SourceTopic = source.TopicName
	topic, err := h.config.DeadLetterTopic(ctx, order.Topic)
	if err != nil {
		return deadletter.Receipt{}, err
	}
	return order.Send(ctx, h.reader, topic)
}

func (h *Holder) reportArchiveFailure(order *deadletter.Order, err error) {
	h.metrics.deadLetterFailures.Inc()
	h.archiveFailures.Say(order.Topic, func() {
		h.config.Logger.Warn("kafka: cannot store the dead letters of a share group; their records wait",
			"group", order.Group, "topic", order.Topic, "error", err)
	})
}

// finish finishes the records of the ranges below an offset. Others in between may have become archiving since the order was made.
func (a *archiver) finish(ranges []deadletter.Range, next int64) {
	p := a.partition
	p.group.holder.mu.Lock()
	defer p.group.holder.mu.Unlock()
	if p.forgotten {
		return
	}
	for _, r := range ranges {
		if r.First < next {
			p.window.set(r.First, min(r.Next, next), delivery{state: finished})
		}
	}
	a.advancedAt = time.Now()
	if !p.hasArchiving() {
		a.stop()
		p.archiver = nil
	}
	p.changed()
	p.offer()
}

// countArchiving returns how many records wait for their dead letters. It needs the holder's lock.
func (h *Holder) countArchiving() (records int64) {
	for _, g := range h.groups {
		for _, p := range g.partitions {
			if p.archiver != nil {
				records += p.window.count(archiving)
			}
		}
	}
	return records
}

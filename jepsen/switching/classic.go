package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	switchover "github.com/cpnode/cpnode/switch"
	"github.com/cpnode/cpnode/switch/segmentlog"
)

// classicFetch replicates the leader's log to a follower, within one leader epoch.
type classicFetch struct {
	broker      *broker
	ref         ops.LogRef
	leader      int32
	leaderEpoch int32
}

// run continues until ctx ends, or the gate releases the follower at the seal.
func (c classicFetch) run(ctx context.Context) (afterwards func()) {
	agreed := false
	for ctx.Err() == nil {
		if c.broker.gate.LeavesClassic(c.ref) {
			return func() { c.broker.gate.Evicted(c.ref) }
		}
		err := c.broker.points.hold(ctx, pointClassicFetch)
		if err == nil && !agreed {
			agreed, err = c.agree(ctx)
		}
		if err == nil && agreed {
			err = c.fetch(ctx)
		}
		if err != nil && ctx.Err() == nil {
			if errors.Is(err, segmentlog.ErrStorage) {
				c.broker.LogDirFailed(c.ref, err)
			}
			c.broker.logger.Debug("classic fetch", "leader", c.leader, "epoch", c.leaderEpoch, "error", err)
			_ = sleep.For(ctx, retryPause) // the loop checks ctx
		}
	}
	return nil
}

// agree truncates one diverging suffix of this log: the records of its last leader epoch that the leader does not
// have. It returns true when the logs agree.
func (c classicFetch) agree(ctx context.Context) (bool, error) {
	var last switchover.EpochStart
	var end int64
	err := c.broker.gate.WithLog(c.ref, func(log switchover.LocalLog) error {
		if epochs := log.Epochs(); len(epochs) > 0 {
			last, end = epochs[len(epochs)-1], log.EndOffset()
		}
		return nil
	})
	if err != nil || end == 0 {
		return err == nil, err
	}
	answer, err := call[endOfEpochAnswer](ctx, c.broker.known.endpoint(c.leader), verbEndOfEpoch,
		endOfEpochRequest{Ref: c.ref, Epoch: last.Epoch, LeaderEpoch: c.leaderEpoch})
	switch {
	case err != nil:
		return false, err
	case answer.Epoch != last.Epoch:
		return false, c.broker.gate.TruncateFollower(c.ref, c.leaderEpoch, last.Start)
	case answer.End < end:
		return false, c.broker.gate.TruncateFollower(c.ref, c.leaderEpoch, answer.End)
	}
	return true, nil
}

// fetch sends one request for the records after the end of this log.
func (c classicFetch) fetch(ctx context.Context) error {
	status, err := c.broker.gate.Status(c.ref)
	if err != nil {
		return err
	}
	answer, err := call[fetchAnswer](ctx, c.broker.known.endpoint(c.leader), verbFetch, fetchRequest{
		Ref: c.ref, Offset: status.End, Replica: c.broker.id, BrokerEpoch: c.broker.epoch.Load(), LeaderEpoch: c.leaderEpoch,
	})
	if err != nil {
		return err
	}
	return c.broker.gate.AppendFetched(c.ref, c.leaderEpoch, answer.Batches, answer.HighWatermark)
}

// serveFetch responds to a follower, and waits if there are no records.
func (b *broker) serveFetch(ctx context.Context, r fetchRequest) (fetchAnswer, error) {
	result, err := b.gate.Read(ctx, switchover.ReadRequest{
		Ref: r.Ref, Offset: r.Offset, MaxBytes: fetchBytes, MinBytes: 1, MaxWait: fetchWait,
		Replica: r.Replica, BrokerEpoch: r.BrokerEpoch, LeaderEpoch: r.LeaderEpoch,
	})
	return fetchAnswer{Batches: result.Batches, HighWatermark: result.HighWatermark}, err
}

// serveEndOfEpoch returns the end offset of an epoch on this leader.
func (b *broker) serveEndOfEpoch(_ context.Context, r endOfEpochRequest) (a endOfEpochAnswer, err error) {
	if !b.known.leads(r.Ref, b.id) || !b.known.hasRole(r.Ref, r.LeaderEpoch) {
		return a, fmt.Errorf("leader epoch %d: %w", r.LeaderEpoch, switchover.ErrFencedLeaderEpoch)
	}
	err = b.gate.WithLog(r.Ref, func(log switchover.LocalLog) error {
		a.Epoch, a.End = log.(*segmentlog.Log).EndOfEpoch(r.Epoch)
		return nil
	})
	return a, err
}

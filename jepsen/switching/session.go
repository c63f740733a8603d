package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// retryPause is the wait before any retry.
const retryPause = 50 * time.Millisecond

// keepRegistered registers the broker and keeps it alive by heartbeats, until ctx ends.
func (b *broker) keepRegistered(ctx context.Context) error {
	intact := b.disk.intact
	for ctx.Err() == nil {
		epoch, err := b.register(ctx, intact)
		if err == nil {
			b.epoch.Store(epoch)
			intact = true // from now on only this process writes to the disk
			err = b.heartbeats(ctx, epoch)
		}
		if err != nil && ctx.Err() == nil {
			b.logger.Warn("not registered; trying again", "error", err)
			_ = sleep.For(ctx, retryPause) // the loop checks ctx
		}
	}
	return nil
}

// register registers the broker as fenced, and waits until all earlier events are applied. Otherwise it would serve
// its state from before it stopped.
func (b *broker) register(ctx context.Context, intact bool) (epoch int64, err error) {
	answer, err := b.plane.RegisterBroker(ctx, &ops.RegisterBrokerRequest{
		BrokerID: b.id, IncarnationID: b.incarnation, Endpoints: []string{b.address.HTTP}, CleanShutdown: intact,
	})
	switch {
	case err != nil:
		return 0, err
	case answer.Error != ops.None: // usually because the previous session has not expired
		return 0, fmt.Errorf("register-broker: %s", answer.Error)
	}
	for {
		if known, _ := b.known.Epoch(b.id); known >= answer.BrokerEpoch && b.upToDate.Load() {
			return answer.BrokerEpoch, nil
		}
		if err := sleep.For(ctx, retryPause); err != nil {
			return 0, err
		}
	}
}

// heartbeats sends heartbeats until the control plane rejects this epoch. The first one unfences the broker.
func (b *broker) heartbeats(ctx context.Context, epoch int64) error {
	interval := b.layout.Session / 10
	for {
		called, cancel := context.WithTimeout(ctx, b.layout.Session/2)
		answer, err := b.plane.BrokerHeartbeat(called, &ops.BrokerHeartbeatRequest{BrokerID: b.id, BrokerEpoch: epoch})
		cancel()
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			b.logger.Warn("heartbeat", "error", err)
		case answer.Error != ops.None:
			return errors.New("broker-heartbeat: " + string(answer.Error))
		default:
			b.serving.Store(true)
		}
		if err := sleep.For(ctx, interval); err != nil {
			return nil
		}
	}
}

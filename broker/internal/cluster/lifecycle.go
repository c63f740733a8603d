package cluster

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/ops"
)

// Start registers this broker and keeps its session alive, until Leave or the end of ctx.
func (r *Registry) Start(ctx context.Context) {
	r.lifecycle.Lock()
	defer r.lifecycle.Unlock()
	if r.ctx == nil {
		r.ctx = ctx
		r.startRegistration()
	}
}

// Suspend takes this broker out of service until Resume.
func (r *Registry) Suspend(ctx context.Context) {
	r.lifecycle.Lock()
	defer r.lifecycle.Unlock()
	if !r.left {
		r.suspended.Store(true)
		r.deregister(ctx)
	}
}

// Resume registers a suspended broker again.
func (r *Registry) Resume() {
	r.lifecycle.Lock()
	defer r.lifecycle.Unlock()
	r.suspended.Store(false)
	r.startRegistration()
}

// Suspended reports whether Suspend was called, and Resume not since.
func (r *Registry) Suspended() bool { return r.suspended.Load() }

// Leave takes this broker out of service for good, so that clients are redirected while it can still respond. It reports whether
// the other brokers know that.
func (r *Registry) Leave(ctx context.Context) (announced bool) {
	r.lifecycle.Lock()
	defer r.lifecycle.Unlock()
	r.left = true
	return r.deregister(ctx)
}

// startRegistration needs the lifecycle lock, as deregister does.
func (r *Registry) startRegistration() {
	if r.ctx == nil || r.stop != nil || r.left || r.Suspended() {
		return
	}
	ctx, stop := context.WithCancel(r.ctx)
	r.stop = stop
	r.running.Go(func() { r.run(ctx) })
}

// deregister ends the heartbeats first, since the next one would unfence the broker.
func (r *Registry) deregister(ctx context.Context) (announced bool) {
	if r.stop != nil {
		r.stop()
		r.stop = nil
	}
	r.running.Wait()
	r.mu.Lock()
	wasServing := r.serving()
	r.sessionEnd = time.Time{}
	r.sessionTimer.Stop()
	r.mu.Unlock()
	r.notify()
	if !wasServing || r.registered == nil {
		return true
	}
	request := &ops.FenceBrokerRequest{BrokerID: r.registered.ID}
	if r.plane.FeatureLevel() >= ops.FastFencingLevel { // a delayed request must not fence this broker's next registration
		request.BrokerEpoch = r.registered.Epoch
	}
	_, err := r.plane.FenceBroker(ctx, request)
	if err != nil {
		r.logger.Info("kafka: cannot deregister this broker; other brokers will notice when its session times out", "error", err)
	}
	return err == nil
}

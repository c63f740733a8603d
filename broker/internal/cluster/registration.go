package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// The pauses between attempts to register.
const (
	retryInterval    = time.Second
	noLeaderInterval = 50 * time.Millisecond
)

func (r *Registry) run(ctx context.Context) {
	if r.config.NodeID == "" {
		r.serveUnregistered()
		return
	}
	request := &ops.RegisterNodeBrokerRequest{NodeID: r.config.NodeID, IncarnationID: r.incarnation, Rack: r.config.Rack,
		Endpoints: r.endpoints(), TLSEndpoint: r.config.TLSAdvertisedAddr, Transient: r.config.Transient}
	logged := ""
	for ctx.Err() == nil {
		// Only at first: otherwise two brokers with the same name and address would evict each other for ever.
		request.Restarted = r.config.Transient && r.registered == nil
		response, err := r.plane.RegisterNodeBroker(ctx, request)
		switch {
		case err == nil && response.Error == ops.None:
			logged = ""
			self := newBroker(response.BrokerID, response.BrokerEpoch, r.incarnation, request.Rack, request.Endpoints, request.TLSEndpoint)
			r.registered = &self
			registeredAt := time.Now()
			r.heartbeat(ctx, self)
			sleep.For(ctx, retryInterval-time.Since(registeredAt))
			continue
		case errors.Is(err, &ops.Error{Code: ops.NoLeader}): // the node logs the reason itself
			sleep.For(ctx, noLeaderInterval)
			continue
		case err == nil:
			err = ops.Errorf(response.Error, "node %s", r.config.NodeID)
		}
		if ctx.Err() == nil && logged != err.Error() {
			logged = err.Error()
			r.logger.Warn("kafka: cannot register this broker, so consumer groups are unavailable; retrying", "error", err)
		}
		sleep.For(ctx, retryInterval)
	}
}

// serveUnregistered puts the broker in service without a session. It is for a broker without a node ID.
func (r *Registry) serveUnregistered() {
	self := newBroker(r.config.BrokerID, -1, r.incarnation, r.config.Rack, r.endpoints(), r.config.TLSAdvertisedAddr)
	r.extendSession(self, time.Now().Add(forever))
}

// heartbeat renews the session of a registered broker, and returns when the broker must register again. A session counts from
// when its heartbeat was sent, so it never ends later here than at the leader.
func (r *Registry) heartbeat(ctx context.Context, self Broker) {
	session := initialSession
	for {
		sent := time.Now()
		asking, cancel := context.WithTimeout(ctx, session)
		beat := &ops.BrokerHeartbeatRequest{BrokerID: self.ID, BrokerEpoch: self.Epoch, HeldBack: r.heldBack(), InlineDemand: r.demand()}
		response, err := r.plane.BrokerHeartbeat(asking, beat)
		cancel()
		switch {
		case err != nil:
			r.logger.Debug("kafka: a broker heartbeat got no response", "error", err)
		case response.Error != ops.None:
			r.logger.Info("kafka: re-registering this broker", "reason", response.Error)
			r.noteFencing(self.Epoch)
			return
		default:
			session = max(time.Duration(response.SessionMs)*time.Millisecond, time.Millisecond)
			r.extendSession(self, sent.Add(session))
			r.setShare(response.InlineShare)
		}
		if r.awaitHeartbeat(ctx, sent, session/heartbeatsPerSession, beat.InlineDemand) != nil {
			return
		}
	}
}

const (
	initialSession       = time.Second // until the first response gives the session timeout
	heartbeatsPerSession = 4
)

// heldBack encodes the held-back producers. It is empty if there are none.
func (r *Registry) heldBack() string {
	var producers []ops.HeldBackProducer
	if r.config.HeldBack != nil {
		producers = r.config.HeldBack()
	}
	if len(producers) == 0 {
		return ""
	}
	text, _ := json.Marshal(producers) // strings and numbers always encode
	return string(text)
}

// endpoints returns this broker's advertised addresses, except that of the SSL listener.
func (r *Registry) endpoints() []string {
	all := []string{}
	if addr := r.addr(); addr != "" {
		all = append(all, addr)
	}
	return append(all, r.config.NamedEndpoints...)
}

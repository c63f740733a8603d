package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
)

// How long a broker waits that could not be registered.
const (
	retryInterval    = time.Second
	noLeaderInterval = 50 * time.Millisecond
)

// Start registers this broker and keeps its session alive, until Leave or the end of ctx.
func (r *Registry) Start(ctx context.Context) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stop == nil {
		ctx, r.stop = context.WithCancel(ctx)
		r.running.Go(func() { r.run(ctx) })
	}
}

func (r *Registry) run(ctx context.Context) {
	if r.config.NodeID == "" {
		r.standAlone()
		return
	}
	request := &ops.RegisterNodeBrokerRequest{NodeID: r.config.NodeID, IncarnationID: r.incarnation, Rack: r.config.Rack,
		Endpoints: r.endpoints(), TLSEndpoint: r.config.TLSAdvertisedAddr, Transient: r.config.Transient, Restarted: r.config.Transient}
	logged := ""
	for ctx.Err() == nil {
		response, pending, err := r.register(ctx, request)
		switch {
		case err == nil && response.Error == ops.None:
			logged, request.Restarted = "", false // or two brokers of one name and address would evict each other for ever
			self := newBroker(response.BrokerID, response.BrokerEpoch, r.incarnation, request.Rack, request.Endpoints, request.TLSEndpoint)
			r.heartbeat(ctx, self, pending)
			sleep.For(ctx, retryInterval)
			continue
		case errors.Is(err, &ops.Error{Code: ops.UnsupportedFeatureLevel}) && !r.config.Transient:
			r.standAlone()
		case errors.Is(err, &ops.Error{Code: ops.NoLeader}): // the node itself says why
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

// standAlone is for a broker without a node, or whose cluster does not know of such brokers yet.
func (r *Registry) standAlone() {
	self := newBroker(r.config.BrokerID, -1, r.incarnation, r.config.Rack, r.endpoints(), r.config.TLSAdvertisedAddr)
	r.extend(self, time.Now().Add(forever))
}

// heartbeat keeps the session of a registered broker alive, until it must register again. Sessions are
// counted from the sending of what was answered. pending is what register returned.
func (r *Registry) heartbeat(ctx context.Context, self Broker, pending *ops.RegisterNodeBrokerRequest) {
	session := leastSession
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
			r.logger.Warn("kafka: re-registering this broker", "reason", response.Error)
			r.extend(self, sent)
			return
		default:
			session = max(time.Duration(response.SessionMs)*time.Millisecond, time.Millisecond)
			r.extend(self, sent.Add(session))
			r.setShare(response.InlineShare)
			if pending != nil && r.addTLSEndpoint(ctx, pending, session/beatsPerSession) {
				pending = nil
			}
		}
		if r.awaitHeartbeat(ctx, sent, session/beatsPerSession, beat.InlineDemand) != nil {
			return
		}
	}
}

const (
	leastSession    = time.Second // until the first answer says how long one is
	beatsPerSession = 4
)

// heldBack is empty without such producers, so that earlier releases take the heartbeat.
func (r *Registry) heldBack() string {
	var producers []ops.HeldBackProducer
	if r.config.HeldBack != nil {
		producers = r.config.HeldBack()
	}
	if len(producers) == 0 {
		return ""
	}
	text, _ := json.Marshal(producers) // strings and numbers
	return string(text)
}

// endpoints are those of this broker, but for the listener SSL.
func (r *Registry) endpoints() []string {
	all := []string{}
	if addr := r.addr(); addr != "" {
		all = append(all, addr)
	}
	return append(all, r.config.NamedEndpoints...)
}

// register leaves out the TLS address where the cluster cannot keep it yet, and then returns the request as pending. A
// broker without another address is not registered then: earlier releases would send their clients to nowhere.
func (r *Registry) register(
	ctx context.Context, request *ops.RegisterNodeBrokerRequest,
) (response *ops.RegisterNodeBrokerResponse, pending *ops.RegisterNodeBrokerRequest, err error) {
	response, err = r.plane.RegisterNodeBroker(ctx, request)
	if request.TLSEndpoint == "" || len(request.Endpoints) == 0 || !tooNew(err) {
		return response, nil, err
	}
	plain := *request
	plain.TLSEndpoint = ""
	if response, err = r.plane.RegisterNodeBroker(ctx, &plain); err == nil {
		r.logger.Warn("kafka: other brokers are not advertised to TLS clients until the feature level is raised: " +
			"run cpnode cluster upgrade")
	}
	return response, request, err
}

// tooNew is true also of what a leader of an earlier release says to a field that it does not know.
func tooNew(err error) bool {
	return ops.HasCode(err, ops.UnsupportedFeatureLevel, ops.InvalidRequest)
}

// addTLSEndpoint tries to add the TLS address to this broker's registration, and says whether that was done.
func (r *Registry) addTLSEndpoint(ctx context.Context, request *ops.RegisterNodeBrokerRequest, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	response, err := r.plane.RegisterNodeBroker(ctx, request)
	return err == nil && response.Error == ops.None
}

package cluster

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/longlock"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
)

// RegistryPlane is what a Registry needs of the control plane.
type RegistryPlane interface {
	RegisterNodeBroker(context.Context, *ops.RegisterNodeBrokerRequest, ...api.Option) (*ops.RegisterNodeBrokerResponse, error)
	BrokerHeartbeat(context.Context, *ops.BrokerHeartbeatRequest, ...api.Option) (*ops.BrokerHeartbeatResponse, error)
	FenceBroker(context.Context, *ops.FenceBrokerRequest, ...api.Option) (*ops.FenceBrokerResponse, error)
	FeatureLevel() uint64
}

// Config identifies this broker. The fields are those of broker.Config.
type Config struct {
	NodeID            string
	Transient         bool
	BrokerID          int32
	Rack              string
	TLSAdvertisedAddr string
	NamedEndpoints    []string
	Logger            *slog.Logger
	// PeerKey is the public key of this broker's links, which no other run has. PeerAddr may be empty.
	PeerKey, PeerAddr string
	// HeldBack, unless nil, is what heartbeats report.
	HeldBack func() []ops.HeldBackProducer
}

// Registry tracks the live brokers. This broker is in service as long as its heartbeats succeed. Once its session has run out,
// it must assume that it is fenced.
//
// A running broker can also be fenced before its session ends, by an operator or on false evidence of a crash. The broker then gives
// up its groups and share locks, which belong to its epoch, and registers again. It keeps accepting records, which needs no epoch.
type Registry struct {
	plane   RegistryPlane
	config  Config
	logger  *slog.Logger
	addr    func() string                     // where clients find this broker
	changed func(self Broker, inService bool) // called when this broker enters or leaves service

	budget      Budget // may be nil
	incarnation string
	membership  atomic.Pointer[Membership]
	// brokersChanged wakes those who follow the brokers in service, and fencingSeen makes the next heartbeat due.
	brokersChanged wake.All
	fencingSeen    chan struct{}

	// mu guards the fields up to sessionTimer. It is taken after lifecycle and notifying, and is not held while changed is called.
	mu           sync.Mutex
	others       map[int32]Broker // the brokers in service according to this node's state; may include this one
	rebuilding   map[int32]Broker // replaces others when a reset of the watch ends; nil outside a reset
	nodes        map[string]int32 // the broker id of each node that ever had one
	self         Broker
	isFenced     bool          // self's epoch has been fenced, although the session may not have ended
	started      bool          // changed was called for the first session, so this broker is ready for clients
	sessionEnd   time.Time     // when this broker's session ends
	known        chan struct{} // closed when self and others are known
	sessionTimer *time.Timer   // fires at sessionEnd

	// lifecycle is held by Start, Suspend, Resume and Leave, and guards ctx, stop and left. It is taken before the other two locks.
	lifecycle longlock.Mutex
	ctx       context.Context    // of Start; nil before
	stop      context.CancelFunc // ends the registration loop; nil while none runs
	left      bool
	running   sync.WaitGroup
	suspended atomic.Bool
	// registered is the newest registration, even before its first heartbeat. The registration loop writes it, and deregister reads it
	// once that loop has ended.
	registered *Broker

	// notifying guards the fields below. It is held while changed is called, so that the calls keep their order, and is taken before
	// mu.
	notifying         sync.Mutex
	notifiedInService bool  // the argument of the last call of changed
	notifiedEpoch     int64 // the epoch at that call: a broker that served unregistered gets one without leaving service
}

// NewRegistry returns a registry in which this broker is out of service until Start. addr gives its advertised
// plaintext address; changed is called when it comes into service, drops out, or has another epoch.
func NewRegistry(plane RegistryPlane, config Config, addr func() string, changed func(Broker, bool)) *Registry {
	r := &Registry{
		plane:   plane,
		config:  config,
		logger:  config.Logger,
		addr:    addr,
		changed: changed,
		others:  map[int32]Broker{},
		nodes:   map[string]int32{},
		known:   make(chan struct{}),

		fencingSeen: make(chan struct{}, 1),
	}
	r.incarnation = incarnationOf(config.PeerKey, config.PeerAddr)
	r.membership.Store(&Membership{})
	r.sessionTimer = time.AfterFunc(forever, r.notify)
	return r
}

// forever is the session length of an unregistered broker.
const forever = 100 * 365 * 24 * time.Hour

// extendSession keeps this broker in service until the given time.
func (r *Registry) extendSession(self Broker, until time.Time) {
	r.mu.Lock()
	if r.started && self.ID != r.self.ID { // a stateless broker has registered again, so cached views have its former id
		membership := r.Membership()
		membership.Version++
		r.membership.Store(&membership)
	}
	r.self = self
	r.isFenced = false
	r.sessionEnd = until
	r.sessionTimer.Reset(time.Until(until))
	r.mu.Unlock()
	r.notify()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.started = true
	r.markKnown(false)
}

// notify calls changed if this broker has entered or left service, or has a new epoch.
func (r *Registry) notify() {
	r.notifying.Lock()
	defer r.notifying.Unlock()
	r.mu.Lock()
	inService := r.serving()
	self := r.self
	if r.isFenced {
		self.Epoch = -1
	}
	r.mu.Unlock()
	if inService == r.notifiedInService && (!inService || self.Epoch == r.notifiedEpoch) {
		return
	}
	r.notifiedEpoch = self.Epoch
	r.notifiedInService = inService
	switch {
	case !inService:
		r.logger.Info("kafka: this broker is fenced: it accepts no records and coordinates no groups", "broker", self.ID)
	case self.Epoch < 0 && r.config.NodeID != "":
		r.logger.Warn("kafka: this broker was fenced while it was running; it gives up its groups, and registers again", "broker", self.ID)
	default:
		r.logger.Info("kafka: this broker is unfenced", "broker", self.ID)
	}
	r.changed(self, inService)
}

// serving needs mu. It checks the wall clock too, because the monotonic clock stops while a machine is suspended.
func (r *Registry) serving() bool {
	now := time.Now()
	return now.Before(r.sessionEnd) && now.Round(0).Before(r.sessionEnd.Round(0))
}

// noteFencing ends the work that belongs to an epoch, unless this broker already has another epoch.
func (r *Registry) noteFencing(epoch int64) {
	r.mu.Lock()
	r.isFenced = r.isFenced || r.self.Epoch == epoch
	r.mu.Unlock()
	r.notify()
}

// Apply updates the live brokers from an event of the watch.
func (r *Registry) Apply(e *ops.WatchEvent) {
	r.mu.Lock()
	epoch := r.self.Epoch
	wasListed := r.isListed()
	r.applyLocked(e)
	wasFenced := wasListed && !r.isListed() && r.serving()
	r.mu.Unlock()
	if wasFenced {
		r.noteFencing(epoch)
		wake.One(r.fencingSeen)
	}
}

// isListed reports whether this node's state has this broker in service, with its present epoch. It needs mu.
func (r *Registry) isListed() bool {
	return r.self.Epoch > 0 && r.others[r.self.ID].Epoch == r.self.Epoch
}

// isSelf also recognizes a new registration of this broker, which the watch may report before the response does. It needs mu.
func (r *Registry) isSelf(b *Broker) bool {
	return b.ID == r.self.ID || (b.PeerKey != "" && b.PeerKey == r.config.PeerKey)
}

func (r *Registry) applyLocked(e *ops.WatchEvent) {
	if e.Kind == ops.WatchReset {
		r.rebuilding = map[int32]Broker{}
	}
	to := r.others
	if r.rebuilding != nil {
		to = r.rebuilding
	}
	for i := range e.Brokers {
		b := &e.Brokers[i]
		if !b.Transient && b.NodeID != "" {
			r.nodes[b.NodeID] = b.BrokerID
		}
		delete(to, b.BrokerID)
		if b.NodeID != "" && !b.Fenced {
			to[b.BrokerID] = newBroker(b.BrokerID, b.BrokerEpoch, b.IncarnationID, b.Rack, b.Endpoints, b.TLSEndpoint)
			if b.NodeID == r.config.NodeID && r.config.Transient &&
				b.IncarnationID != r.incarnation && r.self.Epoch > 0 && b.BrokerEpoch > r.self.Epoch {
				r.logger.Warn("kafka: another broker has registered under this broker's name, and both will merge the same "+
					"records; give each its own name",
					"name", b.NodeID, "other", b.BrokerID)
			}
		}
	}
	if e.Kind == ops.WatchResetEnd {
		r.others = to
		r.rebuilding = nil
	}
	if len(e.Brokers) > 0 || e.Kind == ops.WatchResetEnd {
		r.noteMembership()
		r.brokersChanged.Wake()
	}
	r.markKnown(false)
}

// markKnown unblocks List once the brokers are known, or after a timeout. They are known when this node's state has this
// broker's registration, which is later in the log than theirs. It needs mu.
func (r *Registry) markKnown(timedOut bool) {
	select {
	case <-r.known:
	default:
		if timedOut || (r.started && (r.self.Epoch < 0 || r.others[r.self.ID].Epoch == r.self.Epoch)) {
			close(r.known)
		}
	}
}

// Registered returns the brokers in service according to this node's state, ordered by id, and a channel that is closed when they
// change. Unlike List, it does not wait.
func (r *Registry) Registered() (all []Broker, changed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.SortedFunc(maps.Values(r.others), func(x, y Broker) int { return cmp.Compare(x.ID, y.ID) }), r.brokersChanged.Next()
}

// InService reports whether this broker may accept records and coordinate groups.
func (r *Registry) InService() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.serving()
}

// Self returns this broker's id, and whether the control plane assigned it.
func (r *Registry) Self() (id int32, registered bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.self.ID, r.self.Epoch >= 0
}

// Own returns this broker as it has last registered, in service or not. It is empty before the first registration.
func (r *Registry) Own() []Broker {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.self.Epoch < 0 {
		return nil
	}
	return []Broker{r.self}
}

// IDOfNode is the id of a node's broker, in service or not; 0 if it has none.
func (r *Registry) IDOfNode(node string) int32 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.nodes[node]
}

// HasOthers reports whether any other broker is in service. It waits like List.
func (r *Registry) HasOthers(ctx context.Context) bool {
	self, _ := r.Self()
	all := r.List(ctx)
	return len(all) > 1 || (len(all) == 1 && all[0].ID != self)
}

// Alive reports whether a broker is in service under the given epoch.
func (r *Registry) Alive(id int32, epoch int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if id == r.self.ID {
		return epoch == r.self.Epoch && r.serving() && !r.isFenced
	}
	other, known := r.others[id]
	return known && other.Epoch == epoch
}

// Endpoint is the address that this broker advertises for a listener, in service or not.
func (r *Registry) Endpoint(listener string) Endpoint {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.self.Listeners[listener]
}

// SharesAddress reports whether another broker in service advertises the same address for a listener as this one.
func (r *Registry) SharesAddress(listener string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	own := r.self.Listeners[listener]
	for _, other := range r.others {
		if !r.isSelf(&other) && own != (Endpoint{}) && other.Listeners[listener] == own {
			return true
		}
	}
	return false
}

// List returns the brokers in service, ordered by id. After the start it waits until they are known, at most awaitTimeout.
func (r *Registry) List(ctx context.Context) []Broker {
	late := false
	select {
	case <-r.known:
	case <-ctx.Done():
	case <-time.After(awaitTimeout):
		late = true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.markKnown(late)
	var all []Broker
	for _, other := range r.others {
		if !r.isSelf(&other) {
			all = append(all, other)
		}
	}
	if r.serving() && !r.isFenced {
		all = append(all, r.self)
	}
	for i := range all {
		all[i].sharedBefore = r.Membership().shared
	}
	slices.SortFunc(all, func(x, y Broker) int { return cmp.Compare(x.ID, y.ID) })
	return all
}

// Placed returns a function that reports whether FindCoordinator names this broker, on any listener, for a group that is not stored.
func (r *Registry) Placed(ctx context.Context) func(group string) bool {
	all := r.List(ctx)
	self, _ := r.Self()
	var byListener []Leaders
	if own := Leaders(all).ByID(self); own != nil {
		for name := range own.Listeners {
			lacks := func(b Broker) bool { return b.Listeners[name] == Endpoint{} }
			byListener = append(byListener, slices.DeleteFunc(slices.Clone(all), lacks))
		}
	}
	return func(group string) bool {
		return slices.ContainsFunc(byListener, func(l Leaders) bool { return l.rendezvous(hashOf(group)) == self })
	}
}

// Successors returns a function that names the broker to which this one should hand a group over; nil if the group stays. The
// successor has all of this one's listeners, so the group's clients can reach it. Its rendezvous score for the group is higher
// than this one's, so no group moves in a cycle, even while brokers disagree about the membership.
func (r *Registry) Successors(ctx context.Context) func(group string) *Broker {
	all := r.List(ctx)
	id, _ := r.Self()
	self := Leaders(all).ByID(id)
	if self == nil {
		return func(string) *Broker { return nil }
	}
	candidates := Leaders(slices.DeleteFunc(slices.Clone(all), func(b Broker) bool { return !b.hasListenersOf(self) }))
	return func(group string) *Broker {
		if to := candidates.Coordinator(group); to.ID != id {
			return to
		}
		return nil
	}
}

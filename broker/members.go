package broker

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
)

// member is a broker that clients are told of.
type member struct {
	id       int32
	epoch    int64 // of its registration
	rack     string
	endpoint          // of its plain listener; from membersFor: of the client's
	secure   endpoint // of its TLS listener
}

// zone is the rack as clients are told of it: nil, where it has none.
func (m *member) zone() *string {
	if m.rack == "" {
		return nil
	}
	return &m.rack
}

// members are this broker and those that other nodes are. This one is in service as long as the
// control plane answers it: once it does not, others may have been told that it is gone.
type members struct {
	plane   ControlPlane
	config  *Config
	logger  *slog.Logger
	addr    func() string              // where clients find this broker
	changed func(self member, in bool) // called when it comes into service, and when it is out

	mu     sync.Mutex
	others map[int32]member // in service, as this node's state has them; this one may be among them
	anew   map[int32]member // becomes others when a reset of the watch has ended; nil outside one
	self   member
	until  time.Time     // when this broker's session ends
	known  chan struct{} // closed when self and others are known
	over   *time.Timer   // at until

	stop    context.CancelFunc // of keeping it so
	running sync.WaitGroup

	telling sync.Mutex // held while changed is called
	in      bool       // what it was called with last
	epoch   int64      // likewise: a broker that stood alone is registered without having been out
}

func newMembers(plane ControlPlane, config *Config, addr func() string, changed func(member, bool)) *members {
	m := &members{plane: plane, config: config, logger: config.Logger, addr: addr, changed: changed, others: map[int32]member{}, known: make(chan struct{})}
	m.over = time.AfterFunc(forever, m.look)
	return m
}

// forever is the session of a broker that is alone.
const forever = 100 * 365 * 24 * time.Hour

// How long a broker waits that could not be registered.
const (
	retryInterval    = time.Second
	noLeaderInterval = 50 * time.Millisecond
)

// start has this broker registered, and its session alive, until it leaves or ctx ends.
func (m *members) start(ctx context.Context) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.stop == nil {
		ctx, m.stop = context.WithCancel(ctx)
		m.running.Go(func() { m.keep(ctx) })
	}
}

func (m *members) keep(ctx context.Context) {
	if m.config.NodeID == "" {
		m.standAlone()
		return
	}
	incarnation := make([]byte, 16)
	_, _ = rand.Read(incarnation) // it never fails
	request := &ops.RegisterNodeBrokerRequest{NodeID: m.config.NodeID, IncarnationID: hex.EncodeToString(incarnation), Rack: m.config.Rack,
		Endpoints: m.endpoints(), TLSEndpoint: m.config.TLSAdvertisedAddr}
	said := ""
	for ctx.Err() == nil {
		answer, untold, err := m.register(ctx, request)
		switch {
		case err == nil && answer.Error == ops.None:
			said = ""
			m.beat(ctx, m.member(answer.BrokerID, answer.BrokerEpoch, request.Rack, request.Endpoints, request.TLSEndpoint), untold)
			sleep.For(ctx, retryInterval)
			continue
		case errors.Is(err, &ops.Error{Code: ops.UnsupportedFeatureLevel}):
			m.standAlone()
		case errors.Is(err, &ops.Error{Code: ops.NoLeader}): // the node itself says why
			sleep.For(ctx, noLeaderInterval)
			continue
		case err == nil:
			err = ops.Errorf(answer.Error, "node %s", m.config.NodeID)
		}
		if ctx.Err() == nil && said != err.Error() {
			said = err.Error()
			m.logger.Warn("kafka: this broker is not registered, and without that there are no consumer groups; trying again", "error", err)
		}
		sleep.For(ctx, retryInterval)
	}
}

func (m *members) member(id int32, epoch int64, rack string, endpoints []string, secure string) member {
	one := member{id: id, epoch: epoch, rack: rack, secure: endpointOf(secure)}
	if len(endpoints) > 0 {
		one.endpoint = endpointOf(endpoints[0])
	}
	return one
}

// standAlone is for a broker without a node, or whose cluster does not know of such brokers yet.
func (m *members) standAlone() {
	m.extend(m.member(m.config.BrokerID, -1, m.config.Rack, m.endpoints(), m.config.TLSAdvertisedAddr), time.Now().Add(forever))
}

// beat keeps the session of a registered broker alive, until it must register anew. Sessions are
// counted from the sending of what was answered. untold is what register has left.
func (m *members) beat(ctx context.Context, self member, untold *ops.RegisterNodeBrokerRequest) {
	session := leastSession
	for {
		sent := time.Now()
		asking, cancel := context.WithTimeout(ctx, session)
		answer, err := m.plane.BrokerHeartbeat(asking, &ops.BrokerHeartbeatRequest{BrokerID: self.id, BrokerEpoch: self.epoch})
		cancel()
		switch {
		case err != nil:
			m.logger.Debug("kafka: a heartbeat had no answer", "error", err)
		case answer.Error != ops.None:
			m.logger.Warn("kafka: this broker registers anew", "reason", answer.Error)
			m.extend(self, sent)
			return
		default:
			session = max(time.Duration(answer.SessionMs)*time.Millisecond, time.Millisecond)
			m.extend(self, sent.Add(session))
			if untold != nil && m.tell(ctx, untold, session/beatsPerSession) {
				untold = nil
			}
		}
		if sleep.For(ctx, time.Until(sent.Add(session/beatsPerSession))) != nil {
			return
		}
	}
}

const (
	leastSession    = time.Second // until the first answer says how long one is
	beatsPerSession = 4
)

// extend has this broker in service until then.
func (m *members) extend(self member, until time.Time) {
	m.mu.Lock()
	m.self, m.until = self, until
	m.settle(false)
	m.over.Reset(time.Until(until))
	m.mu.Unlock()
	m.look()
}

// look says so when this broker has come into service, or is out.
func (m *members) look() {
	m.telling.Lock()
	defer m.telling.Unlock()
	m.mu.Lock()
	self, in := m.self, m.serving()
	m.mu.Unlock()
	if in == m.in && (!in || self.epoch == m.epoch) {
		return
	}
	m.epoch = self.epoch
	if m.in = in; in {
		m.logger.Info("kafka: this broker is in service", "broker", self.id)
	} else {
		m.logger.Info("kafka: this broker is out of service: it takes no records and coordinates no groups", "broker", self.id)
	}
	m.changed(self, in)
}

// serving needs mu. The wall clock counts too: a machine may have slept.
func (m *members) serving() bool {
	now := time.Now()
	return now.Before(m.until) && now.Round(0).Before(m.until.Round(0))
}

// note takes in what this node's state says of other brokers.
func (m *members) note(e *ops.WatchEvent) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if e.Kind == ops.WatchReset {
		m.anew = map[int32]member{}
	}
	to := m.others
	if m.anew != nil {
		to = m.anew
	}
	for i := range e.Brokers {
		b := &e.Brokers[i]
		if delete(to, b.BrokerID); b.NodeID != "" && !b.Fenced {
			to[b.BrokerID] = m.member(b.BrokerID, b.BrokerEpoch, b.Rack, b.Endpoints, b.TLSEndpoint)
		}
	}
	if e.Kind == ops.WatchResetEnd {
		m.others, m.anew = to, nil
	}
	m.settle(false)
}

// settle needs mu. It lets those go on who wait for the brokers to be known, or for long enough.
// They are when this node's state has the registration of this one, which came after theirs.
func (m *members) settle(longEnough bool) {
	select {
	case <-m.known:
	default:
		if longEnough || m.self != (member{}) && (m.self.epoch < 0 || m.others[m.self.id].epoch == m.self.epoch) {
			close(m.known)
		}
	}
}

// inService says whether this broker may take records and coordinate groups.
func (m *members) inService() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.serving()
}

// uploader is this broker's number, and whether the control plane has given it one: it then knows
// all that a broker may say.
func (m *members) uploader() (id int32, registered bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.self.id, m.self.epoch >= 0
}

// alive says whether a broker is in service, and has not begun anew since it had an epoch.
func (m *members) alive(id int32, epoch int64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if id == m.self.id {
		return epoch == m.self.epoch && m.serving()
	}
	other, known := m.others[id]
	return known && other.epoch == epoch
}

// list is the brokers in service, by number. It waits, once and within bounds, until they are known.
func (m *members) list(ctx context.Context) []member {
	late := false
	select {
	case <-m.known:
	case <-ctx.Done():
	case <-time.After(awaitTimeout):
		late = true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.settle(late)
	var all []member
	for id, other := range m.others {
		if id != m.self.id {
			all = append(all, other)
		}
	}
	if m.serving() {
		all = append(all, m.self)
	}
	slices.SortFunc(all, func(x, y member) int { return cmp.Compare(x.id, y.id) })
	return all
}

// leave takes this broker out of service, so that clients are sent to others while it still
// answers.
func (m *members) leave(ctx context.Context) {
	m.mu.Lock()
	if m.stop == nil {
		m.stop = func() {}
	}
	m.stop()
	m.mu.Unlock()
	m.running.Wait()
	m.mu.Lock()
	self, registered := m.self, m.self.epoch >= 0 && m.serving()
	m.until = time.Time{}
	m.over.Stop()
	m.mu.Unlock()
	m.look()
	if !registered {
		return
	}
	if _, err := m.plane.FenceBroker(ctx, &ops.FenceBrokerRequest{BrokerID: self.id}); err != nil {
		m.logger.Info("kafka: others will notice only later that this broker has left", "error", err)
	}
}

package sessions

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// Node is what sessions need of the node that they are kept on.
type Node interface {
	Propose(ctx context.Context, w ops.Write) (raftnode.Result, error)
	View(ctx context.Context, o raftnode.ReadOptions, fn func(*store.ReadTx) error) (raftnode.ReadInfo, error)
	// Events is a number that grows with every change of a broker that was answered.
	Events() uint64
}

// leader is a Node that knows whether it can still lead. The context of Run does not end while the node's disk hangs,
// although the others have long elected another leader.
type leader interface{ Leading() bool }

var _ leader = (*raftnode.Node)(nil)

// Config says how sessions are kept. Timeout is all that it needs.
type Config struct {
	// Timeout is the silence after which a broker is fenced.
	Timeout time.Duration
	// InlineBudgetBytes a second are divided among the brokers that ask for them; 0 is no bound.
	InlineBudgetBytes int64
	// Clock is what silence is measured by; nil is the real one.
	Clock clockwork.Clock
	// Logger takes a line for each broker that is fenced; nil drops them.
	Logger *slog.Logger
	// Registerer takes the metrics; nil keeps none.
	Registerer prometheus.Registerer
}

// looksPerTimeout is how often in a timeout the sessions are looked at: one ends at most
// a tenth of the timeout late.
const looksPerTimeout = 10

// Sessions are those of all brokers. They may be used from any goroutine.
type Sessions struct {
	node    Node
	leader  leader // nil if the node is none
	config  Config
	metrics *metrics

	mu      sync.Mutex
	brokers map[int32]session // of brokers that are not fenced; nil while the node does not lead
	lost    []lostBroker
}

// session is what is known of one broker.
type session struct {
	epoch int64
	heard time.Time
	// events is the node's number at which the broker was seen unfenced under its
	// epoch: it still is while the number stays.
	events uint64
	// These are what its last heartbeat reported.
	mergeLagMs int64
	heldBack   string
	usage      string
	inline     inlineUse
}

// report takes in what a heartbeat reports.
func (s *session) report(r *ops.BrokerHeartbeatRequest) {
	s.mergeLagMs, s.heldBack, s.usage, s.inline = r.MergeLagMs, r.HeldBack, r.Usage, inlineUseOf(r)
}

// New keeps sessions on node, while Run runs.
func New(node Node, config Config) *Sessions {
	if config.Clock == nil {
		config.Clock = clockwork.NewRealClock()
	}
	if config.Logger == nil {
		config.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Sessions{node: node, config: config}
	s.leader, _ = node.(leader)
	s.metrics = newMetrics(s, config.Registerer)
	return s
}

// Heartbeat answers a broker that says that it is alive. Index is that of the entry that
// unfenced it, if that was needed. Errors are those of the node's Propose.
func (s *Sessions) Heartbeat(ctx context.Context, r *ops.BrokerHeartbeatRequest) (answer *ops.BrokerHeartbeatResponse, index uint64, err error) {
	if s.hear(r) && s.leads() {
		s.metrics.memory.Inc()
		answer = &ops.BrokerHeartbeatResponse{Error: ops.None, SessionMs: s.config.Timeout.Milliseconds(), InlineShare: s.inlineShare(r)}
		return answer, 0, nil
	}
	s.metrics.state.Inc()
	seen := session{epoch: r.BrokerEpoch, events: s.node.Events()} // before it is asked: what changes meanwhile counts
	seen.report(r)
	result, err := s.node.Propose(ctx, r)
	if err != nil {
		return nil, 0, err
	}
	answer = result.Answer.(*ops.BrokerHeartbeatResponse)
	if answer.Error == ops.None {
		answer.SessionMs, answer.InlineShare = s.config.Timeout.Milliseconds(), s.inlineShare(r)
		s.remember(r.BrokerID, seen)
	}
	return answer, result.Index, nil
}

func (s *Sessions) leads() bool { return s.leader == nil || s.leader.Leading() }

// hear takes a heartbeat in, and says whether nothing else is to be done.
func (s *Sessions) hear(r *ops.BrokerHeartbeatRequest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	known, ok := s.brokers[r.BrokerID]
	if !ok || known.epoch != r.BrokerEpoch {
		return false
	}
	known.heard = s.config.Clock.Now()
	known.report(r)
	s.brokers[r.BrokerID] = known
	return known.events == s.node.Events()
}

func (s *Sessions) remember(id int32, seen session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.brokers != nil {
		seen.heard = s.config.Clock.Now()
		s.brokers[id] = seen
	}
}

// MergeLagMs is the longest that a broker in service reports; 0 unless this node leads.
func (s *Sessions) MergeLagMs() (longest int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, known := range s.brokers {
		longest = max(longest, known.mergeLagMs)
	}
	return longest
}

// HeldBack is the busiest producers that brokers in service report; none unless this node leads.
func (s *Sessions) HeldBack() (all []ops.HeldBackProducer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, known := range s.brokers {
		var reported []ops.HeldBackProducer
		if json.Unmarshal([]byte(known.heldBack), &reported) == nil { // most brokers report nothing
			all = append(all, reported...)
		}
	}
	return ops.BusiestHeldBack(all)
}

// Usage is what brokers in service report as theirs, by id; none unless this node leads.
func (s *Sessions) Usage() map[int32]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[int32]string{}
	for id, known := range s.brokers {
		if known.usage != "" {
			all[id] = known.usage
		}
	}
	return all
}

// Run keeps sessions until ctx ends. The node must lead, and its state must hold all
// that was committed before.
func (s *Sessions) Run(ctx context.Context) {
	s.reset(map[int32]session{})
	defer s.reset(nil)
	ticker := s.config.Clock.NewTicker(max(s.config.Timeout/looksPerTimeout, time.Millisecond))
	defer ticker.Stop()
	for {
		if err := s.look(ctx); err != nil && ctx.Err() == nil {
			s.config.Logger.Warn("cannot check broker sessions; retrying", "error", err)
		}
		select {
		case <-ticker.Chan():
		case <-ctx.Done():
			return
		}
	}
}

func (s *Sessions) reset(brokers map[int32]session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.brokers, s.lost = brokers, nil
}

// look fences the brokers whose sessions have ended.
func (s *Sessions) look(ctx context.Context) error {
	if !s.leads() {
		return nil
	}
	var silent []ops.FenceSilentBroker
	_, err := s.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) (err error) {
		if err := s.forgetLost(tx); err != nil {
			return err
		}
		silent, err = s.silent(tx)
		return err
	})
	for i := range silent {
		if err == nil {
			err = s.fence(ctx, &silent[i])
		}
	}
	return err
}

// silent is the brokers whose sessions have ended. Those of brokers that are not fenced
// and have none begin.
func (s *Sessions) silent(tx *store.ReadTx) (ended []ops.FenceSilentBroker, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, live := s.config.Clock.Now(), map[int32]bool{}
	err = tx.Brokers(func(id int32, b *store.Broker) bool {
		known, ok := s.brokers[id]
		switch live[id] = !b.Fenced; {
		case b.Fenced:
		case !ok || known.epoch != b.Epoch:
			s.brokers[id] = session{epoch: b.Epoch, heard: now}
		case now.Sub(known.heard) > s.config.Timeout:
			ended = append(ended, ops.FenceSilentBroker{BrokerID: id, BrokerEpoch: b.Epoch})
		}
		return true
	})
	if err == nil { // the row of a transient broker is gone
		maps.DeleteFunc(s.brokers, func(id int32, _ session) bool { return !live[id] })
	}
	return ended, err
}

// fence fences a broker that is silent, unless it was heard since.
func (s *Sessions) fence(ctx context.Context, f *ops.FenceSilentBroker) error {
	s.mu.Lock()
	silence := s.config.Clock.Since(s.brokers[f.BrokerID].heard)
	s.mu.Unlock()
	if silence <= s.config.Timeout {
		return nil
	}
	lost, err := s.describeLost(ctx, f.BrokerID)
	if err != nil {
		return err
	}
	if _, err := s.node.Propose(ctx, f); err != nil {
		return fmt.Errorf("fence broker %d after its session timed out: %w", f.BrokerID, err)
	}
	s.config.Logger.Info("fenced a broker whose session timed out", "broker", f.BrokerID, "epoch", f.BrokerEpoch, "silence", silence)
	s.metrics.expired.Inc()
	if lost != nil {
		s.noteLost(*lost)
	}
	return nil
}

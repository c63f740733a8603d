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

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// Node is the part of a Raft node that Sessions uses.
type Node interface {
	Propose(ctx context.Context, w ops.Write) (raftnode.Result, error)
	View(ctx context.Context, o raftnode.ReadOptions, fn func(*store.ReadTx) error) (raftnode.ReadInfo, error)
	// Events returns a counter that increases with every acknowledged change to a broker. Other changes may increase it too.
	Events() uint64
	// Leading reports whether the node can still act as the leader. The context of Run is not enough, because it does not end
	// while the node's disk hangs, even if the other nodes have long elected a new leader.
	Leading() bool
	// ConfirmLeadership returns nil if no other leader had been elected when the call began.
	ConfirmLeadership(ctx context.Context) error
}

// Config configures Sessions. Only Timeout is required.
type Config struct {
	// Timeout is how long a broker may go without a heartbeat before it is fenced.
	Timeout time.Duration
	// InlineBudgetBytes is the rate, in bytes per second, that is divided among the brokers that send records through the
	// Raft log. 0 means no limit.
	InlineBudgetBytes int64
	// Clock measures the time between heartbeats. If it is nil, the real clock is used.
	Clock clockwork.Clock
	// Logger receives a line for each broker that is fenced. It may be nil.
	Logger *slog.Logger
	// Registerer receives the metrics. It may be nil.
	Registerer prometheus.Registerer
}

// checksPerTimeout is how often the sessions are checked within one timeout. A session thus expires at most a tenth of the
// timeout late.
const checksPerTimeout = 10

// Sessions tracks the sessions of all brokers. It is safe for concurrent use.
type Sessions struct {
	node    Node
	config  Config
	metrics *metrics

	// mu guards the fields below. It may be taken inside a read transaction, and is never held while calling Node.View or
	// Node.Propose.
	mu      sync.Mutex
	brokers map[int32]session // the sessions of unfenced brokers; nil unless Run is running
	lost    []lostBroker      // oldest first
	// isReconciled says that brokers has been compared with the state in this term.
	isReconciled bool
	// run increases whenever Run starts or ends.
	run uint64
	// markedSilent has the brokers whose silence this node has proposed, and has not cleared since. It outlasts a term, as a proposal can.
	markedSilent map[int32]bool
	// fencing has a channel for the broker whose fencing is being proposed, which is closed when the proposal has ended.
	fencing map[int32]chan struct{}
}

// session is the leader's in-memory state for one broker.
type session struct {
	epoch         int64
	lastHeartbeat time.Time
	// events is the value of Node.Events at which the broker was last confirmed to be unfenced with this epoch. While that
	// counter is unchanged, the confirmation still holds.
	events uint64
	// isInherited means that the session is from before this term, and that this leader has had no heartbeat for it.
	isInherited bool
	// transientName is set for a broker without disks.
	transientName string
	// release is from the first heartbeat, and nil until then.
	release *reportedRelease

	// The remaining fields are copied from the broker's last heartbeat.
	mergeLagMs   int64
	heldBack     string
	usage        string
	inlineDemand int64 // bytes per second
}

// recordReport stores the statistics that a heartbeat carries.
func (s *session) recordReport(r *ops.BrokerHeartbeatRequest) {
	s.mergeLagMs = r.MergeLagMs
	s.heldBack = r.HeldBack
	s.usage = r.Usage
	s.inlineDemand = r.InlineDemand
	if s.release == nil {
		s.release = releaseIn(r.Usage)
	}
}

// New returns the session tracker for node. It keeps sessions only while Run is running.
func New(node Node, config Config) *Sessions {
	if config.Clock == nil {
		config.Clock = clockwork.NewRealClock()
	}
	if config.Logger == nil {
		config.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Sessions{node: node, config: config, markedSilent: map[int32]bool{}, fencing: map[int32]chan struct{}{}}
	s.metrics = newMetrics(s, config.Registerer)
	return s
}

// Heartbeat handles a broker's heartbeat. index is that of the log entry that unfenced the broker, if one was needed. The
// errors are those of Node.Propose.
func (s *Sessions) Heartbeat(
	ctx context.Context, r *ops.BrokerHeartbeatRequest,
) (response *ops.BrokerHeartbeatResponse, index uint64, err error) {
	isRenewed, fenced := s.renewSession(r)
	// The broker would otherwise count on a whole session, while the entry that ends its session is about to be committed.
	if fenced != nil {
		if err := wake.Wait(ctx, fenced); err != nil {
			return nil, 0, err
		}
	}
	if isRenewed && s.node.ConfirmLeadership(ctx) == nil {
		s.metrics.memory.Inc()
		response = &ops.BrokerHeartbeatResponse{
			Error:       ops.None,
			SessionMs:   s.config.Timeout.Milliseconds(),
			InlineShare: s.inlineShare(r),
		}
		return response, 0, nil
	}
	s.metrics.state.Inc()
	// Read the event counter before Propose checks the state. If the broker is fenced in between, the stored counter is then
	// out of date, and the next heartbeat checks the state again. In the other order, a fenced broker could keep getting
	// successful responses from memory.
	confirmed := session{epoch: r.BrokerEpoch, events: s.node.Events()}
	confirmed.recordReport(r)
	result, err := s.node.Propose(ctx, r)
	if err != nil {
		return nil, 0, err
	}
	response = result.Answer.(*ops.BrokerHeartbeatResponse)
	if response.Error == ops.None {
		response.SessionMs = s.config.Timeout.Milliseconds()
		response.InlineShare = s.inlineShare(r)
		confirmed.transientName = s.transientName(ctx, r.BrokerID)
		if err := s.clearSilence(ctx, r.BrokerID, confirmed); err != nil {
			return nil, 0, err
		}
		s.storeSession(r.BrokerID, confirmed)
	}
	return response, result.Index, nil
}

// renewSession renews the sender's session, if it has one with the same broker epoch. It reports whether the heartbeat can
// be acknowledged from memory, which requires that Node.Events has not changed since the session was last confirmed. If the broker is
// being fenced, the heartbeat must wait until fenced is closed.
func (s *Sessions) renewSession(r *ops.BrokerHeartbeatRequest) (isRenewed bool, fenced <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	known, ok := s.brokers[r.BrokerID]
	if !ok || known.epoch != r.BrokerEpoch {
		return false, nil
	}
	if done := s.fencing[r.BrokerID]; done != nil {
		return false, done
	}
	known.lastHeartbeat = s.config.Clock.Now()
	known.isInherited = false
	known.recordReport(r)
	s.brokers[r.BrokerID] = known
	return known.events == s.node.Events(), nil
}

// storeSession saves a session that was just confirmed against the state. It saves nothing if Run is not running.
// It returns the current value of s.run.
func (s *Sessions) storeSession(id int32, confirmed session) (run uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.brokers != nil {
		confirmed.lastHeartbeat = s.config.Clock.Now()
		s.brokers[id] = confirmed
	}
	return s.run
}

// MergeLagMs returns the longest merge lag that an unfenced broker reports. It returns 0 unless this node is the leader.
func (s *Sessions) MergeLagMs() (longest int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, known := range s.brokers {
		longest = max(longest, known.mergeLagMs)
	}
	return longest
}

// HeldBack returns the busiest of the held-back producers that unfenced brokers report. It returns none unless this node is
// the leader.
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

// Usage returns the last usage report of each unfenced broker, by broker id. The map is empty unless this node is the
// leader.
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

// Run tracks sessions, and fences brokers whose sessions expire, until ctx ends. The node must be the leader, and must have
// applied all entries that were committed before.
func (s *Sessions) Run(ctx context.Context) {
	s.reset(map[int32]session{})
	defer s.reset(nil)
	ticker := s.config.Clock.NewTicker(max(s.config.Timeout/checksPerTimeout, time.Millisecond))
	defer ticker.Stop()
	for {
		if err := s.fenceExpired(ctx); err != nil && ctx.Err() == nil {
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
	s.brokers = brokers
	s.lost = nil
	s.isReconciled = false
	s.run++
}

// fenceExpired fences the brokers whose sessions have expired, and records the silence of inherited sessions. It stops at the
// first error, and leaves the rest to the next check.
func (s *Sessions) fenceExpired(ctx context.Context) error {
	if !s.node.Leading() {
		return nil
	}
	s.mu.Lock()
	inherits := !s.isReconciled
	s.mu.Unlock()
	read := raftnode.ReadOptions{Level: raftnode.Stale}
	if inherits { // a stale read could show a silence that has been cleared
		read.Level = raftnode.Linearizable
	}
	var expired []ops.FenceSilentBroker
	_, err := s.node.View(ctx, read, func(tx *store.ReadTx) (err error) {
		if err := s.pruneLost(tx); err != nil {
			return err
		}
		expired, err = s.reconcileSessions(tx)
		return err
	})
	for i := range expired {
		if err == nil {
			err = s.fence(ctx, &expired[i])
		}
	}
	if err != nil || inherits {
		return err
	}
	return s.recordSilence(ctx)
}

// reconcileSessions compares the sessions with the brokers in the state, and returns a fencing request for each expired
// session. It starts a session for each unfenced broker that has none for its current epoch, and drops those of fenced or
// removed brokers.
func (s *Sessions) reconcileSessions(tx *store.ReadTx) (expired []ops.FenceSilentBroker, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.config.Clock.Now()
	live := map[int32]bool{}
	err = tx.Brokers(func(id int32, b *store.Broker) bool {
		known, ok := s.brokers[id]
		live[id] = !b.Fenced
		switch {
		case b.Fenced:
			return true
		case !ok && !s.isReconciled:
			known = inheritSession(b, now)
		case !ok || known.epoch != b.Epoch:
			known = session{epoch: b.Epoch, lastHeartbeat: now}
		case now.Sub(known.lastHeartbeat) > s.config.Timeout:
			expired = append(expired, ops.FenceSilentBroker{BrokerID: id, BrokerEpoch: b.Epoch})
		}
		if b.Transient {
			known.transientName = b.NodeID
		}
		s.brokers[id] = known
		return true
	})
	// Fencing removes the row of a transient broker, so a session may have no row at all. After a failed scan, live is
	// incomplete and must not be used.
	if err == nil {
		maps.DeleteFunc(s.brokers, func(id int32, _ session) bool { return !live[id] })
		maps.DeleteFunc(s.markedSilent, func(id int32, _ bool) bool { _, hasRow := live[id]; return !hasRow })
		s.isReconciled = true
	}
	return expired, err
}

// fence proposes the fencing of a broker whose session has expired. It checks the session again first, because a heartbeat
// may have arrived while other brokers were being fenced.
func (s *Sessions) fence(ctx context.Context, f *ops.FenceSilentBroker) error {
	silence, end := s.beginFencing(f.BrokerID)
	if end == nil {
		return nil
	}
	defer end()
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
		s.recordLost(*lost)
	}
	return nil
}

// beginFencing makes a broker's heartbeats wait until end is called. end is nil if the broker's session has not expired.
func (s *Sessions) beginFencing(id int32) (silence time.Duration, end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	silence = s.config.Clock.Since(s.brokers[id].lastHeartbeat)
	if silence <= s.config.Timeout {
		return silence, nil
	}
	done := make(chan struct{})
	s.fencing[id] = done
	return silence, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		close(done)
		if s.fencing[id] == done {
			delete(s.fencing, id)
		}
	}
}

package lifeline

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/internal/base/wake"
)

const (
	// maxMonitors is the number of brokers that watch all other brokers.
	maxMonitors = 8
	// demandTTL is how long a lifeline is kept after forwarding or a monitor's notice has last needed it.
	demandTTL = time.Minute
	// reviewInterval is how often the lifelines are reviewed while the brokers do not change.
	reviewInterval = time.Second
)

// Cluster is what a Set needs from the rest of the cluster.
type Cluster interface {
	// Registered returns the brokers in service, ordered by id, and a channel that is closed when they change.
	Registered() (all []cluster.Broker, changed <-chan struct{})
	// Dial opens a lifeline to a broker at its PeerAddr.
	Dial(ctx context.Context, to *cluster.Broker) (net.Conn, error)
	// MayFence reports whether the cluster's feature level allows a fencing on evidence.
	MayFence() bool
	// FenceCrashed fences a broker, unless it has another epoch by now.
	FenceCrashed(ctx context.Context, crashed *cluster.Broker) error
}

// Set holds the lifelines from this broker to others, and from others to this broker. It is safe for concurrent use.
type Set struct {
	ctx     context.Context
	cluster Cluster
	ownKey  string
	logger  *slog.Logger
	running sync.WaitGroup
	// changed is woken after each change of the fields that mu guards.
	changed wake.All

	// mu guards the fields below, and the state of each line. It is not held during I/O.
	mu        sync.Mutex
	lines     map[int64]*line // by the epoch of the other broker
	watchers  map[*watcher]struct{}
	crashes   []crash
	mayFence  bool
	isMonitor bool
	isClosed  bool
}

// New returns the lifelines of the broker that has the peer key ownKey. They are closed when ctx ends.
func New(ctx context.Context, c Cluster, ownKey string, logger *slog.Logger) *Set {
	return &Set{ctx: ctx, cluster: c, ownKey: ownKey, logger: logger, lines: map[int64]*line{}, watchers: map[*watcher]struct{}{}}
}

// Run follows the brokers in service. It returns when the context of New has ended, and all lifelines are closed.
func (s *Set) Run() {
	ticker := time.NewTicker(reviewInterval)
	defer ticker.Stop()
	for s.ctx.Err() == nil {
		all, changed := s.cluster.Registered()
		s.review(all, s.cluster.MayFence())
		select {
		case <-changed:
		case <-ticker.C:
		case <-s.ctx.Done():
		}
	}
	s.update(func() { s.isClosed = true })
	s.running.Wait()
}

// update changes the state under mu, and wakes those who wait for a change.
func (s *Set) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	s.changed.Wake()
}

// review opens the lifelines that this broker's role requires, and closes those that nothing needs any more.
func (s *Set) review(all []cluster.Broker, mayFence bool) {
	all = slices.DeleteFunc(all, func(b cluster.Broker) bool { return b.PeerKey == "" })
	self := slices.IndexFunc(all, func(b cluster.Broker) bool { return b.PeerKey == s.ownKey })
	s.update(func() {
		s.mayFence = mayFence
		s.isMonitor = mayFence && self >= 0 && self < maxMonitors
		needed := map[*line]bool{}
		for rank := range all {
			to := &all[rank]
			// The other brokers reject the links of a broker that is out of service. Its lifelines stay, but it opens no more.
			isWatched := mayFence && rank != self && to.PeerAddr != "" && (s.isMonitor || rank < maxMonitors)
			if isWatched && self >= 0 {
				s.lineToLocked(to, firstDialDelay(&all[self], to))
			}
			if l := s.lines[to.Epoch]; l != nil {
				l.isWatched = isWatched
				l.isPinged = isWatched && rank <= maxMonitors
				needed[l] = isWatched
			}
		}
		for epoch, l := range s.lines {
			isWatched, isInService := needed[l]
			if !isInService {
				s.recordDepartureLocked(l)
			}
			if !isWatched && (!isInService || time.Now().After(l.keptUntil)) {
				l.stop()
				delete(s.lines, epoch)
			}
		}
	})
}

// firstDialDelay is zero for a broker that has registered later than this one, and therefore knows this broker's key. That broker is thus
// watched from its first requests on.
func firstDialDelay(self, to *cluster.Broker) time.Duration {
	if to.Epoch > self.Epoch {
		return 0
	}
	return settleTime
}

// lineToLocked returns the lifeline to a broker's present epoch. A new lifeline is first dialed after delay.
func (s *Set) lineToLocked(to *cluster.Broker, delay time.Duration) *line {
	if l := s.lines[to.Epoch]; l != nil {
		return l
	}
	ctx, stop := context.WithCancel(s.ctx)
	l := &line{set: s, to: *to, stop: stop, pingWanted: make(chan struct{}, 1)}
	s.lines[to.Epoch] = l
	if !s.isClosed {
		s.running.Go(func() { l.run(ctx, delay) })
	}
	return l
}

// await returns once remaining, which is called under mu, no longer returns a time in the future, or when ctx ends.
func (s *Set) await(ctx context.Context, remaining func() time.Time) {
	for ctx.Err() == nil {
		s.mu.Lock()
		wait := time.Until(remaining())
		if wait <= 0 {
			s.mu.Unlock()
			return
		}
		changed := s.changed.Next()
		s.mu.Unlock()
		select {
		case <-changed:
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
}

package broker

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/handover"
	"github.com/cpnode/cpnode/broker/internal/iplimit"
	"github.com/cpnode/cpnode/broker/internal/lifeline"
	"github.com/cpnode/cpnode/broker/internal/link"
	"github.com/cpnode/cpnode/broker/internal/listeneruse"
	"github.com/cpnode/cpnode/broker/internal/memory"
	"github.com/cpnode/cpnode/broker/internal/quota"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/broker/internal/share"
	"github.com/cpnode/cpnode/broker/internal/traffic"
	"github.com/cpnode/cpnode/broker/internal/write"
	"github.com/cpnode/cpnode/broker/internal/zones"
	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/internal/net/peerlink"
)

// Broker serves Kafka's clients. Its methods may be called from any goroutine.
type Broker struct {
	config        Config
	plane         ControlPlane
	apis          apiTable
	guard         *access.Guard
	logger        *slog.Logger
	produceErrors lograte.Lines
	// rejectedAddresses limits the log lines about max.connections.per.ip.
	rejectedAddresses lograte.Lines

	// The parts that do the work. Each is safe for concurrent use.
	topics     *cluster.Topics
	brokers    *cluster.Registry
	sharers    *cluster.ShareClients
	groups     *group.Coordinator
	balancer   *handover.Balancer
	writer     *write.Writer
	reader     *read.Reader
	holder     *share.Holder
	migrations migrations
	memory     *memory.Pool
	quotas     quota.Limiters
	ipLimiter  *iplimit.Limiter
	peerKey    *peerlink.Key
	peers      *link.Network
	lifelines  *lifeline.Set
	zones      zones.Map

	leaderReads   leaderReads // of transactions
	offsetSenders offsetSenders

	metrics     *metrics
	meter       *traffic.Meter
	byTopic     *traffic.Topics
	problems    *traffic.Problems
	listenerUse listeneruse.Tracker

	ctx            context.Context // of all work for clients; Close ends it with stop
	stop           context.CancelFunc
	running        sync.WaitGroup
	firstListener  sync.Once                 // see addListener
	drainBegan     atomic.Pointer[time.Time] // nil before Drain
	drainOverrun   atomic.Int64              // nanoseconds by which Drain has exceeded Config.DrainTime; negative if it ended early
	expectsStandby atomic.Bool               // see ExpectStandby

	// mu guards the fields below. The lock of a clientconn.Conn comes after it.
	mu          sync.Mutex
	advertised  string // host:port
	closing     bool   // Close was called
	finishing   bool   // Close has withdrawn the broker, and no more connections are accepted
	listeners   map[net.Listener]struct{}
	connections map[*connection]struct{}
}

// address returns the advertised address of the default listener.
func (b *Broker) address() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.advertised
}

// openConnections returns a snapshot of the connections that are being served.
func (b *Broker) openConnections() []*connection {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Keys(b.connections))
}

// isClosing reports whether Close was called.
func (b *Broker) isClosing() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.closing
}

// isLeaving reports whether the broker has left service of its own accord: for good by Drain, or for a while by Withdraw.
func (b *Broker) isLeaving() bool { return b.isDraining() || b.brokers.Suspended() }

// isDraining reports whether Drain has begun.
func (b *Broker) isDraining() bool { return b.drainBegan.Load() != nil }

// drainElapsed reports whether that fraction of the drain time has passed. The broker must be draining.
func (b *Broker) drainElapsed(fraction float64) bool {
	return time.Since(*b.drainBegan.Load()).Seconds() >= fraction*b.config.DrainTime.Seconds()
}

package broker

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
	"golang.org/x/sync/singleflight"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/groupcopy"
	"github.com/cpnode/cpnode/broker/internal/loglimit"
	"github.com/cpnode/cpnode/broker/internal/memory"
	"github.com/cpnode/cpnode/broker/internal/quota"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/broker/internal/share"
	"github.com/cpnode/cpnode/broker/internal/source"
	"github.com/cpnode/cpnode/broker/internal/traffic"
	"github.com/cpnode/cpnode/broker/internal/upstream"
	"github.com/cpnode/cpnode/broker/internal/write"
	"github.com/cpnode/cpnode/internal/connlimit"
	"github.com/cpnode/cpnode/internal/lograte"
	"github.com/cpnode/cpnode/internal/peerlink"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// Broker serves Kafka's clients. Its methods may be called from any goroutine.
type Broker struct {
	config        Config
	plane         fullPlane
	planeHas      planeFeatures
	apis          apiTable
	guard         *access.Guard // nil unless the plane is Guarded
	logger        *slog.Logger
	produceErrors lograte.Lines
	audits        lograte.Lines

	topics  *cluster.Topics
	copies  *cluster.Copies
	brokers *cluster.Registry
	sharers *cluster.ShareClients
	groups  *group.Coordinator
	writer  *write.Writer
	reader  *read.Reader
	holder  *share.Holder
	memory  *memory.Pool
	metrics *metrics
	meter   *traffic.Meter
	byTopic *traffic.Topics
	peerKey *peerlink.Key
	zones   clientZones

	produceQuotas, fetchQuotas *quota.Limiter

	source      *source.Source // of migrations; nil without Config.MigrationSourceFile
	upstream    *upstream.Forwarder
	groupCopier *groupcopy.Copier
	groupMoves  singleflight.Group

	ctx     context.Context // of all work for clients
	stop    context.CancelFunc
	running sync.WaitGroup
	// adopting starts adoption and handover of groups with the first listener.
	adopting       sync.Once
	drainBegan     atomic.Pointer[time.Time] // nil before Drain
	expectsStandby atomic.Bool               // see ExpectStandby
	handedOver     recentGroups
	paths          peerPaths
	listenerUses   sync.Map // *listenerUse by the name of the listener

	mu          sync.Mutex
	advertised  string // host:port
	closing     bool   // Close was called
	finishing   bool   // connections take no more requests
	listeners   map[net.Listener]struct{}
	connections map[*connection]struct{}
}

// New returns a broker that stores its records in objects. The caller closes plane and objects after the broker.
func New(plane ControlPlane, objects objectstore.Store, config Config) (*Broker, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	if config.Logger == nil {
		config.Logger = slog.New(slog.DiscardHandler)
	}
	config.Logger = loglimit.Wrap(config.Logger)
	b := &Broker{
		config: config, logger: config.Logger, memory: memory.NewPool(config.MemoryBytes), advertised: config.AdvertisedAddr,
		apis:      newAPITable(),
		copies:    new(cluster.Copies),
		audits:    lograte.Lines{Burst: auditBurst, For: auditInterval},
		listeners: map[net.Listener]struct{}{}, connections: map[*connection]struct{}{},
		produceQuotas: quota.NewLimiter(), fetchQuotas: quota.NewLimiter(),
	}
	b.meter = traffic.NewMeter(clockwork.NewRealClock(), config.Registerer)
	b.peerKey = peerlink.NewKey()
	b.byTopic = traffic.NewTopics(clockwork.NewRealClock(), config.Registerer)
	b.zones, _ = config.clientZones() // validated
	b.plane, b.planeHas = adaptPlane(plane, b.logger)
	b.guard = b.plane.Guard()
	if b.guard == nil && config.Policy.AskBeyondLoopback {
		return nil, errors.New("Policy: requires authentication, so the control plane must implement broker.Guarded")
	}
	b.ctx, b.stop = context.WithCancel(context.Background())
	b.metrics = newMetrics(config.Registerer, b.apis)
	b.brokers = cluster.NewRegistry(b.plane, cluster.Config{
		NodeID:            config.NodeID,
		Transient:         config.Transient,
		BrokerID:          config.BrokerID,
		Rack:              config.Rack,
		TLSAdvertisedAddr: config.TLSAdvertisedAddr,
		Logger:            config.Logger,
		PeerKey:           b.peerKey.Public,
		PeerAddr:          config.PeerAddr,
		NamedEndpoints:    config.namedEndpoints(),
		HeldBack:          func() []ops.HeldBackProducer { return b.writer.HeldBack() },
	}, b.address, b.serviceChanged)
	// Package group is public and accepts any group.Plane, so it gets the plane as the caller gave it.
	b.groups = group.New(plane, group.Config{
		MinSessionTimeout:     config.MinSessionTimeout,
		MaxSessionTimeout:     config.MaxSessionTimeout,
		InitialRebalanceDelay: config.InitialRebalanceDelay,
		MaxMembers:            config.MaxGroupMembers,
		Consumer:              config.ConsumerGroups,
		Share:                 config.ShareGroups,
		Permissions:           b.permissions(),
		Placement:             b.brokers,
		Migrations:            groupMigrations{b},
		Logger:                config.Logger,
		Registerer:            config.Registerer,
	})
	b.reader = read.New(b.plane, objects, read.Config{
		CacheBytes:    config.CacheBytes,
		ResponseBytes: config.MemoryBytes,
		MaxFetchBytes: config.MaxFetchBytes,
		Limits:        b.planeLimits(),
		Watcher:       b.planeHas.logWatcher,
		Follower:      b.planeHas.logFollower,
		Transactions:  b.readsTransactions,
		Inline:        b.readsInline,
		InService:     b.brokers.InService,
		LeaderEpoch:   b.leaderEpoch,
		Logger:        config.Logger,
		Registerer:    config.Registerer,
	})
	b.writer = write.New(b.plane, objects, write.Config{
		CommitInterval:    config.CommitInterval,
		InlineMaxBytes:    config.InlineMaxBytes,
		InlineRateBytes:   config.InlineRateBytes,
		InlineBudgetBytes: config.inlineBudget(),
		Limits:            b.plane.Settings().Limits,
		Inline:            b.inlinePlane(),
		RowsPerSecond:     func() int64 { return b.brokers.Membership().Share(config.RowsPerSecond) },
		KeyPrefix:         ObjectPrefix(config.ClusterID),
		Self:              b.brokers.Self,
		Uploaded:          b.reader.Keep,
		Logger:            config.Logger,
		Registerer:        config.Registerer,
	})
	b.brokers.ShareBudget(b.writer)
	b.topics = cluster.NewTopics(b.plane, b.planeHas.stateless, b.planeHas.topicFinder)
	b.sharers = cluster.NewShareClients(b.plane)
	b.holder = b.newHolder()
	b.openSource()
	b.startCopier()
	b.running.Go(func() { b.follow(b.ctx) })
	if b.planeHas.quotas {
		b.running.Go(func() { b.followQuotas(b.ctx) })
	}
	return b, nil
}

// ObjectPrefix is what the keys of all objects of a cluster's brokers begin with.
func ObjectPrefix(clusterID string) string { return clusterID + "/" }

// serviceChanged is called when this broker enters or leaves service.
func (b *Broker) serviceChanged(self cluster.Broker, in bool) {
	if in && self.Epoch >= 0 {
		b.groups.Serve(self.ID, self.Epoch)
		b.holder.Serve(self.ID, self.Epoch)
	} else {
		b.groups.Leave()
		b.holder.Leave()
	}
	b.mu.Lock()
	closing := b.closing
	b.mu.Unlock()
	switch {
	case in:
		b.writer.Resume()
	case !closing && !b.draining(): // a broker that shuts down still commits its pending batches
		b.writer.Suspend()
	}
}

// follow keeps what is known of topics and brokers up to date until ctx ends.
func (b *Broker) follow(ctx context.Context) {
	for ctx.Err() == nil {
		for event, err := range b.plane.Watch(ctx, 0) {
			if err == nil {
				err = b.followCopies(ctx, &event)
			}
			if err != nil {
				if ctx.Err() == nil {
					b.logger.Warn("kafka: cannot watch metadata changes; retrying", "error", err)
				}
				break
			}
			b.brokers.Apply(&event)
			b.topics.Apply(&event)
			b.groups.Apply(&event)
		}
		sleep.For(ctx, time.Second)
	}
}

func (b *Broker) address() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.advertised
}

// ErrClosed is what Serve returns after Close.
var ErrClosed = errors.New("broker: closed")

// Serve serves the clients of l until Close, which closes l. It is called once for each listener. Clients are told the
// brokers' AdvertisedAddr, or their TLSAdvertisedAddr if they use TLS.
func (b *Broker) Serve(l net.Listener) error { return b.ServeListener(l, ops.Listener{}) }

// ServeListener is Serve for a named listener: its clients are told each broker's address for the listener of that name.
// The caller adds TLS to l if the protocol has it.
func (b *Broker) ServeListener(l net.Listener, as ops.Listener) error {
	if as.RequiresSASL() && b.guard == nil {
		return errors.Join(errors.New("broker: a SASL listener needs a control plane that implements broker.Guarded"), l.Close())
	}
	b.mu.Lock()
	if b.closing {
		b.mu.Unlock()
		return errors.Join(ErrClosed, l.Close())
	}
	b.listeners[l] = struct{}{}
	if b.advertised == "" && b.config.TLSAdvertisedAddr == "" && b.config.NamedListeners == "" {
		b.advertised = l.Addr().String()
	}
	b.adopting.Do(func() {
		b.running.Go(func() { b.adoptOrphanedGroups(b.ctx) })
		b.running.Go(func() { b.balanceGroups(b.ctx) })
		b.running.Go(func() { b.shedSharedAddresses(b.ctx) })
	})
	b.mu.Unlock()
	b.brokers.Start(b.ctx)
	for {
		conn, err := l.Accept()
		if err == nil {
			b.open(b.newConnectionAt(conn, l.Addr(), as))
			continue
		}
		if b.ctx.Err() != nil || b.isClosing() {
			return ErrClosed
		}
		if !errors.Is(err, net.ErrClosed) && isTemporary(err) { // for example, out of file descriptors
			b.logger.Warn("kafka: cannot accept connections; retrying", "error", err)
			time.Sleep(100 * time.Millisecond)
			continue
		}
		return err
	}
}

func isTemporary(err error) bool {
	var t interface{ Temporary() bool }
	return errors.As(err, &t) && t.Temporary()
}

func (b *Broker) isClosing() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.closing
}

// Refuse resets a connection that has had no response, so that the client tries another broker. An orderly close would look
// like a port with another protocol, and some clients then fail their buffered records.
func Refuse(conn net.Conn) {
	conn = connlimit.Bare(conn)
	if tcp, ok := conn.(interface{ SetLinger(seconds int) error }); ok {
		_ = tcp.SetLinger(0) // makes Close send a TCP reset
	}
	_ = conn.Close()
}

func (b *Broker) newConnectionAt(conn net.Conn, listener net.Addr, as ops.Listener) *connection {
	c := newConnection(b, conn)
	c.listener = cmp.Or(as.Name, b.defaultListener(conn))
	c.login.guard = b.guard
	c.login.listener = listener
	c.login.requiresSASL = as.RequiresSASL()
	c.zone = b.zones.of(conn.RemoteAddr().String(), c.listener)
	return c
}

func (b *Broker) open(c *connection) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.finishing || !c.login.decidable() { // until it finishes, clients are accepted and redirected
		Refuse(c.conn)
		return
	}
	b.connections[c] = struct{}{}
	b.metrics.connections.Inc()
	b.running.Go(func() {
		defer b.metrics.connections.Dec()
		c.serve(b.ctx)
		b.mu.Lock()
		delete(b.connections, c)
		b.mu.Unlock()
	})
}

func (b *Broker) openConnections() []*connection {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Keys(b.connections))
}

// closeTimeout bounds how long Close waits for accepted records to be committed.
const closeTimeout = 10 * time.Second

// Close redirects clients to other brokers, stops reading requests, completes the accepted ones, and closes all connections.
// It is idempotent. Call Drain first to give clients time to move.
func (b *Broker) Close() error {
	b.mu.Lock()
	if b.closing {
		b.mu.Unlock()
		b.running.Wait()
		return nil
	}
	b.closing = true
	b.mu.Unlock()
	ctx, cancel := context.WithTimeout(b.ctx, closeTimeout)
	defer cancel()
	b.withdraw()
	b.mu.Lock()
	b.finishing = true
	var err error
	for l := range b.listeners {
		err = errors.Join(err, l.Close())
	}
	for c := range b.connections {
		c.finish()
	}
	b.mu.Unlock()
	b.awaitFinished((*connection).isUnacknowledged) // their records must reach the writer
	b.writer.Close(ctx)
	b.upstream.Flush(ctx)
	b.awaitFinished((*connection).isSpared) // their forwarded requests must not be cancelled
	b.stop()
	stuck := time.AfterFunc(maxFinishTime, b.closeConnections) // of clients that do not read their responses
	defer stuck.Stop()
	b.running.Wait()
	b.holder.Close()
	b.reader.Close()
	if b.source != nil {
		b.source.Close()
	}
	return err
}

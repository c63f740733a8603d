package broker

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"github.com/jonboulle/clockwork"

	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/buffers"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/handover"
	"github.com/cpnode/cpnode/broker/internal/lifeline"
	"github.com/cpnode/cpnode/broker/internal/link"
	"github.com/cpnode/cpnode/broker/internal/loglimit"
	"github.com/cpnode/cpnode/broker/internal/memory"
	"github.com/cpnode/cpnode/broker/internal/migration"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/broker/internal/traffic"
	"github.com/cpnode/cpnode/broker/internal/write"
	"github.com/cpnode/cpnode/broker/internal/zones"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/internal/net/peerlink"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// New returns a broker that stores its records in objects. The caller closes plane and objects after the broker.
func New(plane ControlPlane, objects objectstore.Store, config Config) (*Broker, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	if config.Logger == nil {
		config.Logger = slog.New(slog.DiscardHandler)
	}
	config.Logger = loglimit.Wrap(config.Logger)
	guard := plane.Guard()
	if guard == nil { // a connection without a guard has all permissions
		return nil, errors.New("broker: the control plane's Guard method returned nil")
	}
	b := &Broker{
		config:      config,
		plane:       plane,
		guard:       guard,
		apis:        newAPITable(),
		logger:      config.Logger,
		memory:      memory.NewPool(config.MemoryBytes),
		quotas:      cmp.Or(config.Quotas, NewQuotas()).limiters,
		peerKey:     peerlink.NewKeyOn(hostnet.Of(&config)),
		advertised:  config.AdvertisedAddr,
		listeners:   map[net.Listener]struct{}{},
		connections: map[*connection]struct{}{},
	}
	b.meter = traffic.NewMeter(clockwork.NewRealClock(), config.Registerer)
	b.problems = traffic.NewProblems(clockwork.NewRealClock(), config.Registerer)
	b.byTopic = traffic.NewTopics(clockwork.NewRealClock(), config.Registerer)
	b.zones, _ = zones.Parse(config.SubnetZones, config.ListenerZones) // validated
	ipLimiter, err := config.newIPLimiter()
	if err != nil {
		return nil, err
	}
	b.ipLimiter = ipLimiter
	b.ctx, b.stop = context.WithCancel(context.Background())
	b.metrics = newMetrics(config.Registerer, b.apis)
	b.brokers = b.newRegistry()
	b.lifelines = lifeline.New(b.ctx, lifelineCluster{b.brokers, b}, b.peerKey.Public, b.logger)
	b.peers = link.NewNetwork(b.peerKey, b.brokers, b.lifelines)
	b.reader = b.newReader(objects)
	b.writer = b.newWriter(objects)
	b.brokers.ShareBudget(b.writer)
	b.topics = cluster.NewTopics(b.plane, b.plane.Stateless())
	b.sharers = cluster.NewShareClients(b.plane)
	b.migrations = b.newMigrations()
	b.groups = b.newCoordinator()
	b.balancer = handover.New(b.brokers, b.groups, b.lifelines, b.logger)
	b.holder = b.newHolder()
	b.running.Go(func() { b.migrations.Run(b.ctx) })
	b.running.Go(func() { b.followMetadata(b.ctx) })
	b.running.Go(b.lifelines.Run)
	b.running.Go(func() {
		for sleep.For(b.ctx, buffers.TrimEvery) == nil {
			buffers.Trim()
		}
	})
	if b.config.Quotas == nil {
		b.running.Go(func() { b.quotas.Follow(b.ctx, b.plane, b.logger) })
	}
	return b, nil
}

func (b *Broker) newRegistry() *cluster.Registry {
	return cluster.NewRegistry(b.plane, cluster.Config{
		NodeID:            b.config.NodeID,
		Transient:         b.config.Transient,
		BrokerID:          b.config.BrokerID,
		Rack:              b.config.Rack,
		TLSAdvertisedAddr: b.config.TLSAdvertisedAddr,
		Logger:            b.config.Logger,
		PeerKey:           b.peerKey.Public,
		PeerAddr:          b.config.PeerAddr,
		NamedEndpoints:    b.config.namedEndpoints(),
		HeldBack:          func() []ops.HeldBackProducer { return b.writer.HeldBack() },
	}, b.address, b.serviceChanged)
}

// maxFetchBytes keeps a response within what a frame can hold. Operators write the largest int32 as fetch.max.bytes for "no limit".
const maxFetchBytes = 1 << 30

func (b *Broker) newReader(objects objectstore.Store) *read.Reader {
	return read.New(b.plane, objects, read.Config{
		CacheBytes:    b.config.CacheBytes,
		ResponseBytes: b.config.MemoryBytes,
		MaxFetchBytes: min(b.config.MaxFetchBytes, maxFetchBytes),
		Limits:        b.planeLimits(),
		Logs:          b.plane.LogSource(),
		InService:     b.brokers.InService,
		LeaderEpoch:   b.leaderEpoch,
		Logger:        b.config.Logger,
		Registerer:    b.config.Registerer,
	})
}

func (b *Broker) newWriter(objects objectstore.Store) *write.Writer {
	return write.New(b.plane, objects, write.Config{
		CommitInterval:    b.config.CommitInterval,
		InlineMaxBytes:    b.config.InlineMaxBytes,
		InlineRateBytes:   b.config.InlineRateBytes,
		InlineBudgetBytes: b.config.inlineBudget(),
		Limits:            b.plane.Settings().Limits,
		RowsPerSecond:     func() int64 { return b.brokers.Membership().Share(b.config.RowsPerSecond) },
		KeyPrefix:         ObjectPrefix(b.config.ClusterID),
		Self:              b.brokers.Self,
		Uploaded:          b.reader.Keep,
		SmallCommitted:    func(took time.Duration) { b.migrations.NoteSmallCommit(took) }, // that is created later
		Logger:            b.config.Logger,
		Registerer:        b.config.Registerer,
	})
}

func (b *Broker) newMigrations() *migration.Service {
	return migration.New(b.plane, migration.Config{
		SourceFile:     b.config.MigrationSourceFile,
		Network:        hostnet.Of(&b.config),
		Stateless:      b.plane.Stateless(),
		Limits:         b.planeLimits,
		Brokers:        b.brokers,
		Topics:         b.topics,
		Reader:         b.reader,
		Upload:         b.writer.Upload,
		CommitInterval: b.config.CommitInterval,
		BytesPerSecond: b.config.MigrationBytesPerSecond,
		Logger:         b.logger,
		Registerer:     b.config.Registerer,
	})
}

func (b *Broker) newCoordinator() *group.Coordinator {
	return group.New(b.plane, group.Config{
		MinSessionTimeout:     b.config.MinSessionTimeout,
		MaxSessionTimeout:     b.config.MaxSessionTimeout,
		InitialRebalanceDelay: b.config.InitialRebalanceDelay,
		MaxMembers:            b.config.MaxGroupMembers,
		Consumer:              b.config.ConsumerGroups,
		Share:                 b.config.ShareGroups,
		Streams:               b.config.StreamsGroups,
		Permissions:           topicPermissions{b.guard},
		Placement:             b.brokers,
		Migrations:            b.migrations,
		Logger:                b.config.Logger,
		Registerer:            b.config.Registerer,
	})
}

// ObjectPrefix is what the keys of all objects of a cluster's brokers begin with.
func ObjectPrefix(clusterID string) string { return clusterID + "/" }

// serviceChanged is called when this broker enters or leaves service, or has another epoch. A broker without an epoch only
// accepts records.
func (b *Broker) serviceChanged(self cluster.Broker, in bool) {
	if in && self.Epoch >= 0 {
		b.groups.Serve(self.ID, self.Epoch)
		b.holder.Serve(self.ID, self.Epoch)
	} else {
		b.groups.Leave()
		b.holder.Leave()
	}
	switch {
	case in:
		b.writer.Resume()
	case !b.isClosing() && !b.isDraining(): // a broker that shuts down still commits its pending batches
		b.writer.Suspend()
	}
}

// followMetadata keeps what is known of topics and brokers up to date until ctx ends.
func (b *Broker) followMetadata(ctx context.Context) {
	for ctx.Err() == nil {
		for event, err := range b.plane.Watch(ctx, 0) {
			if err == nil {
				err = b.migrations.Apply(ctx, &event)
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

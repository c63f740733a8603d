package server

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/broker/merge"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/internal/storehealth"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/worker"
)

// Broker is a running Kafka broker without a node: it has no data directory, no vote and no copy of the state. Its
// methods are safe for concurrent use.
type Broker struct {
	*host
	controlPlane api.ClientConfig
	name         string
	client       *api.Client
	plane        *api.Remote
	store        *storehealth.BrokerStore
}

// StartBroker opens the listeners and joins the cluster in the background: see WaitReady. It keeps trying while the
// control plane is unreachable or refuses it. ctx bounds the start only. After an error nothing is left open.
func StartBroker(ctx context.Context, config BrokerConfig) (*Broker, error) {
	if err := cmp.Or(ctx.Err(), config.Validate()); err != nil {
		return nil, err
	}
	b := &Broker{host: newHost(config.withKafkaListener()), controlPlane: config.ControlPlane}
	b.ready, b.publicHost = b.mayServe, sync.OnceValue(func() string { return config.publicHost(ctx) })
	b.anyKafkaPort = !config.ServesKafka() && config.Kafka.AdvertisedAddr == "" && config.KafkaAdvertisedListeners == ""
	b.kafkaFailed = func(err error) { b.fail(fmt.Errorf("the Kafka listener has stopped: %w", err)) }
	for _, warning := range config.brokerWarnings() {
		b.logger.Warn(warning)
	}
	// Close undoes these in reverse: the broker leaves while probes are still answered, and the control plane and the
	// object store are there for its last commits.
	if err := b.start(b.listen, b.watchCertificate, b.openOAuth, b.refreshOAuthKeys, b.openObjects, b.connect, b.exportCredentialExpiry,
		b.openTables, b.startHealth, b.startWorkers, b.openSchemaRegistry, b.startHTTP, b.startKafka, b.startSchemaRegistry,
		b.startTables); err != nil {
		return nil, err
	}
	return b, nil
}

// Name identifies the broker among those that are running.
func (b *Broker) Name() string { return b.name }

// Addresses returns the addresses of the listeners, with the ports that were picked.
func (b *Broker) Addresses() Addresses { return b.listeners.addresses() }

// KafkaListeners returns all Kafka listeners, with the ports that were picked.
func (b *Broker) KafkaListeners() []KafkaListener { return b.listeners.describeKafka() }

// Ready returns nil if the broker accepts records and is advertised to clients, and otherwise why not.
func (b *Broker) Ready() error {
	if err := b.mayServe(); err != nil {
		return err
	}
	if kafka := b.kafka.Load(); kafka == nil || !kafka.InService() {
		return b.outOfService()
	}
	return b.checkStoreTrial()
}

func (b *Broker) mayServe() error {
	if err := b.Err(); err != nil {
		return err
	}
	if lineage := b.plane.Lineage(); lineage.Archive == store.ArchiveEnded {
		return ops.NotOwner(lineage)
	}
	return cmp.Or(b.plane.Ready(), b.store.Verified())
}

// WaitReady blocks until Ready returns nil, the broker stops, or ctx ends.
func (b *Broker) WaitReady(ctx context.Context) error { return b.waitFor(ctx, b.Ready) }

// Done is closed when the broker stops serving: on Close, or by itself after an error of a listener. Close must be
// called in either case.
func (b *Broker) Done() <-chan struct{} { return b.running.Done() }

// Err is nil until Done is closed, and then the reason.
func (b *Broker) Err() error { return context.Cause(b.running) }

// Drain withdraws the broker, and directs its clients to the other brokers for Config.Kafka.DrainTime or until ctx ends.
// Call it once, before Close.
func (b *Broker) Drain(ctx context.Context) { b.drain(ctx) }

// Close leaves the cluster, commits and acknowledges the records that were accepted, and stops all parts. Further calls
// return the first call's result.
func (b *Broker) Close() error { return b.close() }

func (b *Broker) connect() (err error) {
	c := &b.config
	b.name = cmp.Or(c.Kafka.NodeID, defaultName(b.listeners.kafka))
	if b.objects, err = injectFaults(&c.Node, b.objects); err != nil {
		return err
	}
	if err := b.prepareAuditLog(b.name); err != nil {
		return err
	}
	audit, err := b.startAuditLog()
	if err != nil {
		return err
	}
	hostnet.Set(&b.controlPlane, hostnet.Of(c))
	if b.client, err = api.NewClient(b.controlPlane); err != nil {
		return err
	}
	b.plane = api.NewRemote(b.client, api.RemoteConfig{
		Logger: b.logger, Registerer: b.registry, Rack: c.Kafka.Rack, OAuth: b.verifier, Audit: audit,
	})
	b.onClose(func() error {
		b.plane.Close()
		b.client.Close()
		return nil
	})
	b.store = storehealth.NewBrokerStore(b.plane, b.client, b.monitorConfig(b.plane))
	b.monitor = b.store.Monitor
	b.guardObjects(b.store)
	b.meter.SetMetadataByNode(b.plane.MetadataByNode)
	b.plane.ReportUsage(b.measureUsage(b.store))
	return nil
}

// startWorkers runs this broker's share of the merging and the compaction.
func (b *Broker) startWorkers() error {
	c, deps := &b.config, worker.Deps{Logger: b.logger, Registerer: b.registry}
	prefix := func() string { return broker.ObjectPrefix(b.plane.ClusterID()) }
	b.reportSuspects(b.plane)
	if c.runs(merger) {
		merger := merge.NewShared(c.Merge, b.plane, b.name, b.guarded, prefix, deps)
		b.plane.ReportMergeLag(merger.Lag)
		b.onceReady(merger.Run)
	}
	if c.runs(compactor) && c.Node.Settings.Compaction {
		b.onceReady(func(ctx context.Context) { b.newCompactor(b.plane, b.plane.Settings().Limits, prefix, deps).Run(ctx) })
	}
	return nil
}

func (b *Broker) startHTTP() error {
	b.serveHTTP(api.NewBrokerServer(b.plane, b.Ready, b.httpConfig()), b.listeners.forHTTP())
	return b.registry.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "cpnode_broker_ready",
		Help: "1 while this stateless broker accepts records; otherwise /readyz reports the reason. " +
			"Nodes do not export this metric."}, func() float64 {
		if b.Ready() != nil {
			return 0
		}
		return 1
	}))
}

func (b *Broker) startKafka() error {
	b.serveKafka(true, func() (*broker.Broker, error) {
		c := b.brokerConfig(b.plane.ClusterID())
		c.NodeID, c.Transient = b.name, true
		return broker.New(b.plane, b.guarded, c)
	})
	b.closeKafkaAtEnd(b.store)
	b.background(b.logReadiness)
	return nil
}

const (
	// quietFor is how long a broker may be not ready without a log line: a start or an election takes that long.
	quietFor = 2 * time.Second
	// repeatAfter is how often a lasting reason is logged, and changeAfter how soon another one is.
	repeatAfter, changeAfter = time.Minute, 10 * time.Second
)

// logReadiness says why the broker is not ready, and when it is again.
func (b *Broker) logReadiness(ctx context.Context) {
	var reason string // that was logged last; empty while the broker is ready
	readyAt, loggedAt := time.Now(), time.Time{}
	for sleep.For(ctx, withdrawInterval) == nil && b.Err() == nil && !b.leaving.Load() {
		switch err := b.Ready(); {
		case err == nil:
			if reason != "" {
				b.logger.Info("this broker accepts records")
			}
			reason, readyAt, loggedAt = "", time.Now(), time.Time{}
		case time.Since(readyAt) < quietFor:
		case time.Since(loggedAt) >= repeatAfter || err.Error() != reason && time.Since(loggedAt) >= changeAfter:
			reason, loggedAt = err.Error(), time.Now()
			b.logger.Error("this broker is not ready", "reason", reason)
		}
	}
}

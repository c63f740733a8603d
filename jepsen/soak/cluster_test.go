//go:build long

package soak

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/server/tableoverride"
	"github.com/cpnode/cpnode/tables"
	"github.com/cpnode/cpnode/test/framework/must"
	"github.com/cpnode/cpnode/test/framework/simtime"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

const (
	// expiry applies to records, producers, transactional ids and offsets.
	expiry = time.Hour
	// gracePeriod applies to what follows another expiry or a deletion, such as the trash and the archive's window. It is shorter, because
	// these periods add up before anything levels off.
	gracePeriod = 10 * time.Minute
)

// cluster is one node with its mirror, and the goroutines of its clients.
type cluster struct {
	*testbed.Bed
	node         *server.Server
	bucket, copy *bucket
	admin        *kadm.Client
	began        time.Time
	ctx          context.Context // ends the clients
	running      sync.WaitGroup
}

// startCluster returns a cluster that stops with the test.
func startCluster(t *testbed.Bed) *cluster {
	c := &cluster{Bed: t, bucket: newBucket("bucket"), copy: newBucket("copy")}
	// The bed's context allows only minutes of simulated time.
	node, err := server.Start(context.Background(), c.config())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, node.Close()) })
	c.node = node
	t.Eventually("the node is ready", func() bool { return node.Ready() == nil })
	c.admin = kadm.NewClient(t.Kafka(c.node.Addresses().Kafka.Advertised))
	c.began = time.Now()
	ctx, stop := context.WithCancel(context.Background())
	c.ctx = ctx
	mirror := archive.MirrorConfig{
		Source: c.bucket, Target: c.copy, SourceLocation: c.bucket.name, Window: gracePeriod, Interval: 2 * time.Minute,
		TableFiles: tables.EachSizedFile, CheckTableFile: tables.CheckFile,
		ScratchDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler),
	}
	t.Cleanup(func() {
		stop()
		c.running.Wait()
	})
	c.start("the mirror", func() { must.Get(archive.Mirror(ctx, mirror)) })
	return c
}

// config has short expiries. Its intervals are long, because idle polling takes most of the CPU of a simulated hour.
func (c *cluster) config() server.Config {
	config := c.NodeConfig()
	config.ObjectStore = objectstore.Config{Type: server.NoObjectStore}
	config.Objects = c.bucket
	config.Kafka.AutoCreateTopics = false
	config.SchemaRegistry.Addr = "127.0.0.1:0"
	tableoverride.Set(&config, tableoverride.Values{StoreURL: "s3://bucket/" + tables.DefaultPrefix, SnapshotRetention: gracePeriod})

	config.Pruner.ProducerExpiration = expiry
	config.Pruner.OffsetsRetention = expiry
	config.Pruner.TransactionalIDExpiration = expiry
	config.ScrubPeriod = expiry
	config.ArchiveWindow = gracePeriod
	config.FileCleaner.Retention = gracePeriod
	node := &config.Node
	node.Settings.UndeleteWindowMs = gracePeriod.Milliseconds()
	node.Settings.ReplayRetentionMs = gracePeriod.Milliseconds()
	node.Settings.ObjectFenceRetentionMs = gracePeriod.Milliseconds()
	node.Settings.EventHistory = 100
	node.ClockSettle = 0
	config.Archive.BaseSegments = 10

	node.HeartbeatTimeout = 10 * time.Second
	node.ElectionTimeout = 10 * time.Second
	node.LeaderLeaseTimeout = 10 * time.Second
	node.CommitTimeout = time.Second
	node.StateSyncInterval = time.Minute
	node.Settings.BrokerSessionMs = 90_000
	config.StoreProbeInterval = time.Minute
	config.Merge.Interval = time.Minute
	config.Compact.Interval = time.Minute
	config.Archive.Interval = time.Minute
	return config
}

// start runs a client until the test ends. No fault is injected, so any failure of the client fails the test.
func (c *cluster) start(name string, work func()) {
	c.running.Go(func() {
		if err := must.Try(work); err != nil && c.ctx.Err() == nil {
			c.Errorf("%s, after %s: %v", name, time.Since(c.began), err)
		}
	})
}

// repeat runs a step at fixed times, so that every hour has the same load.
func (c *cluster) repeat(name string, interval time.Duration, step func(ctx context.Context, number int)) {
	c.start(name, func() {
		for number := 0; sleep.For(c.ctx, time.Until(c.began.Add(time.Duration(number)*interval))) == nil; number++ {
			ctx, cancel := context.WithTimeout(c.ctx, max(interval, time.Minute))
			err := must.Try(func() { step(ctx, number) })
			cancel()
			must.Do(err)
		}
	})
}

// connect returns a client that the caller must close. Bed.Kafka would keep every client until the test ends.
func (c *cluster) connect(id string, options ...kgo.Opt) *kgo.Client {
	return must.Get(kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(c.node.Addresses().Kafka.Advertised), kgo.Dialer(simtime.Dialer(c.Bed)), kgo.ClientID(id),
		kgo.DisableClientMetrics(), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.FetchMaxWait(25 * time.Second),
		kgo.MetadataMinAge(time.Second),
	}, options...)...))
}

// runTransientBroker has a stateless broker with a new name serve for a few minutes.
func (c *cluster) runTransientBroker(ctx context.Context, number int) {
	config := c.BrokerConfig(c.config(), c.node)
	config.SchemaRegistry.Addr = ""
	config.Kafka.NodeID = fmt.Sprint("transient-", number)
	must.Sleep(ctx, 12*time.Minute)
	broker := must.Get(server.StartBroker(ctx, config))
	defer func() { must.Do(broker.Close()) }()
	must.Sleep(ctx, 4*time.Minute)
	broker.Drain(ctx)
}

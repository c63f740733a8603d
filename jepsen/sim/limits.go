package sim

import (
	"math/rand/v2"
	"time"

	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/jepsen/groups"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/shares"
	"github.com/cpnode/cpnode/jepsen/sim/mix"
	"github.com/cpnode/cpnode/jepsen/sim/simbucket"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/server/tableoverride"
	"github.com/cpnode/cpnode/tables"
)

// Limits are the caches, budgets and intervals of a short seed. They are so small that seconds reach what takes days in production.
type Limits struct {
	CacheBytes, MemoryBytes      int64
	MaxFetchBytes                int32
	CommitInterval               time.Duration
	InlineMaxBytes               int
	InlineBytes, InlineRateBytes int64
	InlineBudgetBytes            int64
	RowsPerSecond                int64
	Coalesce                     bool

	GatherAge, MergeAge time.Duration
	GatherBytes         int64
	CompactionBytes     int64
	BaseSegments        int
	// Window is how long an object outlives its last batch, and how far back the archive reaches.
	Window time.Duration
}

func drawLimits(r *rand.Rand) Limits {
	return Limits{
		CacheBytes: oneOf[int64](r, 0, 8<<10, 64<<10, 4<<20), MemoryBytes: oneOf[int64](r, mix.MaxRequestBytes, 256<<20),
		MaxFetchBytes: oneOf[int32](r, 2<<10, 64<<10, 55<<20), CommitInterval: ms(oneOf[int64](r, 20, 100, 250)),
		InlineMaxBytes: oneOf(r, 0, 400, kafka.LargeBytes, kafka.LargeBytes, 64<<10), InlineBytes: oneOf[int64](r, 8<<10, 64<<10, 64<<20),
		InlineRateBytes: oneOf[int64](r, 4<<10, 384<<10), InlineBudgetBytes: oneOf[int64](r, 0, 16<<10, broker.DefaultInlineBudget),
		RowsPerSecond: oneOf[int64](r, 20, 60_000), Coalesce: r.IntN(4) > 0,
		GatherAge: ms(oneOf[int64](r, 300, 1000, 3000)), GatherBytes: oneOf[int64](r, 4<<10, 4<<20),
		MergeAge: ms(oneOf[int64](r, 0, 1000, 3000)), CompactionBytes: oneOf[int64](r, 288, 1<<10, 1<<20),
		BaseSegments: oneOf(r, 3, 10, 1000), Window: ms(oneOf[int64](r, 2000, 4000)),
	}
}

const (
	// quickly is how often the background workers of a short seed run.
	quickly = 500 * time.Millisecond
	// shortSession is that of brokers, and shortDrain their drain.
	shortSession = 3 * time.Second
	shortDrain   = 2 * time.Second
	// snapshotRetention is below the window, so that only the rules for restores keep the files of a restorable state.
	snapshotRetention = 1500 * time.Millisecond
)

// applyMixed gives a node or a broker the limits and features of a short seed.
func (m *machine) applyMixed(c *server.Config) {
	s := m.cluster.scenario
	s.Limits.applyToBroker(&c.Kafka)
	s.Limits.applyToWorkers(c)
	c.InlineBytes = s.Limits.InlineBytes
	c.StoreProbeInterval = 2 * time.Second
	c.RestoreClusterID = m.cluster.lostCluster()
	tableoverride.Set(c, tableoverride.Values{
		StoreURL: tableStoreURL(m.bucket.Load().Bucket()), SnapshotRetention: snapshotRetention, WideningFiles: 1 + int(s.Seed%3),
	})
	if m.isNode {
		c.Node.ClockSettle = 0 // no clock is wrong here, and a dropped table could wait an hour for proof of that
		c.Node.Settings.BrokerSessionMs = shortSession.Milliseconds()
		c.Node.Settings.UndeleteWindowMs = mix.UndeleteWindow.Milliseconds()
		c.Node.Settings.Coalesce = s.Limits.Coalesce
		c.Node.Settings.MergeRows = s.PartRows
		c.Node.Settings.DeleteRecordsRows = s.PartRows
	}
	if !s.Mix.Has(mix.Merging) {
		c.Merge.MinAge = time.Hour
	}
	if s.Mix.Has(mix.Reclaiming) {
		c.Merge.MaxDeadAge = 4 * (s.Limits.Window + 2*quickly)
	}
	if s.Mix.Has(mix.Damage) {
		m.applyRepair(c)
	}
	if s.Mix.NeedsRegistry() {
		c.SchemaRegistry.Addr = m.addr(registryPort)
	}
	if s.Mix.Has(mix.Balancer) {
		c.Kafka.AdvertisedAddr = balancerAddr
		c.Kafka.PeerAddr = c.KafkaAddr
	}
}

func (l *Limits) applyToBroker(c *broker.Config) {
	c.CacheBytes = l.CacheBytes
	c.MemoryBytes = l.MemoryBytes
	c.MaxRequestBytes = int(min(l.MemoryBytes, int64(c.MaxRequestBytes)))
	c.MaxFetchBytes = l.MaxFetchBytes
	c.CommitInterval = l.CommitInterval
	c.InlineMaxBytes = l.InlineMaxBytes
	c.InlineRateBytes = l.InlineRateBytes
	c.InlineBudgetBytes = l.InlineBudgetBytes
	c.RowsPerSecond = l.RowsPerSecond
	c.DrainTime = shortDrain
	c.InitialRebalanceDelay = 200 * time.Millisecond
	c.ConsumerGroups.Default = groups.Timing
	c.ConsumerGroups.Min = groups.Timing
	c.StreamsGroups.Default = groups.Timing
	c.StreamsGroups.Min = groups.Timing
	c.StreamsGroups.InitialRebalanceDelay = c.InitialRebalanceDelay
	c.ShareGroups.Default = shares.Limits
	c.ShareGroups.Min = group.ShareLimits{Timing: shares.Limits.Timing, LockDuration: time.Second, DeliveryLimit: 2, MaxLocks: 1}
}

func (l *Limits) applyToWorkers(c *server.Config) {
	c.Gather.MaxAge = l.GatherAge
	c.Gather.Bytes = l.GatherBytes
	c.Merge.Interval = quickly
	c.Merge.MinAge = l.MergeAge
	c.Compact.Interval = quickly
	c.Compact.MaxWait = 2 * quickly
	c.Compact.MemoryBytes = l.CompactionBytes
	c.Pruner.RetentionInterval = quickly
	c.Pruner.ExpireInterval = 4 * quickly
	c.Pruner.ExpireOffsetsInterval = 4 * quickly
	c.TopicPurger.Interval = quickly
	c.FileCleaner.Interval = quickly
	c.FileCleaner.Retention = l.Window
	c.ArchiveWindow = l.Window
	c.Archive.Interval = quickly
	c.Archive.BaseSegments = l.BaseSegments
}

func tableStoreURL(bucket *simbucket.Bucket) string {
	return "s3://" + bucket.Name() + "/" + tables.DefaultPrefix
}

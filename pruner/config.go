package pruner

import (
	"cmp"
	"time"

	"github.com/cpnode/cpnode/internal/base/configerr"
	"github.com/cpnode/cpnode/ops"
)

// Config holds the intervals of the workers and the caps on their work. Start from DefaultConfig. The names in
// parentheses are the keys of cpnode's configuration.
type Config struct {
	// ConsolidationInterval is the time between runs of the consolidation pruner, and also the time after which a run
	// starts no further round (consolidation.cleanup.interval.ms).
	ConsolidationInterval time.Duration
	// ConsolidationMaxBatches caps the batches of one partition in one request; 0 = all
	// (consolidation.cleanup.max.batches.per.request).
	ConsolidationMaxBatches int64

	// RetentionInterval is the average time between two retention checks of a partition. Each delay is drawn at random
	// from 0 to twice this value (retention.enforcement.interval.ms).
	RetentionInterval time.Duration
	// RetentionMaxBatches caps the batches of one partition in one request; 0 = all
	// (retention.enforcement.max.batches.per.request).
	RetentionMaxBatches int64

	// ExpireInterval is the time between cycles of the fence and replay expirers. ExpireProducersInterval is that of
	// the producer and transaction expirers, which scan all their rows.
	ExpireInterval          time.Duration
	ExpireProducersInterval time.Duration
	// ProducerExpiration is how long a producer may be idle; 0 = for ever
	// (producer.id.expiration.ms).
	ProducerExpiration time.Duration
	// ExpireOffsetsInterval is the time between cycles of the offset expirer, which scans all groups.
	ExpireOffsetsInterval time.Duration
	// OffsetsRetention is how long the offsets of a consumer group without members are kept
	// (offsets.retention.minutes).
	OffsetsRetention time.Duration
	// TransactionalIDExpiration is how long a transactional id may be unused; 0 = for ever
	// (transactional.id.expiration.ms).
	TransactionalIDExpiration time.Duration
	// ExpireMaxRows caps the rows of one request.
	ExpireMaxRows int64

	// ReportInterval is how long the cross-tier reporter collects offsets before it sends them
	// (cross.tier.log.start.report.interval.ms).
	ReportInterval time.Duration

	// PartitionsPerRequest bounds a prune or retention request, so that it completes in time even if every partition
	// reaches its cap. ReportsPerRequest bounds a request of the cross-tier reporter, which changes at most one row for
	// each partition.
	PartitionsPerRequest, ReportsPerRequest int
	// TopicsPerPage is the page size for listing topics and transactions.
	TopicsPerPage int
	// MaxPartitions bounds what RemoteOffsets and the cross-tier reporter remember.
	MaxPartitions int
}

// DefaultConfig returns the intervals and caps that docs/configuration.md lists.
func DefaultConfig() Config {
	return Config{
		ConsolidationInterval: time.Minute, ConsolidationMaxBatches: 2000,
		RetentionInterval: time.Minute, RetentionMaxBatches: 2000,
		ExpireInterval: time.Minute, ExpireProducersInterval: 10 * time.Minute,
		ProducerExpiration: 24 * time.Hour, ExpireMaxRows: 2000,
		ExpireOffsetsInterval: 10 * time.Minute, OffsetsRetention: 7 * 24 * time.Hour,
		TransactionalIDExpiration: 7 * 24 * time.Hour, ReportInterval: time.Second,
		PartitionsPerRequest: 100, ReportsPerRequest: 1000, TopicsPerPage: 1000, MaxPartitions: 1_000_000,
	}
}

// Within returns the config with its request sizes lowered to what a control plane with the given limits accepts.
func (c Config) Within(l ops.Limits) Config {
	c.PartitionsPerRequest = min(c.PartitionsPerRequest, l.Items)
	c.ReportsPerRequest = min(c.ReportsPerRequest, l.Items)
	c.TopicsPerPage = min(c.TopicsPerPage, l.ListedMaximum)
	return c
}

// Validate returns an error that names the first invalid field.
func (c *Config) Validate() error {
	return cmp.Or(
		configerr.AtLeast("ConsolidationInterval", c.ConsolidationInterval, time.Millisecond),
		configerr.AtLeast("RetentionInterval", c.RetentionInterval, time.Millisecond),
		configerr.AtLeast("ExpireInterval", c.ExpireInterval, time.Millisecond),
		configerr.AtLeast("ExpireProducersInterval", c.ExpireProducersInterval, time.Millisecond),
		configerr.AtLeast("ExpireOffsetsInterval", c.ExpireOffsetsInterval, time.Millisecond),
		configerr.AtLeast("OffsetsRetention", c.OffsetsRetention, time.Millisecond),
		configerr.AtLeast("ReportInterval", c.ReportInterval, time.Millisecond),
		configerr.AtLeast("ConsolidationMaxBatches", c.ConsolidationMaxBatches, 0),
		configerr.AtLeast("RetentionMaxBatches", c.RetentionMaxBatches, 0),
		configerr.AtLeast("ProducerExpiration", c.ProducerExpiration, 0),
		configerr.AtLeast("TransactionalIDExpiration", c.TransactionalIDExpiration, 0),
		configerr.AtLeast("ExpireMaxRows", c.ExpireMaxRows, 1),
		configerr.AtLeast("PartitionsPerRequest", c.PartitionsPerRequest, 1),
		configerr.AtLeast("ReportsPerRequest", c.ReportsPerRequest, 1),
		configerr.AtLeast("TopicsPerPage", c.TopicsPerPage, 1),
		configerr.AtLeast("MaxPartitions", c.MaxPartitions, 1),
	)
}

package mix

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
)

// Feature is a part of the product that a seed may use.
type Feature string

// The features. Idempotent and plain producers, and consumers without a group, are in every seed.
const (
	Transactions   Feature = "transactions"
	Compaction     Feature = "compaction"
	Retention      Feature = "retention"
	DeleteRecords  Feature = "delete-records"
	Merging        Feature = "merging"
	Reclaiming     Feature = "reclaiming" // with a bound on the age of dead bytes
	Lookups        Feature = "lookups"
	Bulk           Feature = "bulk"
	TopicChanges   Feature = "topic-changes"
	ClassicGroups  Feature = "classic-groups"
	ConsumerGroups Feature = "consumer-groups" // of KIP-848
	ShareGroups    Feature = "share-groups"
	StreamsGroups  Feature = "streams-groups"
	Offsets        Feature = "offsets"
	OffsetsFeed    Feature = "offsets-feed" // the topic __consumer_offsets
	Administration Feature = "administration"
	Balancer       Feature = "balancer" // one address for all brokers
	Registry       Feature = "registry"
	Tables         Feature = "tables"
	Upserts        Feature = "upserts"
	Rewrites       Feature = "rewrites"
	Erasures       Feature = "erasures"
	Widening       Feature = "widening"   // of one column after another
	IcebergV3      Feature = "iceberg-v3" // the format version of all tables
	Glue           Feature = "glue"       // the tables are published to a fake of AWS Glue
	Backups        Feature = "backups"    // with holds on their objects
	Mirror         Feature = "mirror"
	Restore        Feature = "restore"  // from the mirror's copy if there is one
	Rollback       Feature = "rollback" // of all disks, to earlier snapshots
	Damage         Feature = "damage"   // in the bucket and the mirror's copy, with a scrub and a repair
	GiveUp         Feature = "give-up"  // of objects that no copy has

	// These are clients that provoke races.
	ReplacedMembers Feature = "replaced-members"
	PendingOffsets  Feature = "pending-offsets"
	UnknownCommits  Feature = "unknown-commits" // of offsets, and of records at a stateless broker
	IdlePartitions  Feature = "idle-partitions"
	CleanShutdown   Feature = "clean-shutdown"
	Fencing         Feature = "fencing" // of running brokers, and of brokers that have restarted

	// These are workloads of the fault runner.
	Copiers      Feature = "copiers"
	GroupMembers Feature = "group-members"
	ShareMembers Feature = "share-members"
)

// percentages say in how many seeds a feature is on. Those that cost little are on more often.
var percentages = []struct {
	feature Feature
	percent int
}{
	{Transactions, 50}, {Compaction, 40}, {Retention, 35}, {DeleteRecords, 25}, {Merging, 60}, {Reclaiming, 20}, {Lookups, 40}, {Bulk, 15},
	{TopicChanges, 20}, {ClassicGroups, 20}, {ConsumerGroups, 20}, {ShareGroups, 20}, {Offsets, 25}, {Administration, 15}, {Balancer, 12},
	{Registry, 15}, {Tables, 22}, {Upserts, 22}, {Rewrites, 40}, {Erasures, 40}, {Mirror, 22}, {Restore, 25},
	{Copiers, 18}, {GroupMembers, 20}, {ShareMembers, 18}, {Damage, 50}, {OffsetsFeed, 25}, {StreamsGroups, 12},
	{ReplacedMembers, 40}, {PendingOffsets, 40}, {UnknownCommits, 20}, {IdlePartitions, 30}, {CleanShutdown, 35}, {GiveUp, 30},
	{IcebergV3, 50}, {Glue, 40}, {Fencing, 15}, {Backups, 25}, {Rollback, 12}, {Widening, 40},
}

// Features returns all that there are.
func Features() (all []Feature) {
	for _, p := range percentages {
		all = append(all, p.feature)
	}
	return all
}

// Plan is what a seed decides about the clients.
type Plan struct {
	Seed     uint64
	Features []Feature
	Topics   []Topic
	// TransactionalIDs write at the same time, and GroupSize members are in each group. Some faults need a third party.
	TransactionalIDs, GroupSize int
}

// Topic is the settings of a topic.
type Topic struct {
	Name       string
	Partitions int32
	// Latency and Compression are the topic's configs, unless they are empty.
	Latency, Compression string
	AppendTime           bool

	Compacted               bool
	MinLag, DeleteRetention time.Duration
	// Retention and RetentionBytes are 0 for no limit.
	Retention      time.Duration
	RetentionBytes int
	// Trimmed says that records are deleted on request.
	Trimmed bool
	// DeadLetters lets share groups write theirs to it.
	DeadLetters bool

	// TableMode is empty for a topic without a table.
	TableMode string
	IsV3      bool
	Format    Format
	// Declared and Respelled are for a table of plain JSON. Respelled means that some records have another spelling of a field.
	Declared  Declaration
	Respelled bool
}

// Draw returns the plan of a seed. The features of with are on in any case.
func Draw(seed uint64, with ...Feature) *Plan {
	r := rand.New(rand.NewPCG(seed, 4))
	p := &Plan{Seed: seed}
	for _, f := range percentages {
		if r.IntN(100) < f.percent || slices.Contains(with, f.feature) {
			p.Features = append(p.Features, f.feature)
		}
	}
	p.resolve(with)
	for i := range 2 {
		p.Topics = append(p.Topics, p.drawTopic(r, i))
	}
	p.TransactionalIDs = 2 + r.IntN(3)
	p.GroupSize = 2 + r.IntN(2)
	for i := range p.Topics {
		p.drawColumns(r, &p.Topics[i])
	}
	return p
}

// resolve drops the features that lack another, or exclude one, unless they were asked for.
func (p *Plan) resolve(asked []Feature) {
	hasTable := p.Has(Tables) || p.Has(Upserts)
	switch {
	case hasTable:
	case slices.Contains(asked, Rewrites) || slices.Contains(asked, Erasures), slices.Contains(asked, Glue),
		slices.Contains(asked, Widening):
		p.Features = append(p.Features, Tables)
	case slices.Contains(asked, IcebergV3):
		p.Features = append(p.Features, Upserts)
	default:
		p.drop(Rewrites, Erasures, IcebergV3, Glue, Widening)
	}
	switch {
	case p.Has(Mirror):
	case slices.Contains(asked, Damage):
		p.Features = append(p.Features, Mirror)
	default:
		p.drop(Damage)
	}
	// The members of share groups need an address for each broker.
	switch {
	case slices.Contains(asked, Balancer):
		p.drop(ShareGroups, ShareMembers)
	case p.Has(ShareGroups) || p.Has(ShareMembers):
		p.drop(Balancer)
	}
}

// Has reports whether a feature is on.
func (p *Plan) Has(f Feature) bool { return slices.Contains(p.Features, f) }

func (p *Plan) drop(features ...Feature) {
	p.Features = slices.DeleteFunc(p.Features, func(f Feature) bool { return slices.Contains(features, f) })
}

// drawTopic gives each feature to one topic for certain, and to the other by chance.
func (p *Plan) drawTopic(r *rand.Rand, number int) Topic {
	gets := func(f Feature, certainAt int) bool { return p.Has(f) && (number == certainAt || r.IntN(3) == 0) }
	t := Topic{Name: fmt.Sprint("shared-", number), Partitions: 1 + r.Int32N(3), AppendTime: r.IntN(6) == 0, Format: PlainJSON}
	t.Latency = oneOf(r, "", "", "", "", "", "", topicconfig.LatencyLow, topicconfig.LatencyBucket)
	t.Compression = oneOf(r, "", "", "", "", "uncompressed", "gzip", "snappy", "lz4", "zstd")
	if gets(Compaction, 0) {
		t.Compacted = true
		t.MinLag = oneOf(r, 0, 0, 2*time.Second)
		t.DeleteRetention = oneOf(r, time.Second, 3*time.Second, time.Hour)
	}
	if gets(Retention, 1) {
		t.Retention = oneOf(r, 3*time.Second, 6*time.Second, 0)
		if t.Retention == 0 {
			t.RetentionBytes = 4 << 10 << r.IntN(4)
		}
	}
	switch {
	case p.Has(Upserts) && number == 0:
		t.TableMode = topicconfig.ModeUpsert
		t.Format = oneOf(r, PlainJSON, PlainJSON, Avro, Debezium, Debezium)
	case gets(Tables, 1):
		t.TableMode = topicconfig.ModeAppend
		t.Format = oneOf(r, PlainJSON, PlainJSON, Avro, Connect)
	}
	if p.Has(Widening) { // only plain JSON has gauges
		t.Format = PlainJSON
	}
	t.IsV3 = t.TableMode != "" && p.Has(IcebergV3)
	// A table would miss the deleted records, and the check of a size limit must know where rows begin.
	t.Trimmed = p.Has(DeleteRecords) && t.TableMode == "" && t.RetentionBytes == 0
	return t
}

// drawColumns decides whether a table of plain JSON has declared types and other spellings.
func (p *Plan) drawColumns(r *rand.Rand, t *Topic) {
	if t.TableMode == "" || t.Format != PlainJSON {
		return
	}
	t.Respelled = r.IntN(3) > 0
	t.Declared = oneOf(r, "", DeclaredAtCreation)
	if p.Has(Rewrites) && r.IntN(2) == 0 {
		t.Declared = DeclaredLater
	}
}

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// NeedsRegistry reports whether any client registers schemas.
func (p *Plan) NeedsRegistry() bool {
	return p.Has(Registry) || slices.ContainsFunc(p.Topics, func(t Topic) bool { return t.Format == Avro })
}

func (p *Plan) String() string {
	var names []string
	for _, f := range p.Features {
		names = append(names, string(f))
	}
	lines := []string{"features: " + strings.Join(names, ", ")}
	for _, t := range p.Topics {
		lines = append(lines, fmt.Sprintf("topic %+v", t))
	}
	return strings.Join(lines, "\n")
}

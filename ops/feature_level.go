package ops

import (
	"fmt"

	"github.com/cpnode/cpnode/store"
)

// FeatureLevel is the highest level that this release supports. The level of a
// cluster is in its state: it says which operations may be logged, and is raised
// by raise-feature-level once every member's release supports it; a new cluster begins
// at that of its release. Level 2 brought brokers, partition registrations and the switch;
// level 3 what may be believed of tiered storage, and a state's clock that can be set back;
// level 4 consumer groups, the brokers that nodes are, and batches that are merged;
// level 5 users and rights, TLS addresses of brokers, and topics that can be undeleted;
// level 6 commits that bring their bytes along;
// level 7 retention that keeps at least a size, and spares a switched log's classic prefix; negative
// committed offsets, compressed group states, config keys that are unset, and those of Kafka 4.4; the archive; transactions;
// compaction; client quotas; defaults for new topics;
// level 8 batches and offsets that name their transaction, configs that stay defaults, groups that are stored at first
// use and lose the offsets of dropped topics, replication factors, compressed inline bytes, and one inline budget for all brokers;
// the live bytes of objects, and batches that move; migration; share groups;
// level 9 what docs/feature-levels.md lists for release 0.5.0.
const FeatureLevel = 9

// NewestFeatureLevel is the highest level that the code has rules for. One above
// FeatureLevel is not released: no cluster reaches it, but tests and replay do.
const NewestFeatureLevel = 9

// TiersLevel is the level from which on the state knows what it may believe of tiered
// storage. Below it an entry does what it did in the releases that had no such rules.
const TiersLevel = 3

// GroupsLevel is the level that brings consumer groups, the brokers that nodes are, and
// batches that begin a producer's history.
const GroupsLevel = 4

// MergesLevel is the level that brings merged batches.
const MergesLevel = 4

// UndeleteLevel is the level from which on a deleted topic can be brought back.
const UndeleteLevel = 5

// AccessLevel is the level that brings users, tokens, rights, and the TLS addresses of brokers.
const AccessLevel = 5

// InlineLevel is the level from which on a commit may bring its bytes along.
const InlineLevel = 6

// RetentionLevel is the level from which on enforce-retention can keep at least a size, as Kafka does, and
// leaves a switched log alone while its classic prefix is there.
const RetentionLevel = 7

// KafkaLevel is the level from which on a committed offset may be negative, a group's state may be compressed, and a
// topic's config keys can be unset and include those of Kafka 4.4.
const KafkaLevel = 7

// AppendTimeLevel is the level from which on a duplicate of a batch that has no time but that of its append is told that time.
const AppendTimeLevel = 7

// ArchiveLevel is the level that brings the archive in the object store, and leader epochs after a restore.
const ArchiveLevel = 7

// TransactionsLevel is the level that brings Kafka's transactions.
const TransactionsLevel = 7

// TransactionNumberLevel is the level from which on a batch or an offset commit can name the transaction that it belongs to.
const TransactionNumberLevel = 8

// CompactionLevel is the level from which on a topic can be marked for compaction.
const CompactionLevel = 7

// BulkLevel is the level from which on brokers send records through the log at any rate, and the state keeps large
// inline files in large rows.
const BulkLevel = store.LargeChunkLevel

// TransientLevel is the level that brings brokers of cpnode that are no nodes.
const TransientLevel = 7

// LagLevel is the level from which on merged batches and committed offsets keep the times that bound a group's lag.
const LagLevel = 7

// QuotasLevel is the level that brings client quotas.
const QuotasLevel = 7

// TopicDefaultsLevel is the level from which on a new topic gets Settings.NewTopics.
const TopicDefaultsLevel = 7

// ConsumerGroupsLevel is the level that brings groups of the consumer protocol (KIP-848), and the configs of groups.
const ConsumerGroupsLevel = 7

// InheritedConfigLevel is the level from which on a new topic remembers which of its configs are defaults.
const InheritedConfigLevel = 8

// GroupLifetimeLevel is the level from which on a claim can leave a group uncreated, get-offsets can name the topics in
// the trash, and delete-offsets can expire the offsets of a group that has members.
const GroupLifetimeLevel = 8

// FindTopicsLevel is the level from which on every node serves find-topics.
const FindTopicsLevel = 8

// ReplicationFactorLevel is the level from which on a topic remembers the replication factor that it was created with.
const ReplicationFactorLevel = 8

// GroupHandoverLevel is the level from which on a claim can take a group from a coordinator that is alive.
const GroupHandoverLevel = 8

// MergeRangesLevel is the level from which on brokers merge by ranges, and by the lifetimes of partitions. It has no rule
// for entries: brokers of earlier releases share the work in another way, and all must change at once.
const MergeRangesLevel = 8

// InlineCompressionLevel is the level from which on the inline bytes of a commit may be compressed.
const InlineCompressionLevel = 8

// InlineBudgetLevel is the level from which on brokers share Settings.InlineBudgetBytes through their heartbeats.
const InlineBudgetLevel = 8

// RecompressionLevel is the level from which on brokers store record batches with the compression.type of their topic.
const RecompressionLevel = 8

// ReclaimLevel is the level from which on the state knows the live bytes of each object, and batches can be moved.
const ReclaimLevel = store.UsageLevel

// MigrationLevel is the level that brings copies of the topics of another Kafka cluster.
const MigrationLevel = 8

// ShareGroupsLevel is the level that brings share groups (KIP-932).
const ShareGroupsLevel = 8

// HealthLevel is the level from which on nodes and brokers report their health to the leader, and sick ones hand their work over.
const HealthLevel = 9

// SharePinLevel is the level from which on a claim can pin a partition of a share group to its holder, and every node can list
// the groups of one type.
const SharePinLevel = 9

// GroupPartitionsLevel is the level from which on a migration moves groups by partition, and also share groups.
const GroupPartitionsLevel = 9

// HoldsLevel is the level from which on a backup can hold its objects.
const HoldsLevel = 9

// SchemaIDsLevel is the level from which on the state has the highest id of the schema registry.
const SchemaIDsLevel = 9

// SubjectACLsLevel is the level from which on an ACL can name subjects of the schema registry.
const SubjectACLsLevel = 9

// Supported is nil for a level of the state that this release can go on from; the
// error says what to do about another.
func Supported(level uint64) error {
	if level > FeatureLevel {
		return fmt.Errorf("the cluster is at feature level %d, this version supports %d: run a newer version on this node", level, FeatureLevel)
	}
	return nil
}

// needsLevel refuses a field that is used while the releases of the cluster's level do not know it.
func needsLevel(tx *store.ReadTx, needed uint64, field string, used bool) error {
	if !used || tx.Meta().FeatureLevel >= needed {
		return nil
	}
	return Errorf(UnsupportedFeatureLevel, "%s: requires feature level %d, the cluster is at %d; run cpnode cluster upgrade first", field, needed, tx.Meta().FeatureLevel)
}

// gated is the Steps of a request that uses a field, or a value of one, which needs a feature level.
type gated struct {
	Steps
	level uint64
	field string
}

// gate returns steps as they are if field is empty.
func gate(steps Steps, level uint64, field string) Steps {
	if field == "" {
		return steps
	}
	return &gated{steps, level, field}
}

func (s *gated) Next(tx *store.ReadTx, nowMs int64) (Command, error) {
	if err := needsLevel(tx, s.level, s.field, true); err != nil {
		return nil, err
	}
	return s.Steps.Next(tx, nowMs)
}

package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/completion"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/listing"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/pruner"
)

// UpgradeEffects is what people must know before the feature level is raised to that of
// this release; empty when nothing that they have changes.
func UpgradeEffects(ctx context.Context, client *api.Client, level int64) (string, error) {
	if level >= ops.GroupACLsLevel {
		return "", nil
	}
	effects, err := effectsUpToLevel8(ctx, client, level)
	if ops.SharesNames(uint64(level)) {
		effects += namesStayShared
	}
	return effects, err
}

const namesStayShared = `With OAuth, a token with the same name as a stored user, such as a broker's user, will still get that
user's ACLs.
Set sasl.oauthbearer.shared.names to reject on every node and broker, unless that is intended.
`

func effectsUpToLevel8(ctx context.Context, client *api.Client, level int64) (string, error) {
	if level >= ops.GroupLifetimeLevel {
		return "", nil
	}
	recompression, err := recompressionBegins(ctx, client)
	if err != nil {
		return "", err
	}
	level8 := droppedOffsetsExpire + budgetIsShared + recompression + restOfLevel8
	if level >= ops.RetentionLevel {
		return level8, nil
	}
	effects, err := LeftToLeaders(ctx, client, level)
	if err != nil {
		return "", err
	}
	compaction, err := compactionBegins(ctx, client)
	if level < ops.InlineLevel {
		effects += recordsOnDisks
	}
	return effects + retentionKeepsAtLeast + heldBackUseTheLog + archiveBegins + transactionsBegin + featuresBegin + compaction + level8,
		err
}

const archiveBegins = `Unless archive.enable is false, the leader will archive the state under cpnode-archive/ in the object
store, including password hashes and inline records. Archiving needs permission to put, get, list and
delete, and costs about $3 a month on S3. Objects will be deleted an hour after their records, unless
file.cleaner.retention.period.ms is set.
`

const transactionsBegin = `Kafka clients will be able to use transactions. Programs that call find-batches themselves then need
read_committed, or they serve aborted records.
`

const featuresBegin = `Groups of the consumer protocol (KIP-848), quotas, defaults for new topics and stateless brokers become
available. These features cost nothing until they are used; classic groups are unchanged.
`

const heldBackUseTheLog = `Producers that are held back by their limit on requests in flight, such as Java producers with default
settings, will write through the Raft log: up to 16 MiB/s, unless produce.inline.budget.bytes
is set. Those records are written to every node's disk and to the archive, and
cross zones two or three times: on AWS, $0.04 to $0.06 per GB.
`

const retentionKeepsAtLeast = `A partition will keep at least retention.bytes, as in Kafka: up to one batch more than now.
`

const recordsOnDisks = `Small writes from Kafka clients will be stored on the nodes' disks and in backups, and be sent through the
raft port, unless inline.max.bytes is 0 or their topic has diskless.latency=bucket.
`

// LeftToLeaders names the topics with logs that cpnode expires at this level, and at that of
// this release leaves to the partitions' leaders.
func LeftToLeaders(ctx context.Context, client *api.Client, level int64) (string, error) {
	var names []string
	expires := func(t ops.TopicInfo) bool { return pruner.Expires(t.Config) }
	err := listing.EachLog(ctx, client, expires, func(topic string, l *ops.LogInfo) error {
		prefix, err := hasClassicPrefix(ctx, client, l)
		if prefix || level < ops.TiersLevel && l.OlderElsewhere() {
			names = append(names, topic)
		}
		return err
	})
	if names = slices.Compact(names); err != nil || len(names) == 0 {
		return "", err
	}
	return fmt.Sprintf(`These topics have logs whose older records are in another tier: %s.
cpnode currently enforces their retention. After the upgrade, only their partition leaders will.
`, output.FirstNames(names)), nil
}

// compactionBegins names the topics that have the policy already, of which the upgrade deletes nothing.
func compactionBegins(ctx context.Context, client *api.Client) (string, error) {
	effects := "Topics that get cleanup.policy=compact from now on will be compacted, unless compaction.enable is false.\n"
	names, err := completion.UnmarkedTopicNames(ctx, client, "")
	slices.Sort(names)
	if len(names) > 0 {
		effects += fmt.Sprintf("These topics already have that policy, and keep every record until `%s topic compact NAME`: %s.\n",
			cli.Program, output.FirstNames(names))
	}
	return effects, err
}

// recompressionBegins names the topics whose compression.type has had no effect so far.
func recompressionBegins(ctx context.Context, client *api.Client) (string, error) {
	names, err := completion.TopicNamesWithout(func(t ops.TopicInfo) bool {
		return t.DeletedAt >= 0 || topicconfig.CompressionType.Of(t.Config) == topicconfig.ProducerCompression
	})(ctx, client, "")
	if err != nil || len(names) == 0 {
		return "", err
	}
	slices.Sort(names)
	return fmt.Sprintf(`New records of these topics will be stored with their compression.type, as in Kafka: %s.
Recompression costs CPU, consumers need the codec, and max.message.bytes applies to the result too.
To keep the producers' codecs, set compression.type=producer first.
`, output.FirstNames(names)), nil
}

// hasClassicPrefix says whether a switched log begins below its seal, and has no remote log start yet.
func hasClassicPrefix(ctx context.Context, client *api.Client, l *ops.LogInfo) (bool, error) {
	if l.RemoteLogStartOffset >= 0 || l.LogStartOffset >= l.DisklessStartOffset {
		return false, nil
	}
	answer, err := client.DescribePartitions(ctx,
		&ops.DescribePartitionsRequest{Requests: []ops.LogRef{{TopicID: l.TopicID, Partition: l.Partition}}})
	return err == nil && l.LogStartOffset < answer.Responses[0].ClassicToDisklessStartOffset, err
}

const droppedOffsetsExpire = `An active group will lose its offsets for a topic that no member subscribes to, once the offsets
are older than offsets.retention.minutes, as in Kafka.
`

const budgetIsShared = `Producers that are held back will share inline.budget.bytes (16 MiB/s) through the Raft log, regardless of
the number of brokers. Raise that key on the nodes if those producers send more today.
`

const restOfLevel8 = `Brokers will index each object once, and copy the live bytes out of mostly dead objects, which costs GETs and PUTs.
Brokers will merge by ranges, and compress inline records, which costs CPU and saves cross-zone traffic.
A Produce or TxnOffsetCommit of transaction version 1 will cost one more read, which binds the request to its transaction.
Groups will be stored at their first use, and move to brokers that join. Consumers of a topic in the trash will wait
until it is undeleted or purged, and their other partitions may wait too.
New topics will keep their replication factor, and record which configs are defaults.
Share groups and cpnode migrate become available; they cost nothing until they are used.
`

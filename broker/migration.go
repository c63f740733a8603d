package broker

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/migration"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
)

// migrations is all that a broker asks about the topics that are being migrated from another Kafka cluster. [migration.Service]
// implements and documents it. Handlers call it for every topic, and it changes nothing for those that are not being migrated.
type migrations interface {
	// The life cycle
	Run(context.Context)
	Apply(context.Context, *ops.WatchEvent) error
	Flush(context.Context)
	Close()

	// Produce
	AwaitSwitch(context.Context, *ops.TopicInfo) *ops.TopicInfo
	CheckForward(*ops.TopicInfo, recordbatch.Batch) error
	NewProducer(clientID string) *migration.Producer
	NoteSmallCommit(took time.Duration)

	// The offsets of logs
	NewLookups() migration.Lookups
	EpochEnds(context.Context, []*ops.TopicInfo, []read.EpochLookup)

	// Groups. The Admit methods return an error code while the group is still at the source, and otherwise 0.
	group.Migrations
	AdmitJoin(context.Context, *kmsg.JoinGroupRequest) int16
	AdmitSync(context.Context, *kmsg.SyncGroupRequest) int16
	AdmitConsumerHeartbeat(context.Context, *kmsg.ConsumerGroupHeartbeatRequest) int16
	AdmitShareHeartbeat(context.Context, *kmsg.ShareGroupHeartbeatRequest) int16
	AdmitStreamsHeartbeat(context.Context, *kmsg.StreamsGroupHeartbeatRequest, []string) int16
	AdmitCommit(context.Context, group.Commit) int16
	RefreshOffsets(ctx context.Context, groupID string, named migration.Partitions, stable bool) (unreached []ops.LogRef, _ error)
	AwaitedTopics(ctx context.Context, groupID string, missing []string) []string
}

// rejectMigrating returns the status of a change to a topic whose migration does not accept writes yet.
func rejectMigrating() itemStatus { return errorStatus(kerr.PolicyViolation, ops.MigratingMessage) }

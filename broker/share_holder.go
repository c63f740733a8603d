package broker

import (
	"cmp"
	"context"

	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/broker/internal/share"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func (b *Broker) newHolder() *share.Holder {
	return share.New(b.plane, b.reader, share.Config{
		MaxSessions: cmp.Or(b.config.MaxShareSessions, defaultMaxShareSessions),
		BufferBytes: b.config.MemoryBytes / 4,
		Limits:      b.planeLimits(),
		Brokers:     b.brokers.List,
		Topic: func(ctx context.Context, id store.TopicID, partition int32) (*ops.TopicInfo, error) {
			return b.topics.Find(ctx, "", id, partition)
		},
		Members: func(ctx context.Context, id string) ([]group.ShareMember, error) {
			return b.groups.ShareMembers(ctx, id)
		},
		Settings:   b.shareSettings,
		Offsets:    b.shareStartOffsets,
		Logger:     b.logger,
		Registerer: b.config.Registerer,

		Failed:          b.problems.Failed,
		DeadLetterTopic: b.findDeadLetterTopic,
	})
}

// shareStartOffsets has the results that ListOffsets has without read_committed.
func (b *Broker) shareStartOffsets(ctx context.Context, topics []*ops.TopicInfo, partitions []int32, timestamp int64) []*read.Lookup {
	pending := b.migrations.NewLookups()
	lookups := make([]*read.Lookup, len(topics))
	for i, topic := range topics {
		lookups[i] = pending.Add(topic, partitions[i], timestamp)
	}
	pending.Resolve(ctx, 0)
	return lookups
}

// awaitShareLocks lets running jobs end before this broker withdraws, for at most the drain time. Once it has withdrawn, Metadata
// names other brokers, and clients drop their acknowledgements.
func (b *Broker) awaitShareLocks(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, b.config.DrainTime)
	defer cancel()
	b.holder.HandOver(ctx)
}

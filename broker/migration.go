package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/copier"
	"github.com/cpnode/cpnode/broker/internal/groupcopy"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/broker/internal/source"
	"github.com/cpnode/cpnode/broker/internal/upstream"
	"github.com/cpnode/cpnode/broker/internal/write"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// What the handlers do differently for a topic that is being migrated from another Kafka cluster.

// openSource dials nothing before a copy needs it.
func (b *Broker) openSource() {
	if b.config.MigrationSourceFile != "" && b.planeHas.migration {
		b.source = source.New(b.config.MigrationSourceFile, b.logger)
	}
	b.groupCopier = groupcopy.New(b.plane, b.source)
	b.upstream = upstream.New(b.plane, upstream.Config{
		Source: b.source,
		Topic: func(ctx context.Context, id store.TopicID) *ops.TopicInfo {
			info, _ := b.topics.Find(ctx, "", id, 0) // without it the producer retries
			return info
		},
		MaxItems:   b.planeLimits().Items,
		Logger:     b.logger,
		Registerer: b.config.Registerer,
	})
}

func (b *Broker) startCopier() {
	c := copier.New(b.plane, copier.Config{
		Source: b.source,
		Copies: b.copies,
		Leaders: func(ctx context.Context) cluster.Leaders {
			if !b.brokers.InService() || !b.usesSource() {
				return nil
			}
			return b.brokers.Leaders(ctx)
		},
		Self:           b.brokers.Self,
		Upload:         b.writer.Upload,
		CommitInterval: b.config.CommitInterval,
		BytesPerSecond: b.config.MigrationBytesPerSecond,
		Limits:         b.planeLimits(),
		Logger:         b.logger,
		Registerer:     b.config.Registerer,
	})
	if b.source != nil {
		b.running.Go(func() { c.Run(b.ctx) })
	}
}

// usesSource is false in a drill, which must not touch production.
func (b *Broker) usesSource() bool { return b.planeHas.migration && b.readOnly() == nil }

// followCopies takes an event of the watch. That of a broker without disks does not begin with all topics.
func (b *Broker) followCopies(ctx context.Context, event *ops.WatchEvent) error {
	b.copies.Apply(event)
	if event.Kind == ops.WatchReset && b.planeHas.stateless && b.source != nil {
		return b.copies.Load(ctx, b.plane)
	}
	return nil
}

// rejectMigrating is the status of a change to a topic that does not accept one.
func rejectMigrating() itemStatus { return errorStatus(kerr.PolicyViolation, ops.MigratingMessage) }

// checkForwardable has a producer wait with a batch that neither side can take now. No coordinator could end a
// transaction that spans both clusters atomically.
func checkForwardable(m *ops.Migration, batch *write.Batch) *batchError {
	switch {
	case m.Reverting:
		return rejectBatch(kerr.NotEnoughReplicas, "the topic is being given back to the cluster that it was migrated from")
	case batch.Records.OfTransaction():
		return rejectBatch(kerr.NotEnoughReplicas, "the topic is being migrated: transactions wait for cpnode migrate switch")
	}
	return nil
}

// forward passes the batches of unsealed copies to the source.
func (p *produceCall) forward(ctx context.Context) {
	if len(p.forwarded) == 0 {
		return
	}
	conn := p.call.conn
	if conn.upstream == nil {
		conn.upstream = p.broker.upstream.NewProducer(p.call.clientID)
	}
	conn.upstream.Add(ctx, p.forwarded)
}

// offsetLookups are those of one request, by who has their results.
type offsetLookups struct {
	broker   *Broker
	local    []*read.Lookup
	atSource []upstream.Lookup
}

func (l *offsetLookups) add(topic *ops.TopicInfo, partition int32, timestamp int64) *read.Lookup {
	lookup := &read.Lookup{Log: ops.LogRef{TopicID: topic.TopicID, Partition: partition}, Time: timestamp}
	if upstream.Answers(&topic.Migration, timestamp) && l.broker.usesSource() {
		lookup.LeaderEpoch = l.broker.leaderEpoch()
		l.atSource = append(l.atSource, upstream.Lookup{Lookup: lookup, Topic: topic.TopicName})
	} else {
		l.local = append(l.local, lookup)
	}
	return lookup
}

func (l *offsetLookups) resolve(ctx context.Context, isolation int8) {
	sealed := l.broker.upstream.Offsets(ctx, l.atSource, isolation)
	l.broker.reader.Offsets(ctx, append(l.local, sealed...), isolation)
}

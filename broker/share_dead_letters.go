package broker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/internal/deadletter"
	"github.com/cpnode/cpnode/broker/internal/schemacheck"
	"github.com/cpnode/cpnode/broker/internal/traffic"
	"github.com/cpnode/cpnode/broker/internal/write"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/schemaid"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// As in Kafka, the broker writes dead letters in its own name, and no ACL applies. What keeps a group's administrator from writing to
// any topic is that a dead-letter topic must have the prefix, and must itself allow dead letters.

// deadLetterClientID names the producer of dead letters, in the log and at the source of a migration.
const deadLetterClientID = "cpnode-dead-letters"

// checkDeadLetterPrefix accepts the empty name, which means no topic.
func (c *Config) checkDeadLetterPrefix(name string) error {
	if name == "" || strings.HasPrefix(name, c.DeadLetterPrefix) {
		return nil
	}
	return fmt.Errorf("%s: %.100q must begin with %q (errors.deadletterqueue.topic.name.prefix)",
		groupconfig.DeadLetterTopic.Name, name, c.DeadLetterPrefix)
}

// findDeadLetterTopic returns a topic that takes dead letters now, or else an error that tells an operator what to do.
func (b *Broker) findDeadLetterTopic(ctx context.Context, name string) (deadletter.Topic, error) {
	if err := errors.Join(b.config.checkDeadLetterPrefix(name), b.readOnly()); err != nil {
		return nil, err
	}
	info, err := b.topics.Find(ctx, name, store.TopicID{}, 0)
	if err == nil && info == nil && b.config.AutoCreateDeadLetterTopics {
		info, err = b.createDeadLetterTopic(ctx, name)
	}
	switch {
	case err != nil:
		return nil, err
	case info == nil:
		return nil, fmt.Errorf("the topic does not exist; create it with %s=true, or restore it if it is in the trash",
			topicconfig.DeadLetterEnable.Name)
	case !topicconfig.DeadLetterEnable.Of(info.Config):
		return nil, fmt.Errorf("the topic does not accept dead-letter records; set its %s to true", topicconfig.DeadLetterEnable.Name)
	}
	t := &deadLetterTopic{broker: b, info: info, limits: b.config.recordLimits(info.Config)}
	t.limits.needsKeys = info.CompactedSince != 0
	// The bounds of timestamps are for the clocks of producers.
	t.limits.ahead = forever
	t.limits.behind = forever
	return t, nil
}

// createDeadLetterTopic also succeeds if another broker has just created the topic.
func (b *Broker) createDeadLetterTopic(ctx context.Context, name string) (*ops.TopicInfo, error) {
	topic := ops.CreateTopic{
		TopicID: newTopicID(), TopicName: name, NumPartitions: b.config.Partitions,
		Config: map[string]string{topicconfig.DeadLetterEnable.Name: "true"},
	}
	if topicconfig.HasCleanupPolicy(b.topicDefaults(), topicconfig.PolicyCompact) { // a compacted topic rejects records without a key
		topic.Config[topicconfig.CleanupPolicy.Name] = topicconfig.PolicyDelete
	}
	switch v := b.putTopic(ctx, new(call), topic); v.code {
	case 0:
		b.logger.Info("kafka: created a dead-letter topic", "topic", name)
	case kerr.TopicAlreadyExists.Code:
	default:
		return nil, fmt.Errorf("create the topic: %s", text(v.message))
	}
	return b.topics.Current(ctx, name, store.TopicID{})
}

// deadLetterTopic takes batches of dead letters by the rules that it has for those of producers.
type deadLetterTopic struct {
	broker  *Broker
	info    *ops.TopicInfo
	limits  recordLimits
	schemas schemacheck.Request
}

// Limits implements deadletter.Topic.
func (t *deadLetterTopic) Limits() deadletter.Limits {
	return deadletter.Limits{Partitions: int32(t.info.Partitions), MaxBatchBytes: t.limits.maxBytes, Compacted: t.limits.needsKeys}
}

// Write implements deadletter.Topic.
func (t *deadLetterTopic) Write(ctx context.Context, partition int32, records recordbatch.Batch) (rejected []int32, _ error) {
	checked, problem := t.validate(ctx, records)
	if problem != nil {
		for _, r := range problem.records {
			rejected = append(rejected, r.RelativeOffset)
		}
		return rejected, errors.New(problem.reason)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline() // deadletter.Timeout
	return nil, t.commit(&write.Batch{
		Log:        ops.LogRef{TopicID: t.info.TopicID, Partition: partition},
		Records:    t.compress(checked),
		SentBytes:  len(records),
		ClientID:   deadLetterClientID,
		Topic:      t.info.TopicName,
		AppendTime: t.limits.appendTime,
		Latency:    ops.LatencyOf(t.info.Config),
		Deadline:   deadline,
		Forwarded:  !t.info.Migration.AcceptsWrites(),
	})
}

func (t *deadLetterTopic) validate(ctx context.Context, records recordbatch.Batch) (checkedBatch, *batchError) {
	limits := t.limits
	var schemas *schemacheck.Batch
	if t.info.Migration.AcceptsWrites() { // or else the source of the migration validates them
		schemas = schemacheck.New(schemaid.Of(&t.broker.config), t.info.TopicName, t.info.Config)
	}
	if schemas != nil {
		limits.inspection = &schemas.Inspection
	}
	checked, problem := limits.checkBatch(records, zstdVersion, time.Now())
	if problem == nil && schemas != nil {
		problem = settleSchemas(ctx, &t.schemas, schemas, checked.Batch)
	}
	return checked, problem
}

// compress gives a batch the codec of the topic, unless it would then exceed max.message.bytes.
func (t *deadLetterTopic) compress(b checkedBatch) recordbatch.Batch {
	target, ok := topicCompression(t.info.Config)
	if !ok || b.Has(target) {
		return b.Batch
	}
	compressed, err := b.Recompress(target, b.recordsBytes, int(min(target.MaxBatchBytes(b.recordsBytes), int64(t.limits.maxBytes))))
	if err != nil {
		return b.Batch
	}
	return compressed
}

// commit waits for the result whatever happens meanwhile, so that the holder's turns bound the memory of all batches.
func (t *deadLetterTopic) commit(batch *write.Batch) error {
	b := t.broker
	done := make(chan write.Result, 1)
	batch.Done = func(r write.Result) { done <- r }
	if batch.Forwarded {
		if err := b.migrations.CheckForward(t.info, batch.Records); err != nil {
			return err
		}
		upstream := b.migrations.NewProducer(deadLetterClientID)
		defer upstream.Close()
		upstream.Add(b.ctx, []*write.Batch{batch})
	} else {
		b.writer.Add(new(write.Sender), []*write.Batch{batch})
	}
	result := <-done
	b.topics.Invalidate(batch.Log.TopicID, result.Code)
	if result.Code == 0 {
		b.meter.Produced(traffic.Client{}, batch.Log.TopicID, batch.SentBytes, len(batch.Records), result.LoggedBytes)
		b.byTopic.Produced(batch.Topic, batch.SentBytes, int(batch.Records.Count()))
	}
	return kerr.ErrorForCode(result.Code)
}

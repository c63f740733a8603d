package shares

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// The topics of a round, without its prefix.
const (
	// plain has a partition for each broker, and the transactions.
	plain     = "-plain"
	compacted = "-compacted"
	aged      = "-aged"
)

type partition struct {
	topic string
	id    store.TopicID
	index int32
}

func (p partition) String() string { return fmt.Sprint(p.topic, "/", p.index) }

func (r *round) createTopics(ctx context.Context) {
	r.partitions = r.createTopic(ctx, r.name+plain, r.plainPartitions, nil)
	for _, p := range r.partitions {
		r.history.Complete = append(r.history.Complete, p.String())
	}
	r.partitions = append(r.partitions, r.createTopic(ctx, r.name+compacted, 1,
		map[string]string{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "segment.ms": "500"})...)
	r.partitions = append(r.partitions, r.createTopic(ctx, r.name+aged, 1, map[string]string{"retention.ms": "3000"})...)
}

func (r *round) createTopic(ctx context.Context, name string, count int32, config map[string]string) (partitions []partition) {
	t := ops.CreateTopic{TopicName: name, NumPartitions: count, Config: config}
	_, _ = rand.Read(t.TopicID[:]) // it never fails
	must.Retry(ctx, "topic "+name, func() {
		created := must.Get(r.Control.CreateTopics(ctx, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{t}})).Topics[0]
		must.Hold(created.Error == ops.None, "%s: %s", created.Error, created.Message)
	})
	for i := range count {
		partitions = append(partitions, partition{name, t.TopicID, i})
	}
	return partitions
}

func (r *round) deleteTopics(ctx context.Context) {
	for _, p := range r.partitions {
		must.Retry(ctx, "the deletion of "+p.topic, func() {
			must.Get(r.Control.TrashTopics(ctx, &ops.TrashTopicsRequest{TopicIDs: []store.TopicID{p.id}, Now: true}))
		})
	}
}

func (r *round) configureGroup(ctx context.Context, group string, keysAndValues ...string) {
	config := map[string]string{groupconfig.ShareAutoOffsetReset.Name: "earliest", groupconfig.ShareIsolationLevel.Name: "read_committed"}
	for i := 0; i < len(keysAndValues); i += 2 {
		config[keysAndValues[i]] = keysAndValues[i+1]
	}
	must.Retry(ctx, "the config of "+group, func() {
		must.Get(r.Control.PutGroupConfig(ctx, &ops.PutGroupConfigRequest{GroupID: group, Config: config}))
	})
}

// readLogs reads what every partition has up to its present end. A last record marks that end.
func (r *round) readLogs(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	const last = "last"
	client := r.connect(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeTopics(r.name+plain, r.name+compacted), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer client.Close()
	logs, open := map[string]map[int64]string{}, map[string]bool{}
	for _, p := range r.partitions {
		if p.topic != r.name+aged {
			must.Do(client.ProduceSync(ctx, &kgo.Record{Topic: p.topic, Partition: p.index, Key: []byte(last)}).FirstErr())
			logs[p.String()], open[p.String()] = map[int64]string{}, true
		}
	}
	for len(open) > 0 {
		fetches := client.PollFetches(ctx)
		must.Do(ctx.Err())
		for record := range fetches.RecordsAll() {
			name := partition{topic: record.Topic, index: record.Partition}.String()
			if string(record.Key) == last {
				delete(open, name)
			} else {
				logs[name][record.Offset] = string(record.Value)
			}
		}
	}
	r.locked(func() { r.history.Logs = logs })
}

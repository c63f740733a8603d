package compaction

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/cpnode/cpnode/jepsen/compaction/verify"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// partition is a log of a round.
type partition struct {
	topic string
	id    store.TopicID
	index int32
}

func (p partition) String() string { return fmt.Sprint(p.topic, "/", p.index) }

// Places in round.logs.
const oldLog, plainLog = 0, 1

func (r *round) loadedLogs() []partition { return r.logs[:len(r.logs)-1] }
func (r *round) scriptLog() partition    { return r.logs[len(r.logs)-1] }

// createTopics begins with one that is older than compaction: it has the policy, and no mark.
func (r *round) createTopics(ctx context.Context) {
	const tombstones = 3 * time.Second
	r.restart(ctx, false)
	r.createTopic(ctx, "old", 1, time.Second, verify.Rules{DeleteRetention: tombstones})
	r.restart(ctx, true)
	r.createTopic(ctx, "plain", 2, time.Second, verify.Rules{Marked: true, DeleteRetention: tombstones})
	r.createTopic(ctx, "lagged", 1, time.Second, verify.Rules{Marked: true, DeleteRetention: time.Second, MinLag: 3 * time.Second})
	r.createTopic(ctx, "aged", 1, time.Second, verify.Rules{Marked: true, DeleteRetention: tombstones, Retention: 15 * time.Second})
	r.createTopic(ctx, "scripted", 1, 100*time.Millisecond, verify.Rules{Marked: true, DeleteRetention: verify.LongRetention})
	client := r.newClient()
	defer client.Close()
	must.Retry(ctx, "the old topic's policy to be set again", func() {
		policy := []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}, {Name: "segment.ms", Value: new("500")}}
		must.Do(must.Get(kadm.NewClient(client).AlterTopicConfigs(ctx, policy, r.logs[oldLog].topic))[0].Err)
	})
}

func (r *round) createTopic(ctx context.Context, name string, partitions int32, wait time.Duration, rules verify.Rules) {
	ms := func(d time.Duration) string { return fmt.Sprint(d.Milliseconds()) }
	t := ops.CreateTopic{TopicName: r.name + "-" + name, NumPartitions: partitions, Config: map[string]string{
		"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "segment.ms": ms(wait),
		"delete.retention.ms": ms(rules.DeleteRetention), "min.compaction.lag.ms": ms(rules.MinLag),
		"message.timestamp.after.max.ms": ms(48 * time.Hour), // a broker's clock may be behind
	}}
	if rules.Retention > 0 {
		t.Config["cleanup.policy"], t.Config["retention.ms"] = "compact,delete", ms(rules.Retention)
	}
	_, _ = rand.Read(t.TopicID[:]) // it never fails
	must.Retry(ctx, "topic "+t.TopicName, func() {
		created := must.Get(r.Control.CreateTopics(ctx, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{t}})).Topics[0]
		must.Hold(created.Error == ops.None, "%s: %s", created.Error, created.Message)
	})
	for i := range partitions {
		p := partition{t.TopicName, t.TopicID, i}
		r.logs, r.history.Logs[p.String()] = append(r.logs, p), rules
	}
}

func (r *round) deleteTopics(ctx context.Context) {
	for _, p := range r.logs {
		r.trashTopic(ctx, p, true)
	}
}

func (r *round) trashTopic(ctx context.Context, p partition, permanently bool) {
	must.Retry(ctx, "the deletion of "+p.topic, func() {
		must.Get(r.Control.TrashTopics(ctx, &ops.TrashTopicsRequest{TopicIDs: []store.TopicID{p.id}, Now: permanently}))
	})
}

func (r *round) describe(ctx context.Context, p partition) (info ops.LogInfo) {
	must.Retry(ctx, "the description of "+p.topic, func() {
		info = must.Get(r.Control.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicID: p.id})).Logs[p.index]
	})
	return info
}

// rowsFrom asks for the rows in objects from an offset on.
func (p partition) rowsFrom(offset int64) *ops.FindBatchesRequest {
	const bytes = 64 << 20
	return &ops.FindBatchesRequest{
		FetchMaxBytes: bytes,
		Requests:      []ops.FindBatches{{TopicID: p.id, Partition: p.index, StartingOffset: offset, MaxPartitionFetchBytes: bytes}},
	}
}

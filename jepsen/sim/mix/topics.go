package mix

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// tableLag is table.max.lag.ms.
const tableLag = time.Second

// topic is one that exists, or did.
type topic struct {
	Topic
	id         store.TopicID
	partitions atomic.Int32
	// shape counts the changes of the records' schema.
	shape     atomic.Int32
	schemaIDs map[*avro.Schema]uint32
}

// partition is a log of a topic.
type partition struct {
	*topic
	index int32
}

// String tells topics of the same name apart.
func (p partition) String() string { return fmt.Sprintf("%s(%x)/%d", p.Name, p.id[:2], p.index) }

func partitionsOf(topics ...*topic) (all []partition) {
	for _, t := range topics {
		for index := range t.partitions.Load() {
			all = append(all, partition{t, index})
		}
	}
	return all
}

// indexes returns the numbers of the topic's partitions.
func (t *topic) indexes() (all []int32) {
	for index := range t.partitions.Load() {
		all = append(all, index)
	}
	return all
}

func (m *Mix) sharedNames() (names []string) {
	for _, t := range m.shared {
		names = append(names, t.Name)
	}
	return names
}

// sharedPartition returns the one that a client names.
func (m *Mix) sharedPartition(name string, index int32) partition {
	for _, t := range m.shared {
		if t.Name == name {
			return partition{t, index}
		}
	}
	panic("no shared topic has the name " + name)
}

func (a *actor) anyPartition() partition { return oneOf(a.random, partitionsOf(a.shared...)...) }

// keepsAll reports whether nothing may remove a record.
func (t *Topic) keepsAll() bool { return !t.Compacted && !t.expires() && !t.Trimmed }

func (t *Topic) expires() bool { return t.Retention > 0 || t.RetentionBytes > 0 }

func (t *Topic) configs() map[string]*string {
	configs := map[string]*string{"retention.ms": new("-1")}
	set := func(key string, value any) { configs[key] = new(fmt.Sprint(value)) }
	if t.Latency != "" {
		set("diskless.latency", t.Latency)
	}
	if t.Compression != "" {
		set("compression.type", t.Compression)
	}
	if t.AppendTime {
		set("message.timestamp.type", "LogAppendTime")
	}
	if t.Compacted {
		set("cleanup.policy", "compact")
		set("min.cleanable.dirty.ratio", 0)
		set("segment.ms", 1000)
		set("min.compaction.lag.ms", t.MinLag.Milliseconds())
		set("delete.retention.ms", t.DeleteRetention.Milliseconds())
	}
	if t.Compacted && (t.expires() || t.Trimmed) {
		set("cleanup.policy", "compact,delete")
	}
	if t.Retention > 0 {
		set("retention.ms", t.Retention.Milliseconds())
	}
	if t.RetentionBytes > 0 {
		set("retention.bytes", t.RetentionBytes)
	}
	if t.DeadLetters {
		set("errors.deadletterqueue.group.enable", true)
	}
	if t.TableMode != "" {
		set("table.enable", true)
		set("table.mode", t.TableMode)
		set("table.format", "json")
		set("table.max.lag.ms", tableLag.Milliseconds())
	}
	if t.IsV3 {
		set("table.format.version", 3)
	}
	if t.Declared == DeclaredAtCreation {
		set(columnTypesConfig, columnTypes)
	}
	return configs
}

func (a *actor) createTopic(ctx context.Context, settings Topic) *topic {
	t := &topic{Topic: settings}
	t.partitions.Store(t.Partitions)
	insist(ctx, "topic "+t.Name, func(ctx context.Context) {
		if _, err := a.admin.CreateTopic(ctx, t.Partitions, -1, t.configs(), t.Name); !errors.Is(err, kerr.TopicAlreadyExists) {
			must.Do(err)
		}
		described := must.Get(a.control.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicName: t.Name}))
		must.Hold(described.Error == ops.None, "%s", described.Error)
		t.id = described.TopicID
	})
	if t.Format == Avro {
		a.registerShapes(ctx, t)
	}
	return t
}

// trim deletes records on request.
func (a *actor) trim(ctx context.Context) {
	for a.goesOn(time.Second) {
		p := a.anyPartition()
		if !p.Trimmed {
			continue
		}
		_ = attempt(ctx, func(ctx context.Context) { a.deleteSome(ctx, p) }) // the ledger has both outcomes
	}
}

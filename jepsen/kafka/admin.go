package kafka

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/jepsen/history"
)

// Admin changes topics. An error says that the outcome is unknown.
type Admin struct {
	clients *Clients
	client  *kadm.Client
	id      int
}

// Admin is an administrator; Close ends it.
func (c *Clients) Admin() (*Admin, error) {
	client, id, err := c.client()
	if err != nil {
		return nil, err
	}
	return &Admin{c, kadm.NewClient(client), id}, nil
}

// Close lets go of connections.
func (a *Admin) Close() { a.client.Close() }

func (a *Admin) do(op string, logs []string, request, answer any, ask func() error) error {
	begin := a.clients.recorder.Now()
	err := ask()
	a.clients.done(&history.Record{Client: a.id, Op: op, Logs: logs, Invoke: begin}, request, answer, err)
	return err
}

// retention is the topic's config for RetentionMs.
const retention = "retention.ms"

// CreateTopic makes a topic whose name was never used before.
func (a *Admin) CreateTopic(ctx context.Context, topic history.Topic) error {
	return a.do(history.KafkaCreateTopic, nil, &topic, none{}, func() error {
		configs := map[string]*string{}
		if topic.RetentionMs > 0 {
			configs[retention] = new(strconv.FormatInt(topic.RetentionMs, 10))
		}
		_, err := a.client.CreateTopic(ctx, topic.Partitions, -1, configs, topic.Name)
		return err
	})
}

// EnsureTopic asks until the topic is there: an attempt without an answer may have made it.
func (a *Admin) EnsureTopic(ctx context.Context, topic history.Topic) error {
	return insist(ctx, "topic "+topic.Name, kerr.TopicAlreadyExists, func(ctx context.Context) error { return a.CreateTopic(ctx, topic) })
}

// AlterTopic changes what is not 0: there are more partitions then, or another retention.
func (a *Admin) AlterTopic(ctx context.Context, topic history.Topic) error {
	return a.do(history.KafkaAlterTopic, nil, &topic, none{}, func() error {
		if topic.Partitions > 0 {
			changed, err := a.client.UpdatePartitions(ctx, int(topic.Partitions), topic.Name)
			if err = cmp.Or(err, changed.Error()); err != nil {
				return err
			}
		}
		if topic.RetentionMs == 0 {
			return nil
		}
		ms := strconv.FormatInt(topic.RetentionMs, 10)
		return a.alterConfig(ctx, topic.Name, kadm.AlterConfig{Op: kadm.SetConfig, Name: retention, Value: &ms})
	})
}

// SetConfig asks until a config is changed that the history knows nothing of.
func (a *Admin) SetConfig(ctx context.Context, topic string, change kadm.AlterConfig) error {
	return insist(ctx, change.Name+" of "+topic, nil, func(ctx context.Context) error { return a.alterConfig(ctx, topic, change) })
}

func (a *Admin) alterConfig(ctx context.Context, topic string, change kadm.AlterConfig) error {
	changed, err := a.client.AlterTopicConfigs(ctx, []kadm.AlterConfig{change}, topic)
	if err != nil {
		return err
	}
	return changed[0].Err
}

// DeleteTopic deletes a topic, with all that was acknowledged.
func (a *Admin) DeleteTopic(ctx context.Context, name string) error {
	return a.do(history.KafkaDeleteTopic, nil, &history.Topic{Name: name}, none{}, func() error {
		_, err := a.client.DeleteTopic(ctx, name)
		return err
	})
}

// DeleteRecords deletes the records of a partition below an offset.
func (a *Admin) DeleteRecords(ctx context.Context, topic string, partition int32, below int64) error {
	start := &history.LogStart{}
	return a.do(history.KafkaDelete, at(topic, partition), &history.DeleteBefore{Offset: below}, start, func() error {
		offsets := kadm.Offsets{}
		offsets.AddOffset(topic, partition, below, -1)
		deleted, err := a.client.DeleteRecords(ctx, offsets)
		if err != nil {
			return err
		}
		answer, ok := deleted.Lookup(topic, partition)
		if !ok {
			return fmt.Errorf("no answer for partition %d", partition)
		}
		start.Offset = answer.LowWatermark
		return answer.Err
	})
}

// Ends returns where the partitions of a topic begin, which it writes down, and end.
func (a *Admin) Ends(ctx context.Context, topic string) (starts, ends map[int32]int64, err error) {
	begin := a.clients.recorder.Now()
	if starts, err = offsets(ctx, topic, a.client.ListStartOffsets); err != nil {
		return nil, nil, err
	}
	for p, start := range starts {
		a.clients.done(&history.Record{Client: a.id, Op: history.KafkaStart, Logs: at(topic, p), Invoke: begin},
			none{}, &history.LogStart{Offset: start}, nil)
	}
	ends, err = offsets(ctx, topic, a.client.ListEndOffsets)
	return starts, ends, err
}

// offsets is one offset of each partition.
func offsets(
	ctx context.Context, topic string, list func(context.Context, ...string) (kadm.ListedOffsets, error),
) (map[int32]int64, error) {
	listed, err := list(ctx, topic)
	if err = cmp.Or(err, listed.Error()); err != nil {
		return nil, err
	}
	all := map[int32]int64{}
	for p, o := range listed[topic] {
		all[p] = o.Offset
	}
	return all, nil
}

// Commit sets where a group without members goes on reading the first partition of a topic.
func (a *Admin) Commit(ctx context.Context, group, topic string, offset int64) error {
	return a.do(history.KafkaCommit, at(topic, 0), &history.CommittedOffset{Group: group, Offset: offset}, none{}, func() error {
		var offsets kadm.Offsets
		offsets.AddOffset(topic, 0, offset, -1)
		return a.client.CommitAllOffsets(ctx, group, offsets)
	})
}

// Committed writes down where a group goes on reading a topic.
func (a *Admin) Committed(ctx context.Context, group, topic string) error {
	begin := a.clients.recorder.Now()
	committed, err := a.client.FetchOffsetsForTopics(ctx, group, topic)
	if err = cmp.Or(err, committed.Error()); err != nil {
		return err
	}
	for p, o := range committed[topic] {
		a.clients.done(&history.Record{Client: a.id, Op: history.KafkaCommitted, Logs: at(topic, p), Invoke: begin},
			&history.GroupRef{Group: group}, &history.CommittedOffset{Group: group, Offset: o.At}, nil)
	}
	return nil
}

// AwaitCommitted waits until a group has read and committed all of a topic.
func (a *Admin) AwaitCommitted(ctx context.Context, group, topic string) error {
	return until(ctx, "group "+group+" to read to the end of "+topic, func() (bool, error) {
		starts, ends, err := a.Ends(ctx, topic)
		if err != nil {
			return false, err
		}
		committed, err := a.client.FetchOffsets(ctx, group)
		for p, end := range ends {
			if o, known := committed.Lookup(topic, p); end > starts[p] && (!known || o.At < end) {
				return false, err
			}
		}
		return err == nil, err
	})
}

package mix

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

const feedPartitions = 2

// createAndDeleteGroups never uses a name twice, so that no later commit hides a tombstone that a crash has lost.
func (a *actor) createAndDeleteGroups(ctx context.Context) {
	var groups []string
	for i := 0; a.goesOn(300 * time.Millisecond); i++ {
		p := a.anyPartition()
		group := fmt.Sprint("short-lived", a.suffix, "-", i)
		groups = append(groups, group)
		_ = attempt(ctx, func(ctx context.Context) { // the feed is compared with the state, whatever the outcomes are
			var offsets kadm.Offsets
			offsets.AddOffset(p.Name, p.index, int64(i), -1)
			must.Do(a.admin.CommitAllOffsets(ctx, group, offsets))
			if len(groups) > 5 { // the oldest one is in the feed by now
				oldest := groups[0]
				groups = groups[1:]
				must.Get(a.admin.DeleteGroup(ctx, oldest))
			}
		})
	}
}

// monitorOffsets creates the feed when groups may have offsets already, and follows it like a lag monitor.
func (a *actor) monitorOffsets(ctx context.Context) {
	a.goesOn(time.Second)
	configs := map[string]*string{"delete.retention.ms": new(oneOf(a.random, "1000", "3600000"))}
	insist(ctx, "the offsets feed", func(ctx context.Context) {
		if _, err := a.admin.CreateTopic(ctx, feedPartitions, -1, configs, topicname.Offsets); !errors.Is(err, kerr.TopicAlreadyExists) {
			must.Do(err)
		}
	})
	client, closeClient := a.connect(kgo.ConsumeTopics(topicname.Offsets))
	defer closeClient()
	writtenAt := map[string]time.Time{}
	committedAt := map[string]int64{}
	for a.settled.Err() == nil {
		client.PollFetches(a.settled).EachRecord(func(r *kgo.Record) {
			e := decodeFeedRecord(r)
			if pause := r.Timestamp.Sub(writtenAt[e.key]); pause < time.Second {
				a.observer.Fail("the offsets feed repeats a key too soon: %s after %s, at offset %d", e.key, pause, r.Offset)
			}
			if e.committedAt != 0 && e.committedAt < committedAt[e.key] {
				a.observer.Fail("the offsets feed goes back: %s is %s at offset %d, after a later commit", e.key, e.value, r.Offset)
			}
			if r.Value == nil {
				a.observer.Reach(removedFromFeed)
			}
			writtenAt[e.key] = r.Timestamp
			committedAt[e.key] = max(committedAt[e.key], e.committedAt)
		})
	}
}

// feedEntry is a record of the feed, or the rows that it stands for, as text.
type feedEntry struct {
	key, value  string // the value is empty for a tombstone
	committedAt int64  // 0 unless it is an offset
}

func offsetKey(group, topic string, partition int32) string {
	return fmt.Sprintf("the offset of group %s in %s/%d", group, topic, partition)
}

func offsetValue(offset int64, metadata string, committedAt int64) string {
	return fmt.Sprintf("%d %q of %d", offset, metadata, committedAt)
}

func groupValue(generation int32, members int) string {
	return fmt.Sprintf("generation %d with %d members", generation, members)
}

func decodeFeedRecord(r *kgo.Record) (e feedEntry) {
	const groupKeyType = 2
	if r.Key[1] == groupKeyType {
		var key kmsg.GroupMetadataKey
		var value kmsg.GroupMetadataValue
		must.Do(key.ReadFrom(r.Key))
		e.key = "group " + key.Group
		if r.Value != nil {
			must.Do(value.ReadFrom(r.Value))
			e.value = groupValue(value.Generation, len(value.Members))
		}
		return e
	}
	var key kmsg.OffsetCommitKey
	var value kmsg.OffsetCommitValue
	must.Do(key.ReadFrom(r.Key))
	e.key = offsetKey(key.Group, key.Topic, key.Partition)
	if r.Value != nil {
		must.Do(value.ReadFrom(r.Value))
		e.value = offsetValue(value.Offset, value.Metadata, value.CommitTimestamp)
		e.committedAt = value.CommitTimestamp
	}
	return e
}

// awaitCompleteFeed waits until the last records of the feed are the groups and offsets of the state, and no others.
func (a *actor) awaitCompleteFeed(ctx context.Context) {
	insist(ctx, "a complete offsets feed", func(ctx context.Context) {
		shown := a.readFeed(ctx)
		stored := map[string]string{}
		must.Do(a.site.View(func(tx *store.ReadTx) error { return describeGroups(tx, stored) }))
		keys := slices.AppendSeq(slices.Collect(maps.Keys(shown)), maps.Keys(stored))
		slices.Sort(keys)
		for _, key := range keys {
			must.Hold(shown[key] == stored[key], "the offsets feed differs from the state: %s is %q instead of %q",
				key, shown[key], stored[key])
		}
	})
	a.observer.Reach(comparedFeed)
}

// readFeed returns the last value of each key. It asks the broker of a node. One without disks may have left, and its error would be
// reported instead of a difference.
func (a *actor) readFeed(ctx context.Context) map[string]string {
	described := must.Get(a.control.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicName: topicname.Offsets}))
	shown := map[string]string{}
	for index, log := range described.Logs {
		asked := kmsg.NewFetchRequestTopicPartition()
		asked.Partition = int32(index)
		asked.PartitionMaxBytes = fullFetch
		for asked.FetchOffset < log.HighWatermark {
			request := kmsg.NewPtrFetchRequest()
			request.Topics = []kmsg.FetchRequestTopic{
				{Topic: topicname.Offsets, TopicID: described.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{asked}},
			}
			response := must.Get(request.RequestWith(ctx, a.direct.SeedBrokers()[0]))
			must.Hold(len(response.Topics) > 0, "the response lacks the feed: %v", kerr.ErrorForCode(response.ErrorCode))
			options := kgo.ProcessFetchPartitionOpts{Offset: asked.FetchOffset}
			fetched, next := kgo.ProcessFetchPartition(options, &response.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
			must.Do(fetched.Err)
			must.Hold(next > asked.FetchOffset, "a fetch of the feed gets nothing at offset %d", next)
			asked.FetchOffset = next
			for _, r := range fetched.Records {
				e := decodeFeedRecord(r)
				shown[e.key] = e.value
			}
		}
	}
	return shown
}

func describeGroups(tx *store.ReadTx, into map[string]string) error {
	return tx.Groups("", func(name string, g *store.Group) (bool, error) {
		if isClassic := !g.Consumer && !g.Share && !g.Streams; isClassic && g.ProtocolType != "" {
			into["group "+name] = groupValue(g.Generation, int(g.Members))
		}
		return true, tx.GroupOffsets(g.ID, store.LogKey{}, func(k store.LogKey, o *store.GroupOffset) (bool, error) {
			t, exists, err := tx.Topic(k.Topic)
			if exists && !t.Deleted {
				into[offsetKey(name, t.Name, k.Partition)] = offsetValue(o.Offset, o.Metadata, o.CommittedAt)
			}
			return true, err
		})
	})
}

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	nodes "github.com/cpnode/cpnode/server/localcluster"
)

// The administrator in the data of every release.
const releasedUser, releasedPassword = "ada", "ada's password"

// releasedPartition is what consumers get from a partition.
type releasedPartition struct {
	Records      []releasedRecord `json:"records"`       // at read_uncommitted
	Committed    []int64          `json:"committed"`     // the offsets at read_committed
	StableOffset int64            `json:"stable_offset"` // where read_committed ends
}

type releasedRecord struct {
	Offset      int64              `json:"offset"`
	Timestamp   int64              `json:"timestamp"`
	LeaderEpoch int32              `json:"leader_epoch"`
	Key         []byte             `json:"key"`
	Value       []byte             `json:"value"`
	Headers     []kgo.RecordHeader `json:"headers"`
}

// committedBelow cuts off what read_committed gives from an offset on.
func (p releasedPartition) committedBelow(offset int64) releasedPartition {
	p.Committed = slices.DeleteFunc(p.Committed, func(o int64) bool { return o >= offset })
	p.StableOffset = min(p.StableOffset, offset)
	return p
}

// releasedClient connects only to addr, although the stored state also names the brokers of its day.
func releasedClient(t *testing.T, addr string, options ...kgo.Opt) *kgo.Client {
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	login := plain.Auth{User: releasedUser, Pass: releasedPassword}.AsMechanism()
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(addr), kgo.Dialer(dial), kgo.SASL(login))...)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// readReleasedPartitions reads every partition that a broker has. Like a consumer, it tries again after an error, but
// never because of what it has read.
func readReleasedPartitions(t *testing.T, addr string) (partitions map[string]releasedPartition) {
	c := releasedClient(t, addr)
	var last error
	err := nodes.Eventually(t.Context(), "the records", func() (bool, error) {
		partitions, last = fetchAllPartitions(t.Context(), c)
		return last == nil, nil
	})
	require.NoError(t, errors.Join(err, last), releasedDataCure)
	return partitions
}

func fetchAllPartitions(ctx context.Context, c *kgo.Client) (map[string]releasedPartition, error) {
	admin := kadm.NewClient(c)
	topics, err := admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return nil, err
	}
	starts, err := admin.ListStartOffsets(ctx, topics.Names()...)
	if err := errors.Join(err, topics.Error(), starts.Error()); err != nil {
		return nil, err
	}
	partitions := map[string]releasedPartition{}
	for name, topic := range topics {
		for number := range topic.Partitions {
			key := fmt.Sprintf("%s/%d", name, number)
			start := starts[name][number].Offset
			all, _, allErr := fetchToEnd(ctx, c, topic, number, start, false)
			committed, stable, err := fetchToEnd(ctx, c, topic, number, start, true)
			if err := errors.Join(allErr, err); err != nil {
				return nil, fmt.Errorf("%s: %w", key, err)
			}
			p := releasedPartition{Records: []releasedRecord{}, Committed: []int64{}, StableOffset: stable}
			for _, r := range all {
				headers := append([]kgo.RecordHeader{}, r.Headers...)
				p.Records = append(p.Records, releasedRecord{r.Offset, r.Timestamp.UnixMilli(), r.LeaderEpoch, r.Key, r.Value, headers})
			}
			for _, r := range committed {
				p.Committed = append(p.Committed, r.Offset)
			}
			partitions[key] = p
		}
	}
	return partitions, nil
}

// fetchToEnd sends its own requests, because a consumer cannot tell the end of a partition from a slow broker.
func fetchToEnd(ctx context.Context, c *kgo.Client, topic kadm.TopicDetail, partition int32, offset int64, committed bool) (
	records []*kgo.Record, end int64, _ error,
) {
	for {
		request := kmsg.NewPtrFetchRequest()
		options := kgo.ProcessFetchPartitionOpts{Offset: offset}
		if committed {
			request.IsolationLevel = 1
			options.IsolationLevel = kgo.ReadCommitted()
		}
		wanted := kmsg.NewFetchRequestTopicPartition()
		wanted.Partition = partition
		wanted.FetchOffset = offset
		wanted.PartitionMaxBytes = 1 << 20
		request.Topics = []kmsg.FetchRequestTopic{
			{Topic: topic.Topic, TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{wanted}},
		}
		response, err := request.RequestWith(ctx, c.SeedBrokers()[0])
		if err != nil {
			return nil, 0, err
		}
		if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
			return nil, 0, err
		}
		fetched, next := kgo.ProcessFetchPartition(options, &response.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		records = append(records, fetched.Records...)
		end = fetched.HighWatermark
		if committed {
			end = fetched.LastStableOffset
		}
		if fetched.Err != nil || next >= end {
			return records, end, fetched.Err
		}
		if next == offset {
			return nil, 0, fmt.Errorf("the broker returns nothing at offset %d, before the end at %d", offset, end)
		}
		offset = next
	}
}

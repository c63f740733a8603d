package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
)

const (
	latestTimestamp   = -1
	earliestTimestamp = -2
	// debuggingReplica makes ListOffsets return the log end, with the acks=1 records above the high watermark. A follower would
	// respond to it too, which the leader epoch in the request rules out.
	debuggingReplica = -2

	peekBytes = 64 << 10
)

// ReadStarts sets the Start of each partition.
func (c *Cluster) ReadStarts(ctx context.Context) {
	c.listOffsets(ctx, earliestTimestamp, func(p *Partition) *int64 { return &p.Start })
}

// ReadEnds sets the End of each partition to its log end offset.
func (c *Cluster) ReadEnds(ctx context.Context) {
	c.listOffsets(ctx, latestTimestamp, func(p *Partition) *int64 { return &p.End })
}

func (c *Cluster) listOffsets(ctx context.Context, timestamp int64, field func(*Partition) *int64) {
	build := func(s share) kmsg.Request { return listOffsets(s, timestamp) }
	askLeaders(ctx, c, build, func(_ share, response *kmsg.ListOffsetsResponse) {
		for _, listed := range response.Topics {
			t := c.Topics[listed.Topic]
			for _, p := range listed.Partitions {
				if t != nil && p.Partition >= 0 && int(p.Partition) < len(t.Partitions) {
					t.fail("list its offsets", kerr.ErrorForCode(p.ErrorCode))
					*field(&t.Partitions[p.Partition]) = p.Offset
				}
			}
		}
	})
	for _, t := range c.usableTopics() {
		for i := range t.Partitions {
			if *field(&t.Partitions[i]) < 0 {
				t.fail(fmt.Sprintf("list the offset of partition %d", i), errOmitted)
			}
		}
	}
}

func listOffsets(s share, timestamp int64) kmsg.Request {
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID = debuggingReplica
	for t, partitions := range s {
		topic := kmsg.ListOffsetsRequestTopic{Topic: t.Name}
		for _, i := range partitions {
			topic.Partitions = append(topic.Partitions,
				kmsg.ListOffsetsRequestTopicPartition{Partition: i, CurrentLeaderEpoch: t.Partitions[i].leaderEpoch, Timestamp: timestamp})
		}
		request.Topics = append(request.Topics, topic)
	}
	return request
}

// DeleteRecords raises the log starts of some partitions of a topic.
func (c *Cluster) DeleteRecords(ctx context.Context, t *Topic, starts map[int32]int64) error {
	if len(starts) == 0 {
		return nil
	}
	topic := kmsg.DeleteRecordsRequestTopic{Topic: t.Name}
	for partition, offset := range starts {
		topic.Partitions = append(topic.Partitions, kmsg.DeleteRecordsRequestTopicPartition{Partition: partition, Offset: offset})
	}
	request := kmsg.NewPtrDeleteRecordsRequest()
	request.Topics = []kmsg.DeleteRecordsRequestTopic{topic}
	request.TimeoutMillis = int32(RequestTimeout.Milliseconds())
	response, err := send[*kmsg.DeleteRecordsResponse](ctx, c.client, request)
	if err != nil {
		t.fail("delete its records", err)
		return t.Err
	}
	responses := 0
	for _, deleted := range response.Topics {
		for _, p := range deleted.Partitions {
			t.fail("delete its records", kerr.ErrorForCode(p.ErrorCode))
			responses++
		}
	}
	if responses < len(starts) {
		t.fail("delete its records", errOmitted)
	}
	return t.Err
}

// FindRecord fetches once from an offset. It reports whether it found a record, and else where to continue. Transaction markers
// do not count, nor do the records of the producer id own, unless that is -1.
func (c *Cluster) FindRecord(ctx context.Context, t *Topic, partition int32, offset, own int64) (next int64, found bool, err error) {
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition = partition
	wanted.FetchOffset = offset
	wanted.PartitionMaxBytes = peekBytes
	request := kmsg.NewPtrFetchRequest()
	request.Topics = []kmsg.FetchRequestTopic{{Topic: t.Name, TopicID: t.ID, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	response, err := send[*kmsg.FetchResponse](ctx, c.client.Broker(int(t.Partitions[partition].leader)), request)
	if err != nil || len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return offset, false, cmp.Or(err, errOmitted)
	}
	options := kgo.ProcessFetchPartitionOpts{Topic: t.Name, Partition: partition, Offset: offset}
	result := &response.Topics[0].Partitions[0]
	fetched, next := kgo.ProcessFetchPartition(options, result, &recordbatch.Decompressor{MaxBytes: peekMemoryBytes}, nil)
	isOther := func(producerID int64) bool { return own < 0 || producerID != own }
	if large, ok := errors.AsType[*kgo.ErrDecompressTooLarge](fetched.Err); ok { // it has records, and its header says whose
		return large.NextOffset, isOther(producerAt(result.RecordBatches, large.Offset)), nil
	}
	if errors.Is(fetched.Err, recordbatch.ErrDeferred) {
		return next, false, nil
	}
	return next, slices.ContainsFunc(fetched.Records, func(r *kgo.Record) bool { return isOther(r.ProducerID) }), fetched.Err
}

// peekMemoryBytes bounds the records that FindRecord decodes.
const peekMemoryBytes = 32 << 20

// producerAt returns the producer id of the batch that begins at an offset, or -1.
func producerAt(batches []byte, offset int64) int64 {
	for b, rest, ok := recordbatch.Cut(batches); ok; b, rest, ok = recordbatch.Cut(rest) {
		if b.BaseOffset() == offset && !recordbatch.OtherFormat(b) {
			return b.ProducerID()
		}
	}
	return -1
}

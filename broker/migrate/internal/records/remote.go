package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/migration/source"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	// RequestTimeout bounds each request to the source.
	RequestTimeout = 15 * time.Second

	// The attempts of a request outlast the move of a leader, but not an outage.
	maxAttempts, retryDelay = 5, 250 * time.Millisecond
	// metadataAge lets the partitions of a topic share a Metadata response, while a retry gets a new one.
	metadataAge = retryDelay / 2

	latestTimestamp, earliestTimestamp = -1, -2
)

// errOmitted is also how Kafka throttles a fetch.
var errOmitted = errors.New("the response omits the partition")

// Remote is a partition of the source.
type Remote struct {
	source    *source.Source
	topic     string
	id        store.TopicID
	partition int32
	leader    int32 // -1 = unknown
}

// NewRemote returns the origin of a copy's partition.
func NewRemote(s *source.Source, t *ops.TopicInfo, partition int32) *Remote {
	return &Remote{source: s, topic: t.TopicName, id: t.Migration.SourceTopicID, partition: partition, leader: -1}
}

// End returns the high watermark. Unlike that of a fetch, it does not go back under a new leader.
func (r *Remote) End(ctx context.Context) (int64, error) { return r.listOffset(ctx, latestTimestamp) }

func (r *Remote) listOffset(ctx context.Context, timestamp int64) (offset int64, err error) {
	wanted := kmsg.NewListOffsetsRequestTopicPartition()
	wanted.Partition = r.partition
	wanted.Timestamp = timestamp
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: r.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{wanted}}}
	err = r.ask(ctx, request, func(response kmsg.Response) error {
		topics := response.(*kmsg.ListOffsetsResponse).Topics
		if len(topics) != 1 || len(topics[0].Partitions) != 1 {
			return errOmitted
		}
		offset = topics[0].Partitions[0].Offset
		return kerr.ErrorForCode(topics[0].Partitions[0].ErrorCode)
	})
	return offset, err
}

// Append writes the batch of an idempotent producer, and returns its offset.
func (r *Remote) Append(ctx context.Context, b recordbatch.Batch) (offset int64, err error) {
	request := &kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{
		{Topic: r.topic, TopicID: r.id, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: r.partition, Records: b}}},
	}}
	err = r.ask(ctx, request, func(response kmsg.Response) error {
		topics := response.(*kmsg.ProduceResponse).Topics
		if len(topics) != 1 || len(topics[0].Partitions) != 1 {
			return errOmitted
		}
		offset = topics[0].Partitions[0].BaseOffset
		return kerr.ErrorForCode(topics[0].Partitions[0].ErrorCode)
	})
	return offset, err
}

func (r *Remote) read(ctx context.Context, from int64, committed bool) (page, error) {
	p, err := r.fetch(ctx, from, committed)
	outside := errors.Is(err, kerr.OffsetOutOfRange) || (err == nil && from >= p.end)
	if !outside {
		return p, err
	}
	start, err := r.listOffset(ctx, earliestTimestamp)
	if err != nil {
		return page{}, err
	}
	end, err := r.End(ctx)
	return page{start: start, stable: end, end: end}, err
}

func (r *Remote) fetch(ctx context.Context, from int64, committed bool) (page, error) {
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition = r.partition
	wanted.FetchOffset = from
	wanted.PartitionMaxBytes = pageBytes
	request := kmsg.NewPtrFetchRequest()
	request.Topics = []kmsg.FetchRequestTopic{{Topic: r.topic, TopicID: r.id, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	if committed {
		request.IsolationLevel = 1
	}
	var fetched *kmsg.FetchResponseTopicPartition
	err := r.ask(ctx, request, func(response kmsg.Response) error {
		topics := response.(*kmsg.FetchResponse).Topics
		if len(topics) != 1 || len(topics[0].Partitions) != 1 {
			return errOmitted
		}
		fetched = &topics[0].Partitions[0]
		return kerr.ErrorForCode(fetched.ErrorCode)
	})
	if err != nil {
		return page{}, err
	}
	return pageOf(fetched, from)
}

func pageOf(fetched *kmsg.FetchResponseTopicPartition, from int64) (page, error) {
	p := page{start: fetched.LogStartOffset, stable: fetched.LastStableOffset, end: fetched.HighWatermark}
	for _, a := range fetched.AbortedTransactions {
		p.aborted = append(p.aborted, store.Abort{ProducerID: a.ProducerID, FirstOffset: a.FirstOffset, LastOffset: math.MaxInt64})
	}
	slices.SortFunc(p.aborted, func(a, b store.Abort) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	for content := fetched.RecordBatches; ; {
		b, rest, whole := recordbatch.Cut(content)
		unreadable := recordbatch.OtherFormat(content) || (whole && !b.Intact())
		switch {
		case unreadable && len(p.batches) == 0:
			return page{}, fmt.Errorf("the source's record batch at offset %d has a wrong checksum, or message format 0 or 1", from)
		case unreadable || !whole:
			return p, nil
		case lastOffset(b) >= from:
			from = lastOffset(b) + 1
			p.batches = append(p.batches, b)
		}
		content = rest
	}
}

// ask sends a request to the leader until take accepts the response, or an error is final.
func (r *Remote) ask(ctx context.Context, request kmsg.Request, take func(kmsg.Response) error) error {
	for attempt := 1; ; attempt++ {
		response, err := r.send(ctx, request)
		if err == nil {
			err = take(response)
		}
		if err == nil {
			return nil
		}
		r.leader = -1
		final := errors.As(err, new(*kerr.Error)) && !kerr.IsRetriable(err)
		if final || attempt == maxAttempts || sleep.For(ctx, retryDelay) != nil {
			return fmt.Errorf("%s at the source: %w", kmsg.NameForKey(request.Key()), err)
		}
	}
}

func (r *Remote) send(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	client, err := r.source.Client()
	if err == nil && r.leader < 0 {
		r.leader, err = r.findLeader(ctx, client)
	}
	if err != nil {
		return nil, err
	}
	return client.Broker(int(r.leader)).Request(ctx, request)
}

func (r *Remote) findLeader(ctx context.Context, client *kgo.Client) (int32, error) {
	request := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &r.topic}}}
	response, err := client.RequestCachedMetadata(ctx, request, metadataAge)
	if err != nil || len(response.Topics) != 1 {
		return -1, cmp.Or(err, errOmitted)
	}
	t := &response.Topics[0]
	if t.TopicID != r.id { // older versions of Fetch and Produce go by name
		return -1, cmp.Or[error](kerr.ErrorForCode(t.ErrorCode), kerr.InconsistentTopicID)
	}
	for _, p := range t.Partitions {
		if p.Partition == r.partition && p.Leader >= 0 {
			return p.Leader, nil
		}
	}
	return -1, kerr.LeaderNotAvailable
}

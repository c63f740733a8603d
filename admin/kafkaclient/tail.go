package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
)

// Transaction markers, aborted records and the gaps of compaction and restores have offsets too, so only reading a
// partition shows where its last records begin. Beyond these bounds, each offset counts as a record.
const (
	maxTailRecords = 10_000
	maxTailBytes   = 32 << 20 // fetched from one partition, and in memory for one batch
)

// tailReaders is how many partitions are read at a time.
const tailReaders = 16

// tails is the offset of the nth record from the end of each partition. A user who may not read the topic counts offsets.
func (c *Client) tails(ctx context.Context, topic string, spans map[int32]span, n int64, committed bool) (map[int32]int64, error) {
	t, err := c.topic(ctx, topic, "read", false)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	offsets := map[int32]int64{}
	readers, ctx := errgroup.WithContext(ctx)
	readers.SetLimit(tailReaders)
	for _, p := range t.Partitions {
		s, wanted := spans[p.Partition]
		if !wanted {
			continue
		}
		readers.Go(func() error {
			r := partitionReader{client: c, topic: t, partition: p, committed: committed, wait: idleTime}
			offset, err := r.tail(ctx, s, n)
			mu.Lock()
			defer mu.Unlock()
			offsets[p.Partition] = offset
			return err
		})
	}
	return offsets, readers.Wait()
}

// tail reads backwards, in windows that double, until it has seen n records.
func (r *partitionReader) tail(ctx context.Context, s span, n int64) (int64, error) {
	end := s.end
	hasSoughtGap := false
	for window := n + 1; n > 0 && n <= maxTailRecords && end-n > s.start; window *= 2 { // with one more for a marker
		from := s.clamp(end - window)
		offsets, complete, err := r.offsetsIn(ctx, span{from, end})
		if err != nil {
			return 0, fmt.Errorf("reading the end of partition %d: %w", r.partition.Partition, err)
		}
		if !complete {
			break
		}
		found := int64(len(offsets))
		if found >= n {
			return offsets[found-n], nil
		}
		end, n = from, n-found
		if found > 0 || hasSoughtGap {
			continue
		}
		// The windows would double all the way across an offset gap, and the last window would then be too large to read.
		hasSoughtGap = true
		if start := r.startOfGap(ctx, end); start < end {
			end, window = s.clamp(start), n/2+1
		}
	}
	return s.clamp(end - n), nil
}

// startOfGap returns the start of the latest restore's offset gap if that gap reaches up to end, and otherwise end.
func (r *partitionReader) startOfGap(ctx context.Context, end int64) int64 {
	epochBeforeGap := r.partition.LeaderEpoch - 2
	if epochBeforeGap < 0 {
		return end
	}
	var request kadm.OffsetForLeaderEpochRequest
	request.Add(*r.topic.Topic, r.partition.Partition, epochBeforeGap)
	response, err := r.client.admin.OffsetForLeaderEpoch(ctx, request)
	epoch, found := response[*r.topic.Topic][r.partition.Partition]
	if err != nil || !found || epoch.Err != nil || epoch.EndOffset < 0 {
		return end
	}
	// Only a fetch proves that the range has no records.
	records, next, err := r.fetch(ctx, epoch.EndOffset)
	if err != nil || next < end || (len(records) > 0 && records[0].Offset < end) {
		return end
	}
	return epoch.EndOffset
}

// partitionReader fetches from one partition without a consumer.
type partitionReader struct {
	client    *Client
	topic     *kmsg.MetadataResponseTopic
	partition kmsg.MetadataResponseTopicPartition
	committed bool
	markers   bool          // fetch also returns transaction markers
	wait      time.Duration // for which the broker may hold a fetch
	fetched   int           // bytes
}

// offsetsIn lists the offsets of the records that a consumer gets in a span, unless they cannot all be read.
func (r *partitionReader) offsetsIn(ctx context.Context, s span) (offsets []int64, complete bool, _ error) {
	for next := s.start; next < s.end; {
		if r.fetched > maxTailBytes {
			return nil, false, nil
		}
		records, after, err := r.fetch(ctx, next)
		if errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.OffsetOutOfRange) || errors.Is(err, kgo.ErrMaxDecompress) {
			return nil, false, nil
		}
		if err != nil || after <= next {
			return nil, false, err
		}
		for _, record := range records {
			if record.Offset < s.end {
				offsets = append(offsets, record.Offset)
			}
		}
		next = after
	}
	return offsets, true, nil
}

// fetch returns some records from an offset on, and the offset to go on with.
func (r *partitionReader) fetch(ctx context.Context, offset int64) (_ []*kgo.Record, next int64, _ error) {
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = r.partition.Partition, offset, batchBytes
	request := kmsg.NewPtrFetchRequest()
	request.Topics = []kmsg.FetchRequestTopic{
		{Topic: *r.topic.Topic, TopicID: r.topic.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{asked}},
	}
	request.MinBytes, request.MaxBytes, request.MaxWaitMillis = 1, batchBytes, int32(r.wait.Milliseconds())
	if r.committed {
		request.IsolationLevel = 1
	}
	if r.partition.Leader < 0 {
		return nil, offset, kerr.LeaderNotAvailable
	}
	response, err := request.RequestWith(ctx, r.client.kafka.Broker(int(r.partition.Leader)))
	if err != nil {
		return nil, offset, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return nil, offset, cmp.Or(kerr.ErrorForCode(response.ErrorCode), errors.New("the fetch response omits the partition"))
	}
	answer := &response.Topics[0].Partitions[0]
	r.fetched += len(answer.RecordBatches)
	found, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{
		Offset: offset, IsolationLevel: isolationLevel(r.committed), Topic: *r.topic.Topic, Partition: asked.Partition,
		KeepControlRecords: r.markers,
	}, answer, &recordbatch.Decompressor{MaxBytes: maxTailBytes}, nil)
	if errors.Is(found.Err, recordbatch.ErrDeferred) { // the batches before it had no record for a consumer
		return nil, next, nil
	}
	return found.Records, next, found.Err
}

func isolationLevel(committed bool) kgo.IsolationLevel {
	if committed {
		return kgo.ReadCommitted()
	}
	return kgo.ReadUncommitted()
}

package copier

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/migration/source"
	"github.com/cpnode/cpnode/internal/base/sleep"
)

const (
	// fetchBytes is shared by the fetchers. Each may ask for minFetchBytes regardless, and always gets one batch.
	fetchBytes, minFetchBytes = 8 << 20, 1 << 20
	fetchWait                 = 500 * time.Millisecond
	// tailPause lets records gather at the source between the fetches of a copy that has caught up.
	tailPause = 50 * time.Millisecond
	// checksEpochs is the version of Fetch from which on the source compares the epoch of the last fetched batch with its
	// log. So every fetch checks for truncation, as those of Kafka's own followers do.
	checksEpochs = 12

	earliest, latest = -2, -1 // timestamps of ListOffsets
)

// fetcher fetches the partitions that one broker of the source leads.
type fetcher struct {
	*Copier
	leader     int32
	fetchOrder fetchOrder
}

// run fetches until the leader has no partitions left. After an error it drops them all.
func (f *fetcher) run(ctx context.Context) {
	for {
		partitions, fetchers := f.ledBy(f.leader)
		if len(partitions) == 0 {
			return
		}
		ordered := f.fetchOrder.order(partitions, time.Now())
		share := f.shareFor(ordered)
		maxBytes := f.limitFetchBytes(max(fetchBytes/fetchers, minFetchBytes), share)
		if err := cmp.Or(f.fetch(ctx, ordered, maxBytes, share), ctx.Err()); err != nil {
			f.warn(ctx, err)
			drop(partitions...)
		}
	}
}

// shareFor returns the share of the rate limit that the backlog of a fetch gets; 1 if it has none.
func (f *fetcher) shareFor(partitions []*partition) float64 {
	if !slices.ContainsFunc(partitions, func(p *partition) bool { return p.inBacklog }) {
		return 1
	}
	return f.yielder.currentShare(time.Now())
}

// drop ends the attempts to copy the partitions. The Copier begins them again from the state.
func drop(partitions ...*partition) {
	for _, p := range partitions {
		p.dropped.Store(true)
	}
}

// Request implements kmsg.Requestor.
func (f *fetcher) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	client, err := f.config.Source.Client()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return client.Broker(int(f.leader)).Request(ctx, request)
}

func indexPartitions(partitions []*partition) source.ByPartition[*partition] {
	asked := make(source.ByPartition[*partition], 2*len(partitions))
	for _, p := range partitions {
		asked.Add(p.topic.Load(), p.log.Partition, p)
	}
	return asked
}

func fetchRequest(partitions []*partition, maxBytes int) *kmsg.FetchRequest {
	request := kmsg.NewPtrFetchRequest()
	request.MinBytes = 1
	request.MaxBytes = int32(maxBytes)
	request.MaxWaitMillis = int32(fetchWait.Milliseconds())
	for i, p := range partitions {
		if i == 0 || partitions[i-1].log.TopicID != p.log.TopicID {
			t := p.topic.Load()
			request.Topics = append(request.Topics, kmsg.FetchRequestTopic{Topic: t.TopicName, TopicID: t.Migration.SourceTopicID})
		}
		asked := kmsg.NewFetchRequestTopicPartition()
		asked.Partition = p.log.Partition
		asked.FetchOffset = p.next
		asked.PartitionMaxBytes = int32(maxBytes)
		asked.CurrentLeaderEpoch = p.leaderEpoch
		asked.LastFetchedEpoch = p.epoch
		topic := &request.Topics[len(request.Topics)-1]
		topic.Partitions = append(topic.Partitions, asked)
	}
	return request
}

// fetch sends one Fetch request, passes its records to the pipeline, and then pauses for as long as the rate limit demands.
func (f *fetcher) fetch(ctx context.Context, partitions []*partition, maxBytes int, backlogShare float64) error {
	response, err := fetchRequest(partitions, maxBytes).RequestWith(ctx, f)
	switch {
	case err != nil:
		return err
	case response.Version < checksEpochs:
		return errors.New("the source is older than Kafka 2.8")
	case response.ErrorCode != 0:
		return kerr.ErrorForCode(response.ErrorCode)
	}
	var outOfRange []*partition
	asked := indexPartitions(partitions)
	cost := 0
	behind := false
	for _, t := range response.Topics {
		for i := range t.Partitions {
			fetched := &t.Partitions[i]
			switch p := asked[source.Partition{Topic: t.Topic, TopicID: t.TopicID, Index: fetched.Partition}]; {
			case p == nil:
			case fetched.ErrorCode == kerr.OffsetOutOfRange.Code:
				outOfRange = append(outOfRange, p)
			default:
				bytes := f.handlePartition(ctx, p, fetched)
				if p.inBacklog {
					bytes = int(float64(bytes) / backlogShare)
				}
				cost += bytes
				behind = behind || p.next < fetched.HighWatermark
			}
		}
	}
	_, pause := f.limiter.Reserve(time.Now(), int64(cost)) // the time that the fetch took counts, up to fetchWait
	if !behind || cost == 0 {
		pause = max(pause, tailPause)
	}
	sleep.For(ctx, pause)
	return f.resolveOutOfRange(ctx, outOfRange)
}

// limitFetchBytes lowers the size of a fetch to a quarter second of a share of the rate. Larger bursts delay the broker's other writes.
func (f *fetcher) limitFetchBytes(bytes int, share float64) int {
	quarter := int(math.Ceil(float64(f.config.BytesPerSecond) * share / 4))
	return min(bytes, cmp.Or(quarter, bytes))
}

// handlePartition passes one partition of a response to the pipeline, and returns the bytes of its record batches.
func (f *fetcher) handlePartition(ctx context.Context, p *partition, fetched *kmsg.FetchResponseTopicPartition) (bytes int) {
	switch end := fetched.DivergingEpoch.EndOffset; {
	case fetched.ErrorCode != 0:
		f.warn(ctx, p.wrapError(kerr.ErrorForCode(fetched.ErrorCode)))
		drop(p)
	case end >= 0:
		f.send(ctx, p.truncated(end))
	default:
		for c := range p.cut(fetched, f.maxItems(), time.Now()) {
			bytes += c.bytes
			f.send(ctx, c)
		}
		f.fetchOrder.record(p, bytes, fetched.HighWatermark, time.Now())
	}
	return bytes
}

// send passes a chunk to the pipeline, and waits while that is full.
func (f *fetcher) send(ctx context.Context, c *chunk) {
	c.partition.pending.Add(1)
	if c.stop != nil {
		drop(c.partition)
	}
	select {
	case f.chunks <- c:
	case <-ctx.Done():
	}
}

// resolveOutOfRange handles the partitions that got OFFSET_OUT_OF_RANGE. If the source has deleted the next records, the copy skips
// them. If the source's log ends before the copy, it was truncated, and the copy stops.
func (f *fetcher) resolveOutOfRange(ctx context.Context, partitions []*partition) error {
	if len(partitions) == 0 {
		return nil
	}
	defer drop(partitions...)
	starts, err := f.listOffsets(ctx, partitions, earliest)
	if err != nil {
		return err
	}
	ends, err := f.listOffsets(ctx, partitions, latest)
	for _, p := range partitions {
		switch end, known := ends[p]; {
		case starts[p] > p.next:
			f.skip(ctx, p, starts[p])
		case known && end < p.next:
			f.send(ctx, p.truncated(end))
		default:
			f.warn(ctx, p.wrapError(kerr.OffsetOutOfRange))
		}
	}
	return err
}

// skip moves the copy's log start up to the source's, and reports the records that were never copied.
func (f *fetcher) skip(ctx context.Context, p *partition, logStart int64) {
	if p.next > 0 || !p.caughtUpAt.IsZero() { // otherwise the copy just begins there
		f.metrics.skipped.Add(float64(logStart - p.next))
		f.config.Logger.Warn("migration: the source has deleted records before they were copied",
			"topic", p.topic.Load().TopicName, "partition", p.log.Partition, "from", p.next, "to", logStart)
	}
	c := p.newChunk()
	c.logStart = logStart
	f.send(ctx, c)
}

// listOffsets asks the leader for an offset of each partition, and leaves out those that have an error.
func (f *fetcher) listOffsets(ctx context.Context, partitions []*partition, timestamp int64) (map[*partition]int64, error) {
	request := kmsg.NewPtrListOffsetsRequest()
	for i, p := range partitions {
		if i == 0 || partitions[i-1].log.TopicID != p.log.TopicID {
			request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{Topic: p.topic.Load().TopicName})
		}
		topic := &request.Topics[len(request.Topics)-1]
		topic.Partitions = append(topic.Partitions,
			kmsg.ListOffsetsRequestTopicPartition{Partition: p.log.Partition, CurrentLeaderEpoch: p.leaderEpoch, Timestamp: timestamp})
	}
	response, err := request.RequestWith(ctx, f)
	if err != nil {
		return nil, err
	}
	asked := indexPartitions(partitions)
	offsets := map[*partition]int64{}
	for _, t := range response.Topics {
		for _, listed := range t.Partitions {
			if listed.ErrorCode == 0 && listed.Offset >= 0 {
				offsets[asked[source.Partition{Topic: t.Topic, Index: listed.Partition}]] = listed.Offset
			}
		}
	}
	return offsets, nil
}

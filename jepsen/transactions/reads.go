package transactions

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/transactions/verify"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	readUncommitted, readCommitted int8 = 0, 1
	// stallPatience is how long the last stable offset may wait for transactions that have to time out.
	stallPatience = 30 * time.Second
	// endedPatience is how long it may wait for transactions that have ended.
	endedPatience = 5 * time.Second
)

// copyOf is the value of a copy, which ballast may follow. The copiers in other languages write the same.
func copyOf(txn string, partition int32, number string) []byte {
	return fmt.Appendf(nil, "%s %d %s ", txn, partition, number)
}

func decode(records []*kgo.Record) (all []verify.Record) {
	for _, r := range records {
		record := verify.Record{Offset: r.Offset, ProducerID: r.ProducerID, Epoch: r.ProducerEpoch}
		var key kmsg.ControlRecordKey
		if r.Attrs.IsControl() && key.ReadFrom(r.Key) == nil {
			record.Marker = map[kmsg.ControlRecordKeyType]verify.Marker{0: verify.Aborted, 1: verify.Committed}[key.Type]
		} else if _, err := fmt.Sscan(string(r.Value), &record.Txn, &record.Source.Partition, &record.Source.Number); err != nil {
			record.Txn = fmt.Sprintf("garbled %.40q", r.Value)
		}
		all = append(all, record)
	}
	return all
}

// fetch sends one request, and returns what a consumer takes from the response. Markers are kept with readUncommitted.
func (c *conn) fetch(ctx context.Context, t topic, partition int32, from int64, isolation int8, maxBytes int32) (verify.Read, error) {
	request, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, from, maxBytes
	request.IsolationLevel, request.Topics =
		isolation, []kmsg.FetchRequestTopic{{Topic: t.name, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	response, err := request.RequestWith(ctx, c)
	if err != nil || len(response.Topics) == 0 {
		return verify.Read{}, errors.Join(errors.New("no response for the partition"), err)
	}
	options := kgo.ProcessFetchPartitionOpts{Offset: from, KeepControlRecords: isolation == readUncommitted}
	if isolation == readCommitted {
		options.IsolationLevel = kgo.ReadCommitted()
	}
	fetched, next := kgo.ProcessFetchPartition(options, &response.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	return verify.Read{Log: logName(t.name, partition), Reader: "a fetch at " + c.addr,
		From: from, Next: next, Records: decode(fetched.Records), At: now()}, fetched.Err
}

// latest is the high watermark, or with readCommitted the last stable offset.
func (c *conn) latest(ctx context.Context, t topic, partition int32, isolation int8) (int64, error) {
	request, p := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp = partition, -1
	request.IsolationLevel, request.Topics =
		isolation, []kmsg.ListOffsetsRequestTopic{{Topic: t.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	response, err := request.RequestWith(ctx, c)
	if err != nil {
		return 0, err
	}
	listed := response.Topics[0].Partitions[0]
	return listed.Offset, kerr.ErrorForCode(listed.ErrorCode)
}

func (c *conn) highWatermark(ctx context.Context, t topic, partition int32) (offset int64) {
	must.Retry(ctx, "the high watermark", func() { offset = must.Get(c.latest(ctx, t, partition, readUncommitted)) })
	return offset
}

func (r *round) read(read verify.Read) {
	r.record(func(h *verify.History) { h.Reads = append(h.Reads, read) })
}

// awaitStable waits until the last stable offsets have reached the present high watermarks, and records a stall otherwise.
func (r *round) awaitStable(ctx context.Context, t topic, patience time.Duration) error {
	c := r.anyBroker()
	defer c.close()
	for partition := range t.partitions {
		wait := verify.Wait{Log: logName(t.name, partition), Want: c.highWatermark(ctx, t, partition)}
		stalled := localcluster.Within(ctx, patience, "the last stable offset", func() (bool, error) {
			must.Retry(ctx, "the last stable offset", func() { wait.Stable = must.Get(c.latest(ctx, t, partition, readCommitted)) })
			return wait.Stable >= wait.Want, nil
		})
		must.Do(ctx.Err())
		r.record(func(h *verify.History) { h.Waits = append(h.Waits, wait) })
		if stalled != nil {
			return stalled
		}
	}
	return nil
}

// readFromEachOffset fetches once from each offset of a partition on each broker.
func (r *round) readFromEachOffset(ctx context.Context, t topic, partition int32) {
	for _, addr := range r.KafkaAddrs() {
		c := r.connect(addr)
		defer c.close()
		for from := range c.highWatermark(ctx, t, partition) {
			must.Retry(ctx, "a fetch", func() { r.read(must.Get(c.fetch(ctx, t, partition, from, readCommitted, 1<<20))) })
		}
	}
}

// readLogs reads a topic from each broker at both isolation levels.
func (r *round) readLogs(ctx context.Context, t topic) {
	for _, b := range r.brokers {
		c := r.connect(b.Addr)
		defer c.close()
		for partition := range t.partitions {
			log := verify.Log{Name: logName(t.name, partition), Broker: b.Node}
			c.scan(ctx, t, partition, readUncommitted, func(read verify.Read) { log.Records = append(log.Records, read.Records...) })
			r.record(func(h *verify.History) { h.Logs = append(h.Logs, log) })
			c.scan(ctx, t, partition, readCommitted, r.read)
		}
	}
}

func (c *conn) scan(ctx context.Context, t topic, partition int32, isolation int8, each func(verify.Read)) {
	var from, end int64
	must.Retry(ctx, "the end of "+t.name, func() { end = must.Get(c.latest(ctx, t, partition, isolation)) })
	for from < end {
		must.Retry(ctx, "records of "+logName(t.name, partition), func() {
			read := must.Get(c.fetch(ctx, t, partition, from, isolation, 1<<20))
			must.Hold(read.Next > from, "%s returns nothing at offset %d of %d", c.addr, from, end)
			each(read)
			from = read.Next
		})
	}
}

// stableOffsets fetches a group's offsets of the source with require_stable.
func (r *round) stableOffsets(ctx context.Context, group string) (map[int32]int64, error) {
	finder := r.anyBroker()
	defer finder.close()
	c, err := finder.coordinator(ctx, group)
	if err != nil {
		return nil, err
	}
	defer c.close()
	asked := kmsg.OffsetFetchRequestTopic{Topic: r.source.name}
	for partition := range r.source.partitions {
		asked.Partitions = append(asked.Partitions, partition)
	}
	response, err := (&kmsg.OffsetFetchRequest{Group: group,
		Topics: []kmsg.OffsetFetchRequestTopic{asked}, RequireStable: true}).RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	offsets, err := map[int32]int64{}, kerr.ErrorForCode(response.ErrorCode)
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			offsets[p.Partition], err = max(p.Offset, 0), errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return offsets, err
}

// startReaders reads the sink with read_committed while it is written. The result stops that, and is idempotent.
func (r *round) startReaders(ctx context.Context) (stop func()) {
	consumer := r.newClient(kgo.ConsumeTopics(r.sink.name), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.MetadataMinAge(250*time.Millisecond), kgo.FetchMaxWait(time.Second))
	ctx, cancel := context.WithCancel(ctx)
	var readers sync.WaitGroup
	readers.Go(func() { r.follow(ctx, consumer) })
	readers.Go(func() {
		for sleep.For(ctx, 100*time.Millisecond+r.rest) == nil {
			r.readAtRandom(ctx)
		}
	})
	return func() {
		cancel()
		readers.Wait()
	}
}

func (r *round) follow(ctx context.Context, consumer *kgo.Client) {
	defer consumer.Close()
	next := map[int32]int64{}
	for ctx.Err() == nil {
		consumer.PollFetches(ctx).EachPartition(func(p kgo.FetchTopicPartition) {
			if len(p.Records) == 0 {
				return
			}
			from := next[p.Partition]
			next[p.Partition] = p.Records[len(p.Records)-1].Offset + 1
			r.read(verify.Read{Log: logName(p.Topic, p.Partition), Reader: "the consumer",
				From: from, Next: next[p.Partition], Records: decode(p.Records), At: now()})
			r.count(liveReads)
		})
	}
}

// readAtRandom fetches a little from any broker, half of the time near the end. Faults may fail it.
func (r *round) readAtRandom(ctx context.Context) {
	c, partition := r.anyBroker(), rand.N(r.sink.partitions)
	defer c.close()
	end, err := c.latest(ctx, r.sink, partition, readUncommitted)
	if err != nil || end == 0 {
		return
	}
	back := []int64{end, min(end, 20)}[rand.N(2)]
	if read, err := c.fetch(ctx, r.sink, partition, end-1-rand.N(back), readCommitted, 1+rand.N[int32](16<<10)); err == nil {
		r.read(read)
		r.count(randomReads)
	}
}

package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/internal/kafka/topicname"
)

const (
	// batchBytes is within Kafka's default max.message.bytes.
	batchBytes = 1_000_000
	// minBatchBytes is the least that the client library takes.
	minBatchBytes = 512
	// A response takes as long as an upload to the object store, so throughput comes from the records in flight.
	bufferedBytes, bufferedRecords = 64 << 20, 250_000
	// Upper bounds of what the format adds to a batch of one record, and to each header.
	batchOverhead, headerOverhead = 128, 10
)

// Codecs are the compression types by Kafka's names.
var Codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

// ProduceOptions say what to write, and where.
type ProduceOptions struct {
	Input
	Topic       string
	Partition   *int32        // of all records, whatever their lines name; -1: by the key's hash, as the Java client does
	Compression string        // empty: none, but gzip for a record that is too large for a batch
	Timeout     time.Duration // for which records may wait without any being acknowledged
}

// Produced is what the brokers have acknowledged.
type Produced struct {
	Topic      string              `json:"topic"`
	Records    int64               `json:"records"`
	Failed     int64               `json:"failed"`
	Partitions []ProducedPartition `json:"partitions"`
}

// ProducedPartition is the part of one partition. Other producers' records may lie between its offsets.
type ProducedPartition struct {
	Partition   int32 `json:"partition"`
	Records     int64 `json:"records"`
	FirstOffset int64 `json:"first_offset"`
	LastOffset  int64 `json:"last_offset"`
}

// Produce writes the records of from, and stops reading at the first that fails. Unless the result is nil, it counts
// what was written, also with an error. If ctx ends, the records that were read are still delivered.
func (c *Client) Produce(ctx context.Context, from io.Reader, o ProduceOptions) (*Produced, error) {
	return c.produce(ctx, o, func(in *Input, send func(int64, *kgo.Record) bool) error { return in.each(from, send) })
}

// noLine is the line number of a record that does not come from an input.
const noLine = 0

// recordSource calls send for each record with the number of its line, until send returns false.
type recordSource func(in *Input, send func(line int64, r *kgo.Record) bool) error

func (c *Client) produce(ctx context.Context, o ProduceOptions, source recordSource) (*Produced, error) {
	p, err := c.newProducer(ctx, o)
	if err != nil {
		return nil, err
	}
	defer p.batched.Close()
	defer p.single.Close()
	delivery, cancel := afterInterrupt(ctx)
	defer cancel()
	p.stalled = time.AfterFunc(math.MaxInt64, func() { p.stop(); cancel() })
	defer p.stalled.Stop()
	read := make(chan error, 1)
	go func() { // a read cannot be interrupted, so nobody waits for this
		read <- source(&p.Input, func(line int64, r *kgo.Record) bool { return p.send(delivery, line, r) })
	}()
	select {
	case err = <-read:
	case <-p.stopped.Done():
		err = ctx.Err()
	}
	p.stop()
	p.sending.Lock()
	defer p.sending.Unlock()
	_ = p.batched.Flush(delivery) // the result counts what is left
	result, failure := p.result()
	return result, cmp.Or(failure, err)
}

type producer struct {
	ProduceOptions
	// A record that is larger than a batch goes alone, so that the broker decides on its size.
	batched, single *kgo.Client
	batchBytes      int
	placement       *placement
	stopped         context.Context
	stop            context.CancelFunc
	sending         sync.Mutex // held while a record is handed over

	mu            sync.Mutex
	partitions    map[int32]ProducedPartition
	sent, pending int64
	stalled       *time.Timer // the library's own timeout would count from a record's timestamp, which may be old
	failedLine    int64       // the first
	failure       error
}

func (c *Client) newProducer(ctx context.Context, o ProduceOptions) (*producer, error) {
	options := []kgo.Opt{kgo.DefaultProduceTopic(o.Topic), kgo.RecordPartitioner(partitioner{}),
		kgo.MaxBufferedRecords(bufferedRecords),
		kgo.AllowIdempotentProduceCancellation(), kgo.StopProducerOnDataLossDetected()}
	var named []int32
	if o.Partition != nil && *o.Partition != anyPartition {
		named = []int32{*o.Partition}
	}
	t, err := c.topicAcrossFailover(ctx, o.Topic, "write", true, named...)
	if err != nil {
		return nil, err
	}
	o.config, o.placesAll = c.configOf(ctx, t), o.Partition != nil
	p := &producer{ProduceOptions: o, batchBytes: o.config.batchLimit(), partitions: map[int32]ProducedPartition{}}
	p.Input.partitions = len(t.Partitions)
	p.placement = newPlacement(o.Topic, len(t.Partitions), o.Warn)
	p.placement.warnedHash = o.KeepPartitions // it was asked for
	if p.batched, err = c.another(append(options, kgo.ProducerBatchMaxBytes(int32(p.batchBytes)),
		kgo.ProducerBatchCompression(Codecs[cmp.Or(o.Compression, "none")]), kgo.MaxBufferedBytes(bufferedBytes))...); err != nil {
		return nil, err
	}
	// max.message.bytes applies to the compressed batch, and gzip is the codec that every client reads.
	if p.single, err = c.another(append(options, kgo.ProducerBatchCompression(Codecs[cmp.Or(o.Compression, "gzip")]),
		kgo.ProducerBatchMaxBytes(maxRecordBytes+batchBytes), kgo.ProducerLinger(0))...); err != nil {
		p.batched.Close()
		return nil, err
	}
	p.stopped, p.stop = context.WithCancel(ctx)
	return p, nil
}

func (p *producer) send(ctx context.Context, line int64, r *kgo.Record) bool {
	p.sending.Lock()
	defer p.sending.Unlock()
	alone := p.sizeOf(r) > p.batchBytes
	if alone && p.batched.Flush(ctx) != nil || p.stopped.Err() != nil { // the flush keeps the order
		return false
	}
	p.mu.Lock()
	p.sent, p.pending = p.sent+1, p.pending+1
	if p.pending == 1 {
		p.stalled.Reset(p.Timeout)
	}
	p.mu.Unlock()
	counted := func(r *kgo.Record, err error) { p.count(line, r, err) }
	if p.Partition != nil {
		r.Partition = *p.Partition
	} else {
		p.placement.place(line, r)
	}
	if alone {
		p.single.Produce(ctx, r, counted)
		return p.single.Flush(ctx) == nil
	}
	p.batched.Produce(ctx, r, counted)
	return true
}

// sizeOf is at least that of a batch with this record alone.
func (p *producer) sizeOf(r *kgo.Record) int {
	n := batchOverhead + len(p.Topic) + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += headerOverhead + len(h.Key) + len(h.Value)
	}
	return n
}

func (p *producer) count(line int64, r *kgo.Record, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pending--; p.pending == 0 {
		p.stalled.Stop()
	} else {
		p.stalled.Reset(p.Timeout)
	}
	if err != nil {
		if !errors.Is(err, context.Canceled) && (p.failure == nil || line < p.failedLine) {
			p.failedLine, p.failure = line, err
		}
		p.stop()
		return
	}
	sum, ok := p.partitions[r.Partition]
	if !ok {
		sum = ProducedPartition{Partition: r.Partition, FirstOffset: r.Offset}
	}
	sum.Records, sum.LastOffset = sum.Records+1, r.Offset
	p.partitions[r.Partition] = sum
}

func (p *producer) result() (*Produced, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := &Produced{Topic: p.Topic, Partitions: []ProducedPartition{}}
	for _, partition := range slices.Sorted(maps.Keys(p.partitions)) {
		all.Partitions = append(all.Partitions, p.partitions[partition])
		all.Records += p.partitions[partition].Records
	}
	all.Failed = p.sent - all.Records
	err := denied(p.failure, "write", p.Topic, "")
	switch {
	case all.Failed == 0:
		return all, nil
	case err == nil:
		return all, errors.New("the brokers did not acknowledge all records in time; those that failed may or may not be written")
	case errors.Is(p.failure, kerr.TopicAuthorizationFailed) && p.Topic == topicname.Schemas:
		err = fmt.Errorf("%w, and with a schema registry also alter on the cluster", err)
	case errors.Is(err, kerr.MessageTooLarge):
		err = review.Noticef(review.BatchTooLarge, "%s: its batch exceeds max.message.bytes of topic %s",
			kerr.MessageTooLarge.Message, p.Topic)
	case errors.Is(err, kerr.InvalidRecord):
		err = fmt.Errorf("%w (%s)", err, p.config.recordRules())
	}
	if p.failedLine == noLine {
		return all, err
	}
	return all, fmt.Errorf("line %d: %w", p.failedLine, err)
}

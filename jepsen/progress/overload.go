package progress

import (
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/jepsen/progress/verify"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	bucketRate  = 4_000_000 // bytes per second
	offeredRate = 10 * bucketRate

	bulkProducers   = 4
	bulkPartitions  = 12
	bulkRecordBytes = 100_000

	// overloadWarmUp lets the queues fill and the first time-outs pass. Objects are acknowledged whole, so
	// overloadMeasured has to span many of them.
	overloadWarmUp   = 30 * time.Second
	overloadMeasured = 60 * time.Second
)

// overload offers the bucket ten times what it takes. Small writes must go on meanwhile.
func (r *running) overload(ctx context.Context, e *verify.Episode) {
	topic := fmt.Sprint("bulk-", len(r.results))
	r.createTopic(ctx, topic, bulkPartitions, nil)
	b := &bulk{topic: topic, noise: make([]byte, 16<<20), ends: map[int32]int64{}}
	must.Get(rand.Read(b.noise))
	e.Want = verify.Expectation{Reaction: verify.NothingMoves, NoHealthyBucket: true}
	r.play(ctx, e, func() {
		narrow := s3sim.S3Latency()
		narrow.UploadBytesPerSecond = bucketRate
		r.Bucket.SetLatency(narrow)
		defer r.Bucket.SetLatency(s3sim.S3Latency())
		e.Fault.Begin = r.now()
		defer func() { e.Fault.End = r.now() }()
		e.Overload = r.offer(ctx, b)
	})
	r.checkBulkEnds(ctx, b)
	must.Get(r.admin.DeleteTopic(ctx, topic))
}

// offer runs the producers, and measures what is acknowledged after the warm-up.
func (r *running) offer(ctx context.Context, b *bulk) *verify.Overload {
	var producers sync.WaitGroup
	defer producers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for range bulkProducers {
		client := r.connect()
		producers.Go(func() { b.produce(ctx, client) })
	}
	must.Sleep(ctx, overloadWarmUp)
	begin := r.now()
	before := b.acknowledgedBytes()
	first := r.Bucket.Stats()
	must.Sleep(ctx, overloadMeasured)
	measured := verify.Span{Begin: begin, End: r.now()}
	acknowledged := b.acknowledgedBytes() - before
	last := r.Bucket.Stats()
	// The differences tell an idle bucket from uploads that were given up, and from objects that were stored in vain.
	r.Say("  the bucket could take %.0f MB: uploads of %d MB began, %d MB were stored, and %d MB acknowledged",
		bucketRate*overloadMeasured.Seconds()/1e6, (last.PutBytes-first.PutBytes)/1e6, (last.StoredBytes-first.StoredBytes)/1e6,
		acknowledged/1e6)
	return &verify.Overload{Measured: measured, BytesPerSecond: bucketRate, Acknowledged: acknowledged}
}

// checkBulkEnds requires the partitions to reach as far as was acknowledged. Reading them would take the processors from the nodes.
func (r *running) checkBulkEnds(ctx context.Context, b *bulk) {
	b.mu.Lock()
	defer b.mu.Unlock()
	must.Retry(ctx, "the end offsets of "+b.topic, func() {
		ends := must.Get(r.admin.ListEndOffsets(ctx, b.topic))
		for partition, want := range b.ends {
			end, _ := ends.Lookup(b.topic, partition)
			must.Hold(end.Offset >= want, "%s: partition %d ends at %d, not at %d", verify.Lost, partition, end.Offset, want)
		}
	})
}

// bulk is the load of an overload.
type bulk struct {
	topic string
	noise []byte // the values are parts of it, so that they do not compress and waiting records take no memory

	mu    sync.Mutex
	bytes int64           // acknowledged
	ends  map[int32]int64 // after the last acknowledged offset, by partition
}

// produce offers a producer's share of offeredRate, until its buffer is full.
func (b *bulk) produce(ctx context.Context, client *kgo.Client) {
	defer client.Close()
	const tick = 100 * time.Millisecond
	const recordsPerTick = offeredRate / bulkProducers / bulkRecordBytes / int(time.Second/tick)
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for ctx.Err() == nil {
		<-ticker.C
		for range recordsPerTick {
			from := mathrand.IntN(len(b.noise) - bulkRecordBytes)
			client.Produce(ctx, &kgo.Record{Topic: b.topic, Value: b.noise[from : from+bulkRecordBytes]}, b.count)
		}
	}
}

func (b *bulk) count(record *kgo.Record, err error) {
	if err != nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.bytes += int64(len(record.Value))
	b.ends[record.Partition] = max(b.ends[record.Partition], record.Offset+1)
}

func (b *bulk) acknowledgedBytes() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.bytes
}

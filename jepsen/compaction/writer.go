package compaction

import (
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/compaction/verify"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	hotKeys            = 40
	transactionTimeout = 10 * time.Second
	writePause         = 150 * time.Millisecond
)

func (r *round) newClient(options ...kgo.Opt) *kgo.Client {
	const pause = 200 * time.Millisecond
	return must.Get(kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(r.KafkaAddrs()...), kgo.MetadataMinAge(pause),
		kgo.RetryBackoffFn(func(int) time.Duration { return pause })}, options...)...))
}

// writer is a producer, for one goroutine.
type writer struct {
	*round
	client      *kgo.Client
	transaction string // the open one
}

// newWriter retries for ever. It is transactional if it has an id.
func (r *round) newWriter(id string, codec kgo.CompressionCodec) *writer {
	options := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(codec), kgo.UnknownTopicRetries(-1)}
	if id != "" {
		options = append(options, kgo.TransactionalID(r.name+"-"+id), kgo.TransactionTimeout(transactionTimeout))
	}
	return &writer{round: r, client: r.newClient(options...)}
}

func (p partition) update(key string, value []byte) *kgo.Record {
	return &kgo.Record{Topic: p.topic, Partition: p.index, Key: append([]byte{}, key...), Value: value}
}

func digest(r *kgo.Record) uint32 {
	return crc32.ChecksumIEEE(fmt.Append(nil, r.Key, r.Key == nil, r.Value,
		r.Value == nil, r.Headers, r.Timestamp.UnixMilli(), r.Attrs.TimestampType()))
}

// write gives each record its ID in a header, since a tombstone has no value.
func (w *writer) write(ctx context.Context, records ...*kgo.Record) error {
	ids := map[*kgo.Record]int{}
	w.record(func(h *verify.History) {
		for _, r := range records {
			ids[r], r.Timestamp = len(h.Writes), time.Now().Truncate(time.Millisecond)
			r.Headers = []kgo.RecordHeader{{Key: "id", Value: fmt.Append(nil, ids[r])}}
			h.Writes = append(h.Writes, verify.Write{Log: partition{topic: r.Topic, index: r.Partition}.String(), Key: string(r.Key),
				Tombstone: r.Value == nil, Digest: digest(r), Offset: verify.Unknown, Sent: r.Timestamp, Transaction: w.transaction})
		}
	})
	ctx, cancel := context.WithTimeout(ctx, passPatience)
	defer cancel()
	defer kafka.CloseWhenDone(ctx, w.client.Close)() // nothing else ends the retries of an idempotent producer
	results := w.client.ProduceSync(ctx, records...)
	w.record(func(h *verify.History) {
		for _, result := range results {
			if result.Err == nil {
				h.Writes[ids[result.Record]].Offset = result.Record.Offset
			}
		}
	})
	return results.FirstErr()
}

// begin opens a transaction with records. It adds one for the unmarked topic, where the outcome can be read later.
func (w *writer) begin(ctx context.Context, records ...*kgo.Record) error {
	if err := w.client.BeginTransaction(); err != nil {
		return err
	}
	w.transaction = fmt.Sprint(rand.Uint64())
	return w.write(ctx, append(records, w.logs[oldLog].update("transaction", []byte(w.transaction)))...)
}

func (w *writer) end(ctx context.Context, commit kgo.TransactionEndTry) error {
	t := verify.Transaction{CommitSent: time.Now()}
	err := w.client.EndTransaction(ctx, commit)
	t.Acknowledged = err == nil
	if commit {
		w.record(func(h *verify.History) { h.Transactions[w.transaction] = t })
	}
	return err
}

// randomRecords are for one or two logs. Some keys are empty or never written again, some values empty or too large to go inline.
func (r *round) randomRecords() (records []*kgo.Record) {
	for range 1 + rand.N(2) {
		p := r.logs[rand.N(len(r.loadedLogs()))]
		for range 1 + rand.N(6) {
			key, value := fmt.Sprint("key-", rand.N(hotKeys)), fmt.Appendf(nil, "%0*d", rand.N(200), rand.Int())
			switch n := rand.N(100); {
			case n < 1:
				key = ""
			case n < 4:
				key = fmt.Sprint("once-", rand.Int())
			}
			switch n := rand.N(100); {
			case n < 20:
				value = nil
			case n < 22:
				value = []byte{}
			case n < 26:
				value = kafka.Ballast(kafka.LargeBytes)
			}
			records = append(records, p.update(key, value))
		}
	}
	return records
}

// randomTransaction commits, aborts, or stays open across some passes first.
func (w *writer) randomTransaction(ctx context.Context) error {
	if err := w.begin(ctx, w.randomRecords()...); err != nil {
		return err
	}
	if rand.N(20) == 0 {
		sleep.For(ctx, rand.N(3*time.Second))
	}
	return w.end(ctx, rand.N(3) > 0)
}

// keepWriting replaces a producer that fails. Its transaction is aborted by the next one.
func (r *round) keepWriting(ctx, running context.Context, id string, codec kgo.CompressionCodec) {
	for running.Err() == nil {
		w := r.newWriter(id, codec)
		var err error
		for err == nil && sleep.For(running, rand.N(2*writePause)) == nil {
			if id == "" {
				err = w.write(ctx, r.randomRecords()...)
			} else {
				err = w.randomTransaction(ctx)
			}
		}
		w.client.Close()
		if err != nil {
			r.count("producers replaced", 1)
		}
	}
}

// startLoad returns what stops it, once the writes under way have ended.
func (r *round) startLoad(ctx context.Context) (stop func()) {
	running, cancel := context.WithCancel(ctx)
	var clients sync.WaitGroup
	for _, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression()} {
		clients.Go(func() { r.keepWriting(ctx, running, "", codec) })
	}
	clients.Go(func() { r.keepWriting(ctx, running, "lz4", kgo.Lz4Compression()) })
	clients.Go(func() { r.keepWriting(ctx, running, "zstd", kgo.ZstdCompression()) })
	for _, n := range r.Nodes {
		clients.Go(func() { r.keepScanning(running, n) })
	}
	clients.Go(func() { r.keepConsuming(running) })
	return func() {
		cancel()
		clients.Wait()
	}
}

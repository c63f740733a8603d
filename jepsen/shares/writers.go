package shares

import (
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/kafka"
)

// poison is the value of a record that no member can process.
const poison = "poison"

// writeTimeout bounds one attempt. The logs at the end say what was written, so outcomes do not matter.
const writeTimeout = 3 * time.Second

// newRecord goes by the bucket one time in ten, and inline otherwise.
func newRecord(p partition) *kgo.Record {
	record := &kgo.Record{Topic: p.topic, Partition: p.index, Key: fmt.Append(nil, mathrand.N(10)), Value: []byte(rand.Text())}
	if mathrand.N(100) == 0 {
		record.Value = []byte(poison)
	}
	if mathrand.N(10) == 0 {
		record.Headers = []kgo.RecordHeader{{Key: "ballast", Value: kafka.Ballast(kafka.LargeBytes)}}
	}
	return record
}

func (r *round) write(ctx context.Context) {
	client := r.connect(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxBufferedRecords(200))
	defer client.Close()
	for sleep.For(ctx, r.writeEvery) == nil {
		for _, p := range r.partitions {
			for range 1 + mathrand.N(2) {
				client.TryProduce(context.WithoutCancel(ctx), newRecord(p), nil)
			}
		}
	}
	flushing, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer cancel()
	_ = client.Flush(flushing) // so that no record arrives after the lag has reached 0
}

// writeTransactions aborts every other transaction. After an error a new client fences the old one.
func (r *round) writeTransactions(ctx context.Context) {
	for ctx.Err() == nil {
		client := r.connect(kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.TransactionalID(r.name), kgo.TransactionTimeout(writeTimeout))
		for sleep.For(ctx, 300*time.Millisecond) == nil && r.transact(ctx, client) == nil {
			continue
		}
		client.Close()
	}
}

func (r *round) transact(ctx context.Context, client *kgo.Client) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout)
	defer cancel()
	defer kafka.CloseWhenDone(ctx, client.Close)() // an idempotent producer outlasts its context
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	var records []*kgo.Record
	for range 4 {
		records = append(records, newRecord(r.partitions[mathrand.N(len(r.history.Complete))]))
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	return client.EndTransaction(ctx, kgo.TransactionEndTry(mathrand.N(2) == 0))
}

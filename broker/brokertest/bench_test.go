package brokertest_test

import (
	"context"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/broker/brokertest"
)

// bootstrapOf is the broker to measure: another one with KAFKA_BOOTSTRAP, to compare.
func bootstrapOf(b *testing.B) string {
	if other := os.Getenv("KAFKA_BOOTSTRAP"); other != "" {
		return other
	}
	return brokertest.Start(b)
}

const recordBytes = 1 << 10

// filled is a topic of ten partitions with so many records, and a client of it.
func filled(b *testing.B, records int) (*kgo.Client, string, string) {
	bootstrap, topic := bootstrapOf(b), fmt.Sprintf("bench-%d-%d", os.Getpid(), records)
	c, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.MaxBufferedRecords(100_000))
	require.NoError(b, err)
	b.Cleanup(c.Close)
	_, _ = kadm.NewClient(c).DeleteTopic(b.Context(), topic)
	_, err = kadm.NewClient(c).CreateTopic(b.Context(), 10, 1, nil, topic)
	require.NoError(b, err)
	return c, bootstrap, topic
}

func produce(b *testing.B, c *kgo.Client, records int) {
	value := make([]byte, recordBytes)
	for range records {
		c.Produce(context.Background(), &kgo.Record{Value: value}, func(_ *kgo.Record, err error) {
			if err != nil {
				b.Error(err)
			}
		})
	}
	require.NoError(b, c.Flush(b.Context()))
}

// BenchmarkProduce writes records of 1 KiB with acks=all to ten partitions.
func BenchmarkProduce(b *testing.B) {
	c, _, _ := filled(b, b.N)
	b.SetBytes(recordBytes)
	b.ResetTimer()
	produce(b, c, b.N)
}

// BenchmarkConsume reads them from the beginning.
func BenchmarkConsume(b *testing.B) {
	c, bootstrap, topic := filled(b, b.N)
	produce(b, c, b.N)
	consumer, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	require.NoError(b, err)
	b.Cleanup(consumer.Close)
	b.SetBytes(recordBytes)
	b.ResetTimer()
	for read := 0; read < b.N; {
		fetches := consumer.PollFetches(b.Context())
		require.NoError(b, fetches.Err())
		read += fetches.NumRecords()
	}
}

// BenchmarkStart is how long a test waits for a broker of its own.
func BenchmarkStart(b *testing.B) {
	for b.Loop() {
		brokertest.Start(b) // it ends with the benchmark
	}
}

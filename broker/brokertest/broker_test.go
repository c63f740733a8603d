package brokertest_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/broker/brokertest"
)

func client(t *testing.T, bootstrap string, options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(strings.Split(bootstrap, ",")...),
		kgo.AllowAutoTopicCreation(), kgo.MetadataMinAge(50 * time.Millisecond),
	}, options...)...)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// consume is the values of so many records of a topic from its beginning on, with their offsets.
func consume(t *testing.T, bootstrap, topic string, records int) (values []string) {
	c := client(t, bootstrap, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	for ctx := within(t, 30*time.Second); len(values) < records; {
		fetches := c.PollFetches(ctx)
		require.NoError(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, fmt.Sprintf("%d %s", r.Offset, r.Value)) })
	}
	return values
}

func TestEveryCodecIsReadAsItWasWritten(t *testing.T) {
	bootstrap := brokertest.Start(t)
	var want []string
	for name, codec := range map[string]kgo.CompressionCodec{
		"none":   kgo.NoCompression(),
		"gzip":   kgo.GzipCompression(),
		"snappy": kgo.SnappyCompression(),
		"lz4":    kgo.Lz4Compression(),
		"zstd":   kgo.ZstdCompression(),
	} {
		c := client(t, bootstrap, kgo.DefaultProduceTopic("orders"), kgo.ProducerBatchCompression(codec))
		for i := range 100 {
			value := fmt.Sprintf("%s %d, and again the same words, the same words", name, i)
			want = append(want, fmt.Sprintf("%d %s", len(want), value))
			require.NoError(t, c.ProduceSync(within(t, 30*time.Second), kgo.StringRecord(value)).FirstErr())
		}
	}
	require.Equal(t, want, consume(t, bootstrap, "orders", len(want)))
}

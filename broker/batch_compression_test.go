package broker

import (
	"slices"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/memory"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// snappyBatch has one record of so many zeros.
func snappyBatch(size int, change func(*kmsg.RecordBatch)) recordbatch.Batch {
	return batchtest.Of(1, func(b *kmsg.RecordBatch) {
		r := kmsg.Record{Value: make([]byte, size)}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.Attributes, b.Records = 2, snappy.Encode(nil, r.AppendTo(nil))
		if change != nil {
			change(b)
		}
	})
}

func storedBatch(l line, topic string) recordbatch.Batch {
	b, _, _ := recordbatch.Cut(fetched(l.ask(fetchFrom(topic, 0, 0, patience))).RecordBatches)
	return b
}

func TestBatchesAreStoredWithTheCodecOfTheirTopic(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		l, sent := dialLine(t, b.addr), snappyBatch(5000, ofProducer(7, 0))
		for name, codec := range map[string]string{
			"producer": "snappy", "uncompressed": "none", "gzip": "gzip", "snappy": "snappy", "lz4": "lz4", "zstd": "zstd",
		} {
			b.addTopicWith(t, name, map[string]string{"compression.type": name, "compression.gzip.level": "9"})
			for range 2 { // the second is a duplicate
				result := l.produce(name, sent)
				require.Equal(t, [2]int64{}, [2]int64{int64(result.ErrorCode), result.BaseOffset}, name)
			}
			stored := storedBatch(l, name)
			require.Equal(t, codec, stored.Codec())
			require.EqualValues(t, 7, stored.ProducerID())
			require.Equal(t, codec == "snappy", slices.Equal(sent[recordbatch.HeaderBytes:], stored[recordbatch.HeaderBytes:]), name)
		}
	})
}

func TestClientsAreBilledForTheBytesThatTheySent(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startZones(t, func(c *Config) { c.ListenerZones, c.InlineMaxBytes, c.InlineBudgetBytes = "PLAINTEXT:z9", 0, 0 })
		_, err := kadm.NewClient(p.client(t)).CreateTopic(t.Context(), 1, -1,
			map[string]*string{"compression.type": new("uncompressed")}, "plain")
		require.NoError(t, err)
		l, sent := dialLine(t, p.direct[0]), snappyBatch(5000, nil)
		require.Zero(t, l.produce("plain", sent).ErrorCode)
		flows := p.brokers[0].Flows()
		require.EqualValues(t, len(sent), flows.Total.CrossZone)
		require.EqualValues(t, len(sent), flows.Clients[0].Produced)
		require.EqualValues(t, len(storedBatch(l, "plain")), flows.Total.Bucket)
	})
}

func TestRecompressedBatchesAreBounded(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t, func(_ *raftnode.Config, c *Config) { c.MaxRequestBytes = 2 << 20 })
		b.addTopicWith(t, "orders", map[string]string{"compression.type": "uncompressed", "max.message.bytes": "900000"})
		l, large := dialLine(t, b.addr), snappyBatch(800_000, nil)
		require.Equal(t, kerr.MessageTooLarge.Code, l.produce("orders", snappyBatch(900_000, nil)).ErrorCode)
		var codes []int16
		for _, result := range produced(l.ask(producing("orders", -1, large, large, large))) {
			codes = append(codes, result.ErrorCode)
		}
		require.Equal(t, []int16{0, 0, kerr.RequestTimedOut.Code}, codes)
	})
}

func TestRecompressionTakesRequestMemory(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		pool, config := memory.NewPool(64<<20), map[string]string{"compression.type": "uncompressed"}
		a := recordLimits{maxBytes: 1 << 20, maxDecompressed: 1 << 20, ahead: forever, behind: forever}
		sent, problem := a.checkBatch(snappyBatch(100_000, nil), 9, time.Now())
		require.Nil(t, problem)
		p := &produceCall{broker: &Broker{}, call: &call{lease: pool.Lease(new(memory.Allowance), true)}}
		stored, _ := p.recompress(t.Context(), sent, config, a.maxBytes)
		require.Greater(t, len(stored), 100_000)
		require.EqualValues(t, cap(stored), pool.Held())
	})
}

package broker

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// meteredStore counts the bytes of the objects that one broker puts and gets. An object counts once, since a busy machine
// causes hedged requests.
type meteredStore struct {
	objectstore.Store
	uploaded, downloaded atomic.Int64
	put, got             sync.Map
}

func (s *meteredStore) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	if _, again := s.put.LoadOrStore(key, true); !again {
		s.uploaded.Add(size)
	}
	return s.Store.Put(ctx, key, body, size)
}

func (s *meteredStore) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	o, err := s.Stat(ctx, key)
	if err != nil {
		return nil, err
	}
	if _, again := s.got.LoadOrStore(key, true); !again {
		s.downloaded.Add(o.Size)
	}
	return s.Store.Get(ctx, key)
}

// Producers in three zones write all partitions, and each partition is read in one zone.
func TestDownloadsDoNotGrowWithTheBrokers(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		const zones, partitions = 3, 300
		// An object of a zone with m brokers is read by (m + n - gcd(m, n)) / m of the n in another, on average.
		for racks, want := range map[string]struct{ all, busiest float64 }{
			"012": {2.2, 0.73}, "012012": {2.2, 0.37}, "012012012012": {2.2, 0.18}, "01201201201": {3.2, 0.37}, "011222": {3.8, 0.73},
		} {
			brokers := len(racks)
			node := startCounted(t)
			node.addTopics(t, 1, partitions)
			require.NoError(t, node.Close())
			var stores []*meteredStore
			var lines []line
			for i := range brokers {
				config := brokerConfig(t)
				config.NodeID, config.Transient, config.Rack, config.InlineMaxBytes = fmt.Sprint("b", i), true, "z"+racks[i:i+1], 0
				stores = append(stores, &meteredStore{Store: node.bucket})
				lines = append(lines, serveBeside(t, node.embedded, stores[i], config))
			}
			for _, l := range lines {
				until(t, "all brokers are listed", func() bool {
					return len(l.ask(&kmsg.MetadataRequest{}).(*kmsg.MetadataResponse).Brokers) == brokers
				})
			}
			var clients []*kgo.Client
			for zone := range zones {
				c := kafkaClient(t, kgo.SeedBrokers(lines[0].RemoteAddr().String()), kgo.ClientID(fmt.Sprint("diskless_az=z", zone)),
					kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
				var records []*kgo.Record
				for p := range int32(partitions) {
					records = append(records, &kgo.Record{Topic: "t0", Partition: p, Value: make([]byte, 100)})
				}
				require.NoError(t, c.ProduceSync(t.Context(), records...).FirstErr())
				clients = append(clients, c)
			}
			for zone, c := range clients {
				own := map[int32]kgo.Offset{}
				for p := int32(zone); p < partitions; p += zones {
					own[p] = kgo.NewOffset().At(0)
				}
				c.AddConsumePartitions(map[string]map[int32]kgo.Offset{"t0": own})
				for read := 0; read < partitions; {
					fetches := c.PollFetches(t.Context())
					require.NoError(t, fetches.Err())
					read += fetches.NumRecords()
				}
			}
			var written, downloaded, busiest int64
			for _, s := range stores {
				written, downloaded, busiest = written+s.uploaded.Load(), downloaded+s.downloaded.Load(), max(busiest, s.downloaded.Load())
			}
			t.Logf("%d brokers download %d bytes of %d, the busiest %d", brokers, downloaded, written, busiest)
			require.LessOrEqual(t, float64(downloaded)/float64(written), want.all, racks)
			require.LessOrEqual(t, float64(busiest)/float64(written), want.busiest, racks)
		}
	})
}

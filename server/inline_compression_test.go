package server_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// jsonRecord has about 1 KiB, which zstd compresses threefold in batches of 16 KiB.
func jsonRecord(r *rand.Rand) []byte {
	record := []byte(`{"items":[`)
	for len(record) < 950 {
		record = fmt.Appendf(record, `{"id":"%016x","user":"%016x","count":%d},`, r.Uint64(), r.Uint64(), r.IntN(1000))
	}
	return append(record[:len(record)-1], "]}"...)
}

// wireBytes counts the bytes of a broker's connections to the control plane.
type wireBytes struct{ sent, received atomic.Int64 }

type countedConn struct {
	net.Conn
	bytes *wireBytes
}

func (c countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.bytes.received.Add(int64(n))
	return n, err
}

func (c countedConn) Write(p []byte) (int, error) {
	c.bytes.sent.Add(int64(len(p)))
	return c.Conn.Write(p)
}

func (w *wireBytes) client(t *testbed.Bed) *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: func(_ context.Context, _, addr string) (net.Conn, error) {
		conn, err := t.Dial(addr)
		return countedConn{conn, w}, err
	}}}
}

func loggedBytes(t *testbed.Bed, s *server.Server) float64 {
	response, err := t.HTTP.Get(testbed.URL(s) + "/metrics")
	require.NoError(t, err)
	defer response.Body.Close()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(response.Body)
	require.NoError(t, err)
	return families["cpnode_entry_bytes"].GetMetric()[0].GetHistogram().GetSampleSum()
}

func archivedBytes(t *testbed.Bed, objects objectstore.Store) (bytes float64) {
	require.NoError(t, objects.List(t.Context(), ops.ArchivePrefix, "", func(o objectstore.Object) bool {
		if strings.Contains(o.Key, "/segments/") {
			bytes += float64(o.Size)
		}
		return true
	}))
	return bytes
}

func TestInlineRecordsCrossZonesCompressed(t *testing.T) {
	const third, whole = 0.34, 1.03 // with the headers of batches, commits and HTTP
	for name, test := range map[string]struct {
		brokerZone string
		read       float64
	}{
		"another zone":  {"b", third},
		"the same zone": {"a", whole},
	} {
		t.Run(name, func(t *testing.T) {
			testbed.Run(t, func(t *testbed.Bed) {
				c, wire := watchedConfig(t, newFlakyStore(objectstore.NewMemory(nil))), new(wireBytes)
				config := server.BrokerConfig{Config: c}
				c.KafkaAddr, c.Kafka.Rack = "", "a"
				node := t.StartReadyNode(c)
				config.ControlPlane, config.Kafka.Rack = api.DefaultClientConfig(testbed.URL(node)), test.brokerZone
				config.ControlPlane.HTTP = wire.client(t)
				_, err := node.Plane().CreateTopics(t.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{
					{TopicID: store.TopicID{1}, TopicName: "orders", NumPartitions: 1,
						Config: map[string]string{"diskless.latency": "low"}},
				}})
				require.NoError(t, err)
				_, err = runWorker(t, node, "archiver") // the first base, which would otherwise hold the records
				require.NoError(t, err)
				b := t.StartReadyBroker(config)
				seed := b.Addresses().Kafka.Advertised

				client := t.Kafka(seed, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(16<<10))
				random, size := rand.New(rand.NewPCG(1, 2)), 0.0
				records := make([]*kgo.Record, 1500)
				for i := range records {
					records[i] = &kgo.Record{Topic: "orders", Value: jsonRecord(random)}
					size += float64(len(records[i].Value))
				}
				require.NoError(t, client.ProduceSync(t.Context(), slices.Clone(records)...).FirstErr())
				require.InDelta(t, third, float64(wire.sent.Load())/size, 0.06, "from the broker to the node")
				require.InDelta(t, third, loggedBytes(t, node)/size, 0.06, "in the log")
				_, err = runWorker(t, node, "archiver")
				require.NoError(t, err)
				require.InDelta(t, third, archivedBytes(t, c.Objects)/size, 0.06, "in the archive")

				before := wire.received.Load()
				consumer := t.Kafka(seed, kgo.ConsumeTopics("orders"), kgo.FetchMaxPartitionBytes(4<<20))
				for len(records) > 0 {
					fetches := consumer.PollFetches(t.Context())
					require.NoError(t, fetches.Err())
					for _, r := range fetches.Records() {
						require.Equal(t, records[0].Value, r.Value)
						require.Zero(t, r.Attrs.CompressionType())
						records = records[1:]
					}
				}
				require.InDelta(t, test.read, float64(wire.received.Load()-before)/size, 0.06, "from the node to the broker")
			})
		})
	}
}

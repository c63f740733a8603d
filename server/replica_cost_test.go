package server_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api/cost"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/server/internal/storehealth"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// requestCounter counts the requests that reach a store.
type requestCounter struct {
	mu     sync.Mutex
	counts map[objectstore.Request]int
}

func (c *requestCounter) intercept(_ context.Context, kind objectstore.Request, do func() error) error {
	c.mu.Lock()
	c.counts[kind]++
	c.mu.Unlock()
	return do()
}

// take returns the counts since the last call.
func (c *requestCounter) take() map[objectstore.Request]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	counts := c.counts
	c.counts = map[objectstore.Request]int{}
	return counts
}

func startThreeOn(t *testbed.Bed, objects objectstore.Store) (nodes []*server.Server) {
	config := unhurriedConfig(t, objects)
	config.StoreProbeInterval = storehealth.DefaultInterval
	peers := t.ThreePeers()
	for i := range peers {
		nodes = append(nodes, t.StartNode(t.MemberConfig(config, peers, i)))
	}
	t.AwaitReady(nodes...)
	return nodes
}

// uploadSteadily makes each of the three brokers upload at its usual rate.
func uploadSteadily(t *testbed.Bed, node *server.Server, period time.Duration) {
	const partitions = 3
	ctx := t.T.Context() // the bed's context expires sooner
	producer := t.Kafka(node.Addresses().Kafka.Advertised, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	_, err := kadm.NewClient(producer).CreateTopic(ctx, partitions, 1, map[string]*string{"diskless.latency": new("bucket")}, "t")
	require.NoError(t, err)
	for end := time.Now().Add(period); time.Now().Before(end); time.Sleep(250 * time.Millisecond) {
		for partition := range int32(partitions) {
			producer.Produce(ctx, &kgo.Record{Topic: "t", Partition: partition, Value: []byte("record")}, nil)
		}
	}
	require.NoError(t, producer.Flush(ctx))
}

// meteredListings returns the listings that a node has counted for its metrics and its cost estimate.
func meteredListings(t *testbed.Bed, node *server.Server) (count int) {
	response, err := t.HTTP.Get(testbed.URL(node) + "/metrics") //nolint:noctx // the bed's context has expired
	require.NoError(t, err)
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	_, value, _ := strings.Cut(string(metrics), "\ncpnode_object_store_requests_total{request=\"list\"} ")
	_, err = fmt.Sscan(value, &count)
	require.NoError(t, err)
	return count
}

func TestTheReplicaCheckCostsLessThanThreePercentOfTheBill(t *testing.T) {
	const period, referenceBill = 3 * time.Minute, 280 // dollars a month, for three brokers at 10 MB/s
	testbed.Run(t, func(t *testbed.Bed) {
		counter := &requestCounter{counts: map[objectstore.Request]int{}}
		nodes := startThreeOn(t, objectstore.Intercept(objectstore.NewMemory(nil), counter.intercept))
		time.Sleep(time.Minute)
		counter.take()
		time.Sleep(period)
		idle := counter.take()
		uploadSteadily(t, nodes[0], period)
		busy := counter.take()
		t.Logf("requests in %s: idle %v, busy %v", period, idle, busy)

		require.LessOrEqual(t, idle[objectstore.RequestList], 3)
		added := busy[objectstore.RequestList] - idle[objectstore.RequestList]
		require.Less(t, cost.ListPrices().OfRequests(float64(added)/period.Seconds(), 0), 0.03*referenceBill)

		metered := 0
		for _, node := range nodes {
			metered += meteredListings(t, node)
		}
		require.GreaterOrEqual(t, metered, added, "the cost estimate must include the listings")
	})
}

// laggingListings omits new objects from its listings, but serves them.
type laggingListings struct{ objectstore.Store }

func (s laggingListings) List(ctx context.Context, prefix, after string, fn func(objectstore.Object) bool) error {
	return s.Store.List(ctx, prefix, after, func(o objectstore.Object) bool {
		isNew := time.Since(o.ModifiedAt) < 15*time.Second && !strings.Contains(o.Key, "/owners/")
		return isNew || fn(o)
	})
}

func TestLaggingListingsAreNotMistakenForAReplica(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		nodes := startThreeOn(t, laggingListings{objectstore.NewMemory(nil)})
		var uploading sync.WaitGroup
		uploading.Go(func() { uploadSteadily(t, nodes[0], 80*time.Second) })
		defer uploading.Wait()
		for range 90 {
			time.Sleep(time.Second)
			require.Empty(t, withdrawnAt(t, nodes[0]))
			require.Empty(t, statusAt(t, nodes[0]).StrandedObjects)
			for _, node := range nodes {
				require.NotContains(t, node.Node().StoreReport().Problem, "what this process has just written")
			}
		}
	})
}

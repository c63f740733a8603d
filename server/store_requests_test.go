package server_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// The lag survey reads the records at which a group has stalled. No metric counted those requests.
func TestRequestMetricCountsTheReadsOfTheLagSurvey(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		var gets atomic.Int64
		c := t.NodeConfig()
		c.ObjectStore = objectstore.Config{Type: server.NoObjectStore}
		memory := objectstore.NewMemory(nil)
		c.Objects = objectstore.Intercept(memory, func(_ context.Context, kind objectstore.Request, do func() error) error {
			if kind == objectstore.RequestGet {
				gets.Add(1)
			}
			return do()
		})
		c.StoreProbeInterval = time.Hour
		node := t.StartReadyNode(c)
		client := t.Kafka(node.Addresses().Kafka.Advertised)
		admin := kadm.NewClient(client)
		_, err := admin.CreateTopic(t.Context(), 1, -1, map[string]*string{"diskless.latency": new("bucket")}, "orders")
		require.NoError(t, err)
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, 0, -1)
		require.NoError(t, admin.CommitAllOffsets(t.Context(), "stalled", offsets))
		time.Sleep(30 * time.Second) // the checks at startup are over

		counted := func() (count int64) {
			const series = "\ncpnode_object_store_requests_total{request=\"get\"} "
			_, metrics := t.Get(testbed.URL(node) + "/metrics")
			_, value, found := strings.Cut(metrics, series)
			require.True(t, found)
			_, err := fmt.Sscan(value, &count)
			require.NoError(t, err)
			return count
		}
		countedBefore := counted()
		getsBefore := gets.Load()
		for range 6 { // each scrape surveys the lag
			time.Sleep(15 * time.Second)
			counted()
		}
		require.Greater(t, gets.Load(), getsBefore)
		require.Equal(t, gets.Load()-getsBefore, counted()-countedBefore)
	})
}

package server_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/cost"
	"github.com/cpnode/cpnode/internal/net/nodebytes"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func TestTheBillHasTheFirstRecordsOfANewNode(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		p := page{Bed: t, server: t.StartReadyNode(actionsConfig(t))}
		p.do("create-topic", fields{"name": "orders", "partitions": 1}, "Topic")
		p.write("orders", strings.Repeat("x", 500_000))
		time.Sleep(time.Second)
		overview, err := p.server.Plane().GetOverview(t.Context(), &api.GetOverviewRequest{Limit: 1})
		require.NoError(t, err)
		stored := overview.Topics[0].Bytes // the producer compresses
		bill, err := p.server.Plane().GetCost(t.Context(), &api.GetCostRequest{Limit: 1})
		require.NoError(t, err)
		require.InEpsilon(t, stored, bill.Topics[0].BytesPerSecond*bill.MeasuredMs/1000, 0.05)
	})
}

// startZonedNodes starts a node in each of three zones, and adds all bytes between them to crossZone.
func startZonedNodes(t *testbed.Bed, crossZone *atomic.Int64) (nodes []*server.Server) {
	peers := t.ThreePeers()
	shared := t.NodeConfig()
	shared.Kafka.CommitInterval = 50 * time.Millisecond
	dial := shared.Node.Surroundings.Dial
	shared.Node.Surroundings.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		socket, err := dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		conn := nodebytes.NewConn(socket)
		conn.CountAs(crossZone)
		return conn, nil
	}
	for i := range peers {
		config := t.MemberConfig(shared, peers, i)
		config.Kafka.Rack = fmt.Sprint("zone-", i)
		nodes = append(nodes, t.StartNode(config))
	}
	t.AwaitReady(nodes...)
	return nodes
}

func TestTheBillHasTheMetadataOfManySmallBatches(t *testing.T) {
	const partitions, rounds = 500, 30
	testbed.Run(t, func(t *testbed.Bed) {
		var crossZone atomic.Int64
		nodes := startZonedNodes(t, &crossZone)
		producer := t.Kafka(nodes[0].Addresses().Kafka.Advertised, kgo.RecordPartitioner(kgo.ManualPartitioner()))
		config := map[string]*string{"diskless.latency": new("bucket")}
		_, err := kadm.NewClient(producer).CreateTopic(t.Context(), partitions, -1, config, "orders")
		require.NoError(t, err)
		before := crossZone.Load()
		for range rounds {
			var records []*kgo.Record
			for partition := range int32(partitions) {
				records = append(records, &kgo.Record{Topic: "orders", Partition: partition, Value: []byte("order")})
			}
			require.NoError(t, producer.ProduceSync(t.Context(), records...).FirstErr())
		}
		require.Less(t, (crossZone.Load()-before)/(partitions*rounds), int64(80), "cross-zone bytes for a batch")

		allow(t, nodes[0], "owner", access.Read.Topic("orders"))
		allow(t, nodes[0], "neighbor", access.Read.Topic("other"))
		require.NoError(t, nodes[0].Plane().CatchUp(t.Context()))
		var bill *api.GetCostResponse
		t.Eventually("the bill lists the topic", func() bool {
			bill, err = nodes[0].Plane().GetCost(t.Context(), &api.GetCostRequest{Limit: 1})
			require.NoError(t, err)
			return len(bill.MostBatches) == 1
		})
		item := bill.Items[slices.IndexFunc(bill.Items, func(i cost.Item) bool { return i.Title == "Cross-zone metadata" })]
		require.InEpsilon(t, crossZone.Load(), float64(item.Amount)/float64(cost.Month.Milliseconds())*float64(bill.MeasuredMs), 0.1)
		require.Len(t, readAs[api.GetCostResponse](page{t, nodes[0], "owner"}, "get-cost", fields{}).MostBatches, 1)
		require.Empty(t, readAs[api.GetCostResponse](page{t, nodes[0], "neighbor"}, "get-cost", fields{}).MostBatches)
	})
}

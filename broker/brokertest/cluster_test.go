package brokertest_test

import (
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/broker/brokertest"
)

// Every broker of a cluster takes and serves every partition, and one that stops sends its
// clients to the others.
func TestBrokersOfACluster(t *testing.T) {
	c := brokertest.StartCluster(t, 3)
	ctx := within(t, time.Minute)
	admin := kadm.NewClient(client(t, c.Bootstrap()))
	_, err := admin.CreateTopic(ctx, 60, -1, nil, "orders")
	require.NoError(t, err)
	metadata := func() (brokers []int32, leads map[int32]int) {
		m, err := admin.Metadata(ctx, "orders")
		require.NoError(t, err)
		leads = map[int32]int{}
		for _, p := range m.Topics["orders"].Partitions {
			leads[p.Leader]++
		}
		return m.Brokers.NodeIDs(), leads
	}
	require.Eventually(t, func() bool {
		_, leads := metadata()
		return len(leads) == 3 && leads[-1] == 0
	}, time.Minute, 10*time.Millisecond, "each broker leads partitions")

	producer := client(t, c.Bootstrap(), kgo.DefaultProduceTopic("orders"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	for i := range 60 {
		if i == 20 {
			go c.Stop(2)
		}
		require.NoError(t, producer.ProduceSync(ctx, kgo.StringRecord(fmt.Sprint(i))).FirstErr())
	}
	require.Eventually(t, func() bool {
		brokers, leads := metadata()
		return len(brokers) == 2 && len(leads) == 2
	}, time.Minute, 10*time.Millisecond, "the one that stopped leads nothing")
	require.Len(t, consume(t, c.Bootstrap(), "orders", 60), 60)
}

// A producer keeps its records while a broker that begins anew refuses it, and sends them when it is served.
func TestRefusedProducerKeepsItsRecords(t *testing.T) {
	port, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer port.Close()
	bootstrap := brokertest.Start(t, func(c *broker.Config) { c.AdvertisedAddr = port.Addr().String() })
	var refuse atomic.Int32
	connections := make(chan net.Conn, 100)
	go func() {
		for {
			conn, err := port.Accept()
			if err != nil {
				return
			}
			if refuse.Add(-1) >= 0 {
				_, _ = conn.Read(make([]byte, 4<<10)) // whoever has asked hears the end of a connection as it was meant
				broker.Refuse(conn)
				continue
			}
			served, err := net.Dial("tcp", bootstrap)
			if err != nil {
				return
			}
			connections <- conn
			go io.Copy(served, conn)
			go io.Copy(conn, served)
		}
	}()
	c := client(t, port.Addr().String(), kgo.DefaultProduceTopic("orders"), kgo.DisableIdempotentWrite()) // these give up more easily
	for range 4 {
		require.NoError(t, c.ProduceSync(within(t, 30*time.Second), kgo.StringRecord("v")).FirstErr())
		refuse.Store(4)
		for len(connections) > 0 {
			require.NoError(t, (<-connections).Close())
		}
	}
}

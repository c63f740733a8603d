package broker

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/test/framework/simtime"
)

// leadersAs returns how many partitions of t0 each broker leads for a client.
func (l line) leadersAs(clientID string, version int16) map[int32]int {
	r := &kmsg.MetadataRequest{Version: version, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t0")}}}
	_, err := l.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, r, 1))
	require.NoError(l.t, err)
	leaders := map[int32]int{}
	for _, p := range l.receive(r).(*kmsg.MetadataResponse).Topics[0].Partitions {
		require.Equal(l.t, p.Leader, p.Replicas[0])
		require.Len(l.t, distinct(p.Replicas, func(id *int32) int32 { return *id }), 3)
		leaders[p.Leader]++
	}
	return leaders
}

func TestKafkajsAndPlatformaticGetOneLeader(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 4, func(i int, c *Config) {
			c.AdvertisedAddr = ""
			c.Rack = fmt.Sprint("z", i%2)
		})
		first := dialLine(t, p.direct[0])
		second := dialLine(t, p.direct[1])
		for _, version := range []int16{kafkajsMetadata, platformaticMetadata} {
			clients := map[int32]int{}
			for i := range 64 {
				clientID := fmt.Sprint(i, ",diskless_az=z1")
				leaders := first.leadersAs(clientID, version)
				require.Len(t, leaders, 1)
				require.Equal(t, leaders, second.leadersAs(clientID, version), "every broker names the same")
				for id := range leaders {
					clients[id]++
				}
			}
			require.Len(t, clients, 2, "the clients are spread over their zone")
			for _, b := range []*Broker{p.brokers[1], p.brokers[3]} {
				id, _ := b.brokers.Self()
				require.Contains(t, clients, id)
			}
		}
		require.Len(t, dialWith(t, p.direct[0], "platformatic-kafka").leadersAs("c", 13), 1)
		require.Len(t, dialWith(t, p.direct[0], "kgo").leadersAs("c", platformaticMetadata), 4)
		require.Len(t, dialKafkaGo(t, p.direct[0]).leadersAs("c", kafkajsMetadata), 4)
		require.Len(t, first.leadersAs("kafka_exporter", kafkajsMetadata), 4, "its panels show the balance of leaders")
	})
}

func TestKafkaGoReconnectsToTheBalancerAfterABrokerHasLeft(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 2)
		writer := dialKafkaGo(t, p.direct[1])
		changes := func(l line) bool {
			r := &kmsg.MetadataRequest{Version: kafkaGoWriterMetadata}
			before := l.ask(r).(*kmsg.MetadataResponse).Brokers
			time.Sleep(time.Millisecond) // the description is made from the time
			after := l.ask(r).(*kmsg.MetadataResponse).Brokers
			return before[0].NodeID == after[0].NodeID && text(before[0].Rack) != text(after[0].Rack)
		}
		require.False(t, changes(writer))
		p.brokers[0].withdraw()
		until(t, "each response describes the address anew", func() bool { return changes(writer) })
		require.False(t, changes(dialWith(t, p.direct[1], "kgo")))
	})
}

func TestTheLastBrokerThatLeavesStillNamesItself(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		b.addTopics(t, 1, 1)
		l := dialLine(t, b.addr)
		before := l.brokers()
		b.withdraw()
		require.Equal(t, before, l.brokers())
		require.Equal(t, []string{""}, l.leaderAddrs(), "it leads nothing")
	})
}

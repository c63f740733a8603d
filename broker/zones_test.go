package broker

import (
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// startZones starts two brokers in each of the zones z0, z1 and z2, with a topic t0.
func startZones(t *testing.T, adjust func(c *Config)) *pool {
	return startPool(t, 6, func(i int, c *Config) {
		c.AdvertisedAddr, c.Rack, c.CommitInterval = "", fmt.Sprint("z", i%3), time.Millisecond
		adjust(c)
	})
}

// fetchedByZone has a consumer read a record from each partition, and returns which zones have served any.
func (p *pool) fetchedByZone(t *testing.T, options ...kgo.Opt) map[string]bool {
	before := map[*Broker]int64{}
	for _, b := range p.brokers {
		before[b] = b.Traffic().FetchedBytes
	}
	c := p.client(t, append(options, kgo.ConsumeTopics("t0"))...)
	defer c.Close()
	for read := 0; read < 6; {
		fetches := c.PollFetches(t.Context())
		require.NoError(t, fetches.Err())
		read += fetches.NumRecords()
	}
	served := map[string]bool{}
	for _, b := range p.brokers {
		if b.Traffic().FetchedBytes > before[b] {
			served[b.config.Rack] = true
		}
	}
	return served
}

func (p *pool) fillPartitions(t *testing.T) {
	var records []*kgo.Record
	for partition := range int32(6) {
		records = append(records, &kgo.Record{Topic: "t0", Partition: partition})
	}
	require.NoError(t, p.client(t, kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(t.Context(), records...).FirstErr())
}

func TestClientsStayInTheirZone(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startZones(t, func(c *Config) { c.SubnetZones = "127.0.0.0/8=z1" })
		p.fillPartitions(t)
		for _, b := range p.brokers {
			require.Equal(t, b.config.Rack == "z1", b.Traffic().ProducedBytes > 0, b.config.Rack)
		}
		require.Equal(t, map[string]bool{"z1": true}, p.fetchedByZone(t))
		require.Equal(t, map[string]bool{"z2": true}, p.fetchedByZone(t, kgo.Rack("z2")))
		require.Equal(t, map[string]bool{"z1": true}, p.fetchedByZone(t, kgo.Rack("no broker")))
		require.Equal(t, map[string]bool{"z0": true}, p.fetchedByZone(t, kgo.Rack("z2"), kgo.ClientID("diskless_az=z0")))
		for _, b := range p.brokers {
			require.Empty(t, b.Flows().Clients, "no byte has crossed zones")
		}
	})
}

func TestClientInTheProcessCrossesNoZone(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startZones(t, func(*Config) {})
		b := p.brokers[0]
		local := p.client(t, kgo.Dialer(func(context.Context, string, string) (net.Conn, error) { return b.Dial(), nil }))
		require.NoError(t, local.ProduceSync(t.Context(), &kgo.Record{Topic: "t0"}).FirstErr())
		require.Positive(t, b.Traffic().ProducedBytes)
		require.Empty(t, b.Flows().Clients)
	})
}

func TestClientWhoseZoneHasNoBrokerUsesTheOthers(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startZones(t, func(c *Config) { c.ListenerZones = "PLAINTEXT:z9" })
		p.fillPartitions(t)
		require.Len(t, p.fetchedByZone(t), 3)
		for _, b := range p.brokers {
			moved := b.Traffic()
			require.Equal(t,
				[]console.ClientFlow{{ClientID: "kgo", Zone: "z9", Produced: moved.ProducedBytes, Fetched: moved.FetchedBytes}},
				b.Flows().Clients)
		}
		require.Equal(t, map[string]bool{"z2": true}, p.fetchedByZone(t, kgo.Rack("z2")))
	})
}

// Older Java clients do not ask for metadata when they are told of a preferred replica that they do not know. They ask the
// leader again, and read nothing for up to five minutes.
func TestConsumerLearnsOfABrokerThatJoinsItsRack(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		b.addTopics(t, 1, 2)
		consumers := []line{dialWith(t, b.addr, "apache-kafka-java"), dialWith(t, b.addr, "apache-kafka-java")}
		fetch := func(partition int) kmsg.FetchResponseTopicPartition {
			r := fetchFrom("t0", int32(partition), 0, 0)
			r.Rack = "z1"
			return consumers[partition].ask(r).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		}
		for partition := range consumers {
			require.EqualValues(t, -1, fetch(partition).PreferredReadReplica)
		}
		_, joiner := b.join(t, "", func(c *Config) { c.Rack = "z1" })
		for partition := range consumers { // one of them keeps its leader
			require.Equal(t, kerr.NotLeaderForPartition.Code, fetch(partition).ErrorCode)
			require.Equal(t, joiner, fetch(partition).PreferredReadReplica)
		}
	})
}

// Java ignores any other, and asks the leader again.
func TestPreferredReplicaIsOneThatMetadataLists(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startZones(t, func(*Config) {})
		l := dialLine(t, p.direct[0])
		for factor, wantPreferred := range map[int16]int{1: 2, 2: 4, 3: 6} {
			name := fmt.Sprint("factor", factor)
			topic := ops.CreateTopic{TopicID: newTopicID(), TopicName: name, NumPartitions: 6, ReplicationFactor: factor}
			_, err := p.brokers[0].plane.CreateTopics(t.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}})
			require.NoError(t, err)
			request := &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
			metadata := l.ask(request).(*kmsg.MetadataResponse)
			preferred := 0
			for _, partition := range metadata.Topics[0].Partitions {
				fetch := fetchFrom(name, partition.Partition, 0, 0)
				fetch.Rack = "z1"
				if replica := l.ask(fetch).(*kmsg.FetchResponse).Topics[0].Partitions[0].PreferredReadReplica; replica >= 0 {
					require.Contains(t, partition.Replicas, replica)
					preferred++
				}
			}
			require.Equal(t, wantPreferred, preferred, name)
		}
	})
}

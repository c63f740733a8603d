package server_test

import (
	"encoding/binary"
	"io"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

type (
	quotaEntity = []kmsg.AlterClientQuotasRequestEntryEntity
	quotaOp     = kmsg.AlterClientQuotasRequestEntryOp
	quotaFilter = kmsg.DescribeClientQuotasRequestComponent
)

func alterQuota(t *testbed.Bed, at *kgo.Broker, entity quotaEntity, changes ...quotaOp) int16 {
	t.Helper()
	request := &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{Entity: entity, Ops: changes}}}
	response, err := request.RequestWith(t.Context(), at)
	require.NoError(t, err)
	return response.Entries[0].ErrorCode
}

func TestQuotasAreAlteredAndDescribed(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		at := dial(t, t.StartReadyNode(t.NodeConfig()).Addresses().Kafka.Listen)
		ada, rate := quotaEntity{{Type: "user", Name: new("ada")}}, quotaOp{Key: "producer_byte_rate", Value: 1}
		for i, entity := range []quotaEntity{
			ada, {{Type: "user"}}, {ada[0], {Type: "client-id"}}, {{Type: "client-id", Name: new("ada")}},
		} {
			require.Zero(t, alterQuota(t, at, entity, quotaOp{Key: rate.Key, Value: float64(i + 1)}))
		}
		for _, entity := range []quotaEntity{
			{}, {{Type: "ip"}}, {ada[0], ada[0]}, {{Type: "user", Name: new("")}}, {{Type: "user", Name: new("\xff")}},
		} {
			require.Equal(t, kerr.InvalidRequest.Code, alterQuota(t, at, entity, rate), entity)
		}
		for _, value := range []float64{0, -1, 1.5, math.NaN(), math.Inf(1)} {
			require.Equal(t, kerr.InvalidRequest.Code, alterQuota(t, at, ada, quotaOp{Key: rate.Key, Value: value}), value)
		}
		require.Equal(t, kerr.InvalidRequest.Code, alterQuota(t, at, ada, quotaOp{Key: "request_percentage", Value: 1}))
		require.Equal(t, kerr.InvalidRequest.Code, alterQuota(t, at, ada, rate, rate))

		rates := func(strict bool, filters ...quotaFilter) (found []float64) {
			response, err := (&kmsg.DescribeClientQuotasRequest{Components: filters, Strict: strict}).RequestWith(t.Context(), at)
			require.NoError(t, err)
			require.Zero(t, response.ErrorCode)
			for _, e := range response.Entries {
				found = append(found, e.Values[0].Value)
			}
			return found
		}
		named := quotaFilter{EntityType: "user", Match: new("ada")}
		require.ElementsMatch(t, []float64{1, 2, 3, 4}, rates(false))
		require.ElementsMatch(t, []float64{1, 3}, rates(false, named))
		require.ElementsMatch(t, []float64{1}, rates(true, named))
		require.ElementsMatch(t, []float64{2}, rates(true, quotaFilter{EntityType: "user", MatchType: kmsg.QuotasMatchTypeDefault}))
		require.ElementsMatch(t, []float64{3, 4}, rates(false, quotaFilter{EntityType: "client-id", MatchType: kmsg.QuotasMatchTypeAny}))
		require.Zero(t, alterQuota(t, at, ada, quotaOp{Key: rate.Key, Remove: true}))
		require.Empty(t, rates(true, named))
	})
}

// ignoresThrottle is a client that never pauses. next sends the request, and delivers the throttle time of its response.
func ignoresThrottle(t *testbed.Bed, addr, clientID string, request kmsg.Request) (next func() <-chan int32) {
	conn, err := t.Dial(addr)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, request, 1)
	return func() <-chan int32 {
		throttle := make(chan int32, 1)
		go func() {
			defer close(throttle)
			var size uint32
			if _, err := conn.Write(frame); err != nil || binary.Read(conn, binary.BigEndian, &size) != nil {
				return
			}
			body, response := make([]byte, size), request.ResponseKind()
			if _, err := io.ReadFull(conn, body); err == nil && response.ReadFrom(body[4:]) == nil {
				millis, _ := response.(kmsg.ThrottleResponse).Throttle()
				throttle <- millis
			}
		}()
		return throttle
	}
}

// At one byte a second every request here earns a long mute, which only a change of the quota or Close ends.
func TestBrokersWithoutDisksMuteThrottledClients(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		node := t.StartReadyNode(c)
		b := t.StartReadyBroker(t.BrokerConfig(c, node))
		addr, name := b.Addresses().Kafka.Listen, strings.Repeat("t", 240)
		admin, slow := dial(t, node.Addresses().Kafka.Listen), quotaEntity{{Type: "client-id", Name: new("slow")}}
		for key, request := range map[string]kmsg.Request{
			"producer_byte_rate": &kmsg.ProduceRequest{Version: 7, Acks: -1, Topics: []kmsg.ProduceRequestTopic{{Topic: name}}},
			"consumer_byte_rate": &kmsg.FetchRequest{
				Version: 4, Topics: []kmsg.FetchRequestTopic{{Topic: name, Partitions: make([]kmsg.FetchRequestTopicPartition, 1)}},
			},
		} {
			send, neighbour := ignoresThrottle(t, addr, "slow", request), ignoresThrottle(t, addr, "other", request)
			require.Zero(t, alterQuota(t, admin, slow, quotaOp{Key: key, Value: 1}))
			t.Eventually("a throttle time", func() bool { return <-send() > 200_000 })
			muted := send()
			for range 50 {
				millis, answered := <-neighbour()
				require.True(t, answered && millis == 0)
			}
			require.Empty(t, muted, key)
			require.Zero(t, alterQuota(t, admin, slow, quotaOp{Key: key, Value: 2}))
			require.Positive(t, <-muted, "a new quota ends the mute")
			send() // muted again
		}
		require.NoError(t, b.Close())
	})
}

func TestTopicDefaultsReachKafkaClients(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.Node.Settings.NewTopics.RetentionMs = time.Hour.Milliseconds()
		s := t.StartReadyNode(c)
		produce(t, s, "creates the topic")
		described, err := s.Plane().DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: "orders"})
		require.NoError(t, err)
		require.Equal(t, map[string]string{"retention.ms": "3600000"}, described.Config)

		at := dial(t, s.Addresses().Kafka.Listen)
		created, err := (&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "new",
			NumPartitions: 1, ReplicationFactor: 1}}}).RequestWith(t.Context(), at)
		require.NoError(t, err)
		require.Contains(t, created.Topics[0].Configs,
			kmsg.CreateTopicsResponseTopicConfig{
				Name: "retention.ms", Value: new("3600000"), Source: int8(kmsg.ConfigSourceStaticBrokerConfig),
			})
		configs, err := (&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1000001",
				ConfigNames: []string{"log.retention.ms"}}}}).RequestWith(t.Context(), at)
		require.NoError(t, err)
		require.Equal(t, "3600000", *configs.Resources[0].Configs[0].Value)
	})
}

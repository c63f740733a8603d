package server_test

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func createTopicAt(t *testbed.Bed, at *kgo.Broker, name string, partitions int32, config ...string) *kmsg.CreateTopicsResponse {
	t.Helper()
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: -1}
	for i := 0; i < len(config); i += 2 {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: config[i], Value: &config[i+1]})
	}
	request := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: 10_000}
	response, err := request.RequestWith(t.Context(), at)
	require.NoError(t, err)
	return response
}

// describedConfig returns "value (source)" for each key of a topic.
func describedConfig(t *testbed.Bed, at *kgo.Broker, topic string) map[string]string {
	t.Helper()
	resource := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}
	response, err := (&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{resource}}).RequestWith(t.Context(), at)
	require.NoError(t, err)
	config := map[string]string{}
	for _, entry := range response.Resources[0].Configs {
		config[entry.Name] = fmt.Sprintf("%s (%s)", *entry.Value, entry.Source)
	}
	return config
}

func TestNewTopicsInheritTheBrokerDefaults(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		config := t.NodeConfig()
		config.Node.Settings.NewTopics.RetentionMs = 3_600_000
		config.Node.Settings.NewTopics.Configs = "cleanup.policy=compact;compression.type=zstd;message.timestamp.type=LogAppendTime;" +
			"min.compaction.lag.ms=5000"
		address := t.StartReadyNode(config).Addresses().Kafka.Listen
		at := dial(t, address)

		require.Zero(t, createTopicAt(t, at, "plain", 1).Topics[0].ErrorCode)
		plain := describedConfig(t, at, "plain")
		require.Equal(t, "compact (STATIC_BROKER_CONFIG)", plain["cleanup.policy"])
		require.Equal(t, "LogAppendTime (STATIC_BROKER_CONFIG)", plain["message.timestamp.type"])
		require.Equal(t, "-1 (DEFAULT_CONFIG)", plain["retention.ms"], "a compacted topic gets no default retention")
		err := t.Kafka(address).ProduceSync(t.Context(), &kgo.Record{Topic: "plain", Value: []byte("no key")}).FirstErr()
		require.ErrorIs(t, err, kerr.InvalidRecord, "the topic is really compacted")

		require.Zero(t, createTopicAt(t, at, "own", 1, "cleanup.policy", "delete", "compression.type", "lz4").Topics[0].ErrorCode)
		own := describedConfig(t, at, "own")
		require.Equal(t, "3600000 (STATIC_BROKER_CONFIG)", own["retention.ms"])
		require.Equal(t, "lz4 (DYNAMIC_TOPIC_CONFIG)", own["compression.type"])

		deletion := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: "compression.type", Op: kmsg.IncrementalAlterConfigOpDelete}
		unset := kmsg.IncrementalAlterConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "own",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{deletion},
		}
		request := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{unset}}
		_, err = request.RequestWith(t.Context(), at)
		require.NoError(t, err)
		require.Equal(t, "zstd (STATIC_BROKER_CONFIG)", describedConfig(t, at, "own")["compression.type"])

		conflicting := createTopicAt(t, at, "conflicting", 1, "max.compaction.lag.ms", "1000")
		require.Equal(t, kerr.InvalidConfig.Code, conflicting.Topics[0].ErrorCode)
		require.Zero(t, createTopicAt(t, at, "__consumer_offsets", 1).Topics[0].ErrorCode)
		require.Equal(t, "producer (DEFAULT_CONFIG)", describedConfig(t, at, "__consumer_offsets")["compression.type"])
	})
}

func TestMutationQuotaRejectsRequestsUntilTheDebtIsPaid(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		address := t.StartReadyNode(t.NodeConfig()).Addresses().Kafka.Listen
		at := t.Kafka(address, kgo.ClientID("loop")).SeedBrokers()[0]
		other := dial(t, address)
		entity := quotaEntity{{Type: "client-id", Name: new("loop")}}
		require.Equal(t, kerr.InvalidRequest.Code, alterQuota(t, other, entity, quotaOp{Key: "controller_mutation_rate", Value: 0}))
		require.Zero(t, alterQuota(t, other, entity, quotaOp{Key: "controller_mutation_rate", Value: 0.5}))
		described, err := new(kmsg.DescribeClientQuotasRequest).RequestWith(t.Context(), other)
		require.NoError(t, err)
		require.Equal(t, []kmsg.DescribeClientQuotasResponseEntryValue{{Key: "controller_mutation_rate", Value: 0.5}},
			described.Entries[0].Values)
		time.Sleep(time.Second) // brokers poll for changed quotas

		// 30 partitions take 60 s, of which the burst covers 11 s.
		require.Zero(t, createTopicAt(t, at, "large", 30).Topics[0].ErrorCode)
		began := time.Now()
		rejected := createTopicAt(t, at, "next", 1)
		require.Equal(t, kerr.ThrottlingQuotaExceeded.Code, rejected.Topics[0].ErrorCode)
		require.InDelta(t, 49_000, rejected.ThrottleMillis, 1000)
		require.Zero(t, createTopicAt(t, other, "unaffected", 30).Topics[0].ErrorCode)

		// Each request uses a new client, because franz-go itself waits out a throttle time.
		grow := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "large", Count: 31}}}
		grown, err := grow.RequestWith(t.Context(), t.Kafka(address, kgo.ClientID("loop")).SeedBrokers()[0])
		require.NoError(t, err)
		require.Equal(t, kerr.ThrottlingQuotaExceeded.Code, grown.Topics[0].ErrorCode)
		remove := &kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("large")}}}
		removed, err := remove.RequestWith(t.Context(), t.Kafka(address, kgo.ClientID("loop")).SeedBrokers()[0])
		require.NoError(t, err)
		require.Equal(t, kerr.ThrottlingQuotaExceeded.Code, removed.Topics[0].ErrorCode)

		time.Sleep(time.Until(began.Add(50 * time.Second)))
		require.Zero(t, createTopicAt(t, at, "next", 1).Topics[0].ErrorCode)
	})
}

func TestConnectionsPerIPAreLimited(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		config := t.NodeConfig()
		config.Kafka.MaxConnectionsPerIP = 2
		address := t.StartReadyNode(config).Addresses().Kafka.Listen
		connect := func() (net.Conn, error) {
			conn, err := t.Dial(address)
			require.NoError(t, err)
			t.Cleanup(func() { _ = conn.Close() })
			if _, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, new(kmsg.ApiVersionsRequest), 1)); err != nil {
				return conn, err
			}
			_, err = conn.Read(make([]byte, 4))
			return conn, err
		}
		first, err := connect()
		require.NoError(t, err)
		_, err = connect()
		require.NoError(t, err)
		_, err = connect()
		require.Error(t, err)

		require.NoError(t, first.Close())
		t.Eventually("the closed connection no longer counts", func() bool {
			_, err := connect()
			return err == nil
		})
	})
}

func TestUpgradeOfAFeatureToItsLevelSucceeds(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		at := dial(t, t.StartReadyNode(t.NodeConfig()).Addresses().Kafka.Listen)
		const upgrade, downgrade = 1, 2
		for _, c := range []struct {
			feature string
			level   int16
			kind    int8
			want    int16
		}{
			{"streams.version", 1, upgrade, 0},
			{"share.version", 1, upgrade, 0},
			{"share.version", 1, downgrade, kerr.InvalidRequest.Code},
			{"group.version", 0, downgrade, kerr.InvalidRequest.Code},
			{"group.version", 2, upgrade, kerr.InvalidRequest.Code},
			{"metadata.version", 20, upgrade, kerr.InvalidRequest.Code},
		} {
			update := kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: c.feature, MaxVersionLevel: c.level, UpgradeType: c.kind}
			request := &kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{update}}
			response, err := request.RequestWith(t.Context(), at)
			require.NoError(t, err)
			require.Equal(t, c.want, response.ErrorCode, "%+v", c)
		}
	})
}

func TestLogLevelOfAStatelessBrokerChangesForALimitedTime(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		nodeConfig := t.NodeConfig()
		node := t.StartReadyNode(nodeConfig)
		config := t.BrokerConfig(nodeConfig, node)
		log := filepath.Join(t.TempDir(), "log")
		file, err := os.Create(log)
		require.NoError(t, err)
		t.Cleanup(func() { _ = file.Close() })
		config.Logger = slog.New(slog.NewTextHandler(file, nil))
		addresses := t.StartReadyBroker(config).Addresses()
		endpoint := "http://" + addresses.HTTP.Listen
		logsConnection := func(clientID string) bool {
			require.NoError(t, t.Kafka(addresses.Kafka.Listen, kgo.ClientID(clientID)).Ping(t.Context()))
			text, err := os.ReadFile(log)
			require.NoError(t, err)
			return strings.Contains(string(text), "client_id="+clientID)
		}
		require.False(t, logsConnection("before"))

		client := t.API(api.DefaultClientConfig(endpoint))
		level, err := client.SetLogLevel(t.Context(), endpoint, "debug", time.Minute)
		require.NoError(t, err)
		require.Equal(t, api.LogLevel{Level: "debug", Configured: "info", RemainingMs: 60_000}, *level)
		require.True(t, logsConnection("during"))
		_, err = client.SetLogLevel(t.Context(), endpoint, "debug", 48*time.Hour)
		require.ErrorContains(t, err, "duration_ms")

		time.Sleep(time.Minute)
		require.False(t, logsConnection("after"))
	})
}

package server_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func TestABrokerWithoutDisksDescribesTheSettingsOfTheNodes(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		own := server.BrokerConfig{Config: c}
		c.KafkaAddr = ""
		c.Pruner.OffsetsRetention = 2 * time.Hour
		c.Pruner.ProducerExpiration = 0
		c.Node.Settings.NewTopics.RetentionMs = (48 * time.Hour).Milliseconds()
		own.ControlPlane = api.DefaultClientConfig(testbed.URL(t.StartReadyNode(c)))
		b := t.StartReadyBroker(own)
		at := dial(t, b.Addresses().Kafka.Listen)
		metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), at)
		require.NoError(t, err)

		resource := kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(metadata.ControllerID),
		}
		request := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{resource}}
		response, err := request.RequestWith(t.Context(), at)
		require.NoError(t, err)
		var described []string
		for _, e := range response.Resources[0].Configs {
			described = append(described, fmt.Sprintf("%s=%s %s", e.Name, *e.Value, e.Source))
		}
		require.Subset(t, described, []string{
			"offsets.retention.minutes=120 STATIC_BROKER_CONFIG",
			"producer.id.expiration.ms=2147483647 STATIC_BROKER_CONFIG",
			"transactional.id.expiration.ms=604800000 DEFAULT_CONFIG",
			"log.retention.hours=48 STATIC_BROKER_CONFIG",
			"group.consumer.max.session.timeout.ms=60000 DEFAULT_CONFIG",
			"group.share.min.partition.max.record.locks=100 DEFAULT_CONFIG",
			"inter.broker.protocol.version=3.9-IV0 DEFAULT_CONFIG",
			"advertised.listeners=PLAINTEXT://" + b.Addresses().Kafka.Advertised + " STATIC_BROKER_CONFIG",
		})
	})
}

package broker

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func (l line) alter(topic string, validateOnly bool, changes ...configOp) error {
	r := &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: validateOnly,
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, Configs: changes,
		}}}
	return kerr.ErrorForCode(l.ask(r).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
}

// configs has "value source" by key.
func (l line) configs(kind kmsg.ConfigResourceType, name string) map[string]string {
	response := l.ask(&kmsg.DescribeConfigsRequest{
		Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}},
	})
	require.Empty(l.t, codesIn(response))
	all := map[string]string{}
	for _, e := range response.(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
		all[e.Name] = *e.Value + " " + e.Source.String()
	}
	return all
}

func setting(key, value string) configOp { return configOp{Name: key, Value: &value} }
func unsetting(key string) configOp {
	return configOp{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete}
}

// MirrorMaker 2 sets what its source sets, and deletes every other key that its source knows.
func TestConfigsAreSyncedAsMirrorMakerDoes(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t, func(_ *raftnode.Config, c *Config) { c.MaxMessageBytes = 5000 })
		l, topic := dialLine(t, b.addr), b.addTopics(t, 1, 1)[0]
		require.NoError(t, l.alter(topic, false, setting("retention.ms", "-1"),
			setting("max.message.bytes", "9000"), setting("cleanup.policy", ""),
			setting("remote.copy.lag.ms", "5"), setting("remote.storage.enable", "false"),
			unsetting("diskless.enable"), unsetting("of.a.later.kafka")))
		described := l.configs(kmsg.ConfigResourceTypeTopic, topic)
		require.Equal(t, "-1 DYNAMIC_TOPIC_CONFIG", described["retention.ms"], "it was set, if to its default")
		require.Equal(t, " DYNAMIC_TOPIC_CONFIG", described["cleanup.policy"])
		require.Equal(t, "-1 DEFAULT_CONFIG", described["retention.bytes"])

		require.NoError(t, l.alter(topic, false, unsetting("max.message.bytes"), unsetting("retention.ms")))
		described = l.configs(kmsg.ConfigResourceTypeTopic, topic)
		require.Equal(t, "5000 STATIC_BROKER_CONFIG", described["max.message.bytes"])
		require.Equal(t, "-1 DEFAULT_CONFIG", described["retention.ms"])
		for _, validateOnly := range []bool{true, false} {
			require.Equal(t, kerr.InvalidConfig, l.alter(topic, validateOnly, setting("remote.storage.enable", "true")))
		}

		id, _ := b.brokers.Self()
		own := l.configs(kmsg.ConfigResourceTypeBroker, fmt.Sprint(id))
		require.Equal(t, "5000 STATIC_BROKER_CONFIG", own["message.max.bytes"])
		require.Equal(t, "-1 DEFAULT_CONFIG", own["log.retention.ms"])
	})
}

func TestKeysThatKafka4DroppedAreDescribedOnlyIfSet(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		l := dialLine(t, b.addr)
		topic := b.addTopics(t, 1, 1)[0]
		require.NotContains(t, l.configs(kmsg.ConfigResourceTypeTopic, topic), "message.format.version")
		require.NoError(t, l.alter(topic, false, setting("message.format.version", "2.8-IV1"),
			setting("message.downconversion.enable", "FALSE"), setting("message.timestamp.difference.max.ms", "0")))
		described := l.configs(kmsg.ConfigResourceTypeTopic, topic)
		require.Equal(t, "2.8-IV1 DYNAMIC_TOPIC_CONFIG", described["message.format.version"])
		require.Equal(t, "false DYNAMIC_TOPIC_CONFIG", described["message.downconversion.enable"])
		require.Equal(t, "0 DYNAMIC_TOPIC_CONFIG", described["message.timestamp.difference.max.ms"])
	})
}

func TestDeletedConfigIsUnset(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		set, unset, v := startCounted(t).changedConfig(map[string]string{"max.message.bytes": "9000"},
			&configChange{ops: []configOp{unsetting("max.message.bytes")}})
		require.Zero(t, v)
		require.Empty(t, set)
		require.Equal(t, []string{"max.message.bytes"}, unset)
	})
}

func TestDefaultRetentionOutlastsChangesOfOtherKeys(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t, func(node *raftnode.Config, _ *Config) { node.Settings.NewTopics.RetentionMs = 5000 })
		l := dialLine(t, b.addr)
		retention := func(topic string) string { return l.configs(kmsg.ConfigResourceTypeTopic, topic)["retention.ms"] }
		replace := func(topic string) {
			require.Empty(t, codesIn(l.ask(&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
				Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "segment.ms", Value: new("1000")}}}}})))
		}
		const inherited = "5000 STATIC_BROKER_CONFIG"
		compact := []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: new("compact")}}
		require.Equal(t, []error{nil, nil}, l.create(7, false, newTopic{Topic: "new", NumPartitions: 1, ReplicationFactor: 1},
			newTopic{Topic: "without", NumPartitions: 1, ReplicationFactor: 1, Configs: compact}))
		require.Equal(t, inherited, retention("new"))
		replace("new")
		require.Equal(t, inherited, retention("new"))
		require.NoError(t, l.alter("new", false, unsetting("retention.ms")))
		require.Equal(t, inherited, retention("new"))
		require.NoError(t, l.alter("new", false, setting("retention.ms", "5000")))
		require.Equal(t, "5000 DYNAMIC_TOPIC_CONFIG", retention("new"))
		replace("new")
		require.Equal(t, inherited, retention("new"))

		replace("without")
		require.Equal(t, "-1 DEFAULT_CONFIG", retention("without"))
		require.NoError(t, l.alter("without", false, setting("retention.ms", "5000"))) // as a topic of an earlier release has it
		replace("without")
		require.Equal(t, "5000 DYNAMIC_TOPIC_CONFIG", retention("without"))
	})
}

func TestTopicDeletionCanBeDisabled(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t, func(_ *raftnode.Config, c *Config) { c.DisableTopicDeletion = true })
		l, topics := dialLine(t, b.addr), b.addTopics(t, 1, 1)
		for version, want := range map[int16]*kerr.Error{2: kerr.InvalidRequest, 5: kerr.TopicDeletionDisabled} {
			response := l.ask(&kmsg.DeleteTopicsRequest{Version: version, TopicNames: topics}).(*kmsg.DeleteTopicsResponse)
			require.Equal(t, want.Code, response.Topics[0].ErrorCode)
		}
		require.NotEmpty(t, l.configs(kmsg.ConfigResourceTypeTopic, topics[0]))
	})
}

func TestEveryDescribedKeyIsDocumentedOnRequest(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		l := dialLine(t, b.addr)
		id, _ := b.brokers.Self()
		for _, isAsked := range []bool{true, false} {
			response := l.ask(&kmsg.DescribeConfigsRequest{
				Version: 4, IncludeDocumentation: isAsked,
				Resources: []kmsg.DescribeConfigsRequestResource{
					{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: b.addTopics(t, 1, 1)[0]},
					{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(id)},
					{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g"},
				},
			})
			for _, resource := range response.(*kmsg.DescribeConfigsResponse).Resources {
				require.NotEmpty(t, resource.Configs)
				for _, e := range resource.Configs {
					require.Equal(t, isAsked, text(e.Documentation) != "", e.Name)
				}
			}
		}
	})
}

func TestInlineRateDoesNotChangeTheInlineBudget(t *testing.T) {
	for budget, want := range map[int64]int64{DefaultConfig().InlineBudgetBytes: 16 << 20, -1: 16 << 20, 0: 0} {
		config := Config{InlineRateBytes: 1 << 20, InlineBudgetBytes: budget}
		require.Equal(t, want, config.inlineBudget())
	}
}

package broker

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

type newTopic = kmsg.CreateTopicsRequestTopic

func (l line) create(version int16, validateOnly bool, topics ...newTopic) (errs []error) {
	request := &kmsg.CreateTopicsRequest{Version: version, ValidateOnly: validateOnly, Topics: topics}
	for _, t := range l.ask(request).(*kmsg.CreateTopicsResponse).Topics {
		errs = append(errs, kerr.ErrorForCode(t.ErrorCode))
	}
	return errs
}

func TestValidateOnlyRefusesWhatCreateTopicsDoes(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		l := dialLine(t, startCounted(t).addr)
		require.Equal(t, []error{nil}, l.create(0, false, newTopic{Topic: "taken", NumPartitions: 1, ReplicationFactor: 3}))
		for want, topic := range map[error]newTopic{
			kerr.InvalidTopicException:    {Topic: "no/name", NumPartitions: 1, ReplicationFactor: 1},
			kerr.TopicAlreadyExists:       {Topic: "taken", NumPartitions: 1, ReplicationFactor: 1},
			kerr.InvalidPartitions:        {Topic: "t", NumPartitions: 10_001, ReplicationFactor: 1},
			kerr.InvalidReplicationFactor: {Topic: "t", NumPartitions: 1},
			kerr.InvalidConfig: {
				Topic: "t", NumPartitions: 1, ReplicationFactor: 1, Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms"}},
			},
			kerr.InvalidReplicaAssignment: {
				Topic: "t", NumPartitions: -1, ReplicationFactor: -1,
				ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{}},
			},
		} {
			require.Equal(t, []error{want}, l.create(1, true, topic))
			require.Equal(t, []error{want}, l.create(7, false, topic))
		}
	})
}

func TestOneRequestCreatesALimitedNumberOfPartitions(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		var topics []newTopic
		for i := range 11 {
			topics = append(topics, newTopic{Topic: fmt.Sprint("t", i), NumPartitions: 10_000, ReplicationFactor: -1})
		}
		require.Equal(t, append(make([]error, 10), kerr.PolicyViolation), dialLine(t, startCounted(t).addr).create(7, true, topics...))
	})
}

func TestOneResponseHasTheConfigsOfALimitedNumberOfTopics(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: describes the configs of the most topics that a response can have")
	}
	simtime.Run(t, func(t *testing.T) {
		request := &kmsg.CreateTopicsRequest{Version: firstCreatedConfigs, ValidateOnly: true}
		for i := range maxDescribed + 1 {
			request.Topics = append(request.Topics, newTopic{Topic: fmt.Sprint("t", i), NumPartitions: 2, ReplicationFactor: -1})
		}
		topics := dialLine(t, startCounted(t).addr).ask(request).(*kmsg.CreateTopicsResponse).Topics
		require.Len(t, topics, maxDescribed+1)
		last, beyond := topics[maxDescribed-1], topics[maxDescribed]
		require.Len(t, last.Configs, len(new(DefaultConfig()).topicEntries(&ops.TopicInfo{})))
		require.Zero(t, last.ConfigErrorCode)
		require.Empty(t, beyond.Configs)
		require.Equal(t, kerr.PolicyViolation.Code, beyond.ConfigErrorCode)
		require.Zero(t, beyond.ErrorCode, "the topic itself is accepted")
		require.EqualValues(t, 2, beyond.NumPartitions)
	})
}

func TestMetadataCreatesTopicsAndNamesInvalidOnes(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		l := dialLine(t, startCounted(t, func(_ *raftnode.Config, c *Config) { c.AutoCreateTopics = true }).addr)
		ask := func(version int16, name string) error {
			response := l.ask(&kmsg.MetadataRequest{Version: version, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}})
			return kerr.ErrorForCode(response.(*kmsg.MetadataResponse).Topics[0].ErrorCode)
		}
		require.Equal(t, kerr.UnknownTopicOrPartition, ask(4, "orders"), "it does not allow it")
		require.NoError(t, ask(1, "orders"))
		for _, name := range []string{"no/name", "", "\xff"} {
			require.Equal(t, kerr.InvalidTopicException, ask(1, name))
			require.Equal(t, kerr.InvalidTopicException, ask(12, name))
		}
		require.NoError(t, ask(1, "__consumer_offsets"))
		for _, topic := range l.ask(&kmsg.MetadataRequest{Version: 12}).(*kmsg.MetadataResponse).Topics {
			require.Equal(t, *topic.Topic != "orders", topic.IsInternal, *topic.Topic)
		}
	})
}

// A message that quoted the whole name would be longer than a string of the protocol.
func TestLongestNameIsRefusedWithAMessage(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		g := startGuarded(t, objectstore.NewMemory(nil))
		dialLine(t, g.addr).addUser("ada")
		require.Equal(t, []error{kerr.TopicAuthorizationFailed},
			dialAs(t, g.addr, "ada").create(7, false, newTopic{Topic: strings.Repeat("n", math.MaxInt16)}))
	})
}

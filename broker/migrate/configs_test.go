package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
)

func TestCopiedConfig(t *testing.T) {
	type config = map[string]string
	for name, c := range map[string]struct{ values, own, present, want config }{
		"defaults that differ": {
			values: config{"retention.ms": "604800000", "retention.bytes": "-1"},
			want:   config{"retention.ms": "604800000"},
		},
		"own values": {
			values: config{"retention.ms": "-1", "remote.storage.enable": "true"},
			own:    config{"retention.ms": "-1", "remote.storage.enable": "true"},
			want:   config{"retention.ms": "-1"},
		},
		"any negative size": {
			values: config{"retention.bytes": "-5"}, own: config{"retention.bytes": "-5"},
			want: config{"retention.bytes": "-1"},
		},
		"the fence": {
			values: admin.Fence, own: admin.Fence, present: config{"max.message.bytes": "5000"},
			want: config{"max.message.bytes": "5000"},
		},
		"before Kafka 3.6": {
			values: config{keyTimestampDifference: "9"},
			want:   config{"message.timestamp.after.max.ms": "9", "message.timestamp.before.max.ms": "9"},
		},
	} {
		got := configOfCopy(admin.Config{Values: c.values, Own: c.own}, &ops.TopicInfo{Config: c.present})
		require.Equal(t, c.want, got.values(), name)
	}
}

func TestSourceDefaultsAreKeptApart(t *testing.T) {
	type config = map[string]string
	const size, age = "max.message.bytes", "retention.ms"
	for name, c := range map[string]struct {
		source  admin.Config
		present ops.TopicInfo
		want    copyConfig
	}{
		"inherited and own": {
			source: admin.Config{Values: config{age: "30", size: "7"}, Own: config{size: "7"}, Overridden: config{size: "5"}},
			want:   copyConfig{own: config{size: "7"}, defaults: config{age: "30", size: "5"}},
		},
		"a default that the source no longer tells": {
			source:  admin.Config{Values: config{age: "1"}, Own: config{age: "1"}},
			present: ops.TopicInfo{Defaults: config{age: "30"}},
			want:    copyConfig{own: config{age: "1"}, defaults: config{age: "30"}},
		},
		"an inherited value behind the fence": {
			source:  admin.Config{Values: admin.Fence, Own: admin.Fence},
			present: ops.TopicInfo{Config: config{size: "5"}, Defaults: config{size: "5"}, Inherited: []string{size}},
			want:    copyConfig{own: config{}, defaults: config{size: "5"}},
		},
	} {
		require.Equal(t, c.want, configOfCopy(c.source, &c.present), name)
	}
}

func TestSchemaValidationIsCopiedOnlyIfItCanWork(t *testing.T) {
	const enable, strategy = "confluent.value.schema.validation", "confluent.value.subject.name.strategy"
	own := map[string]string{enable: "true"}
	source := admin.Config{Values: own, Own: own}
	require.Equal(t, own, configOfCopy(source, &ops.TopicInfo{}).values())
	own[strategy] = "com.shop.OwnStrategy"
	require.Empty(t, configOfCopy(source, &ops.TopicInfo{}).values())
	require.Equal(t, []string{enable, strategy}, skippedKeys(source))
}

func TestGroupConfigsThatCannotBeCopiedAreListed(t *testing.T) {
	type config = map[string]string
	atSource := config{
		groupconfig.ShareIsolationLevel.Name: "read_committed", groupconfig.ShareRenew.Name: "FALSE",
		groupconfig.ShareDeliveryLimit.Name: "3", groupconfig.ShareMaxLocks.Name: "500",
		groupconfig.DeadLetterTopic.Name: "dlq.jobs", groupconfig.ShareAutoOffsetReset.Name: "never", "share.future": "1",
	}
	copied := &groupConfigCopy{
		GroupConfigs: &admin.GroupConfigs{Own: map[string]map[string]string{"workers": atSource}}, missing: map[string]map[string]string{},
	}
	copied.add("workers", config{groupconfig.ShareDeliveryLimit.Name: "4", groupconfig.ShareMaxLocks.Name: "500"})
	require.Equal(t, config{groupconfig.ShareIsolationLevel.Name: "read_committed", groupconfig.ShareRenew.Name: "false",
		groupconfig.DeadLetterTopic.Name: "dlq.jobs"},
		copied.missing["workers"])
	require.Equal(t, []string{
		"share.auto.offset.reset=never: cpnode does not support this value",
		`share.delivery.count.limit=3: the group keeps the value "4" that it has in this cluster`,
		"share.future=1: cpnode has no such key",
	}, copied.groups[0].Skipped)
}

func TestInternalTopicsNeverMatch(t *testing.T) {
	topics := map[string]*admin.Topic{"__consumer_offsets": {Internal: true}, "_schemas": {}}
	names, err := match(topics, []string{"*", "_schemas"})
	require.NoError(t, err)
	require.Equal(t, []string{"_schemas"}, names)
	_, err = match(topics, []string{"__consumer_offsets"})
	require.ErrorContains(t, err, "matches no topic")
}

func TestSourceWithoutTopicIDsIsRejected(t *testing.T) {
	cluster := &admin.Cluster{Topics: map[string]*admin.Topic{"orders": {}}}
	s := &selection{Cluster: cluster, existing: map[string]*ops.TopicInfo{"orders": {}}}
	require.ErrorContains(t, new(Controller).checkCopyable(s, "orders"), "Kafka 2.8 or later")
}

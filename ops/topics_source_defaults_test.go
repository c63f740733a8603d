package ops_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func TestACopyInheritsTheDefaultsOfItsSource(t *testing.T) {
	type config = map[string]string
	const age, policy = "retention.ms", "cleanup.policy"
	n := newNode(t, ops.DefaultSettings())
	var row store.Topic
	follow := func(own, defaults config, unset ...string) error {
		topic := ops.CreateTopic{
			TopicID: store.TopicID{1}, TopicName: "a", NumPartitions: 1, SourceClusterID: "source",
			Config: own, SourceDefaults: defaults, Unset: unset,
		}
		_, err := n.run(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}}, startMs)
		require.NoError(t, n.store.View(func(tx *store.ReadTx) (err error) {
			row, _, err = tx.Topic(topic.TopicID)
			return err
		}))
		return err
	}
	n.level(ops.SourceDefaultsLevel - 1)
	require.NoError(t, follow(config{age: "30"}, config{}))

	n.level(ops.SourceDefaultsLevel)
	require.NoError(t, follow(nil, config{age: "30"}))
	require.Empty(t, row.Inherited, "an own value stays until it is unset")
	require.NoError(t, follow(nil, config{age: "30", policy: "compact"}, age))
	require.Equal(t, config{age: "30", policy: "compact"}, row.Config)
	require.Equal(t, []string{policy, age}, row.Inherited)
	require.NotZero(t, row.CompactedSince)

	require.NoError(t, follow(config{age: "1"}, config{age: "30"}))
	require.Equal(t, config{age: "1"}, row.Config)
	require.NoError(t, follow(config{age: "1"}, config{age: "40"}))
	require.Equal(t, config{age: "40"}, row.Defaults)
	require.NoError(t, follow(nil, nil, age))
	require.Empty(t, row.Config)
	require.Empty(t, row.Defaults)
}

func TestSourceDefaultsAreValidated(t *testing.T) {
	for want, topic := range map[string]ops.CreateTopic{
		"only to a migrated topic": {SourceDefaults: map[string]string{"retention.ms": "1"}},
		"must be an integer":       {SourceClusterID: "source", SourceDefaults: map[string]string{"retention.ms": "soon"}},
		"cannot be inherited":      {SourceClusterID: "source", SourceDefaults: map[string]string{"table.enable": "true"}},
	} {
		require.ErrorContains(t, (&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}}).Validate(ops.DefaultLimits()), want)
	}
}

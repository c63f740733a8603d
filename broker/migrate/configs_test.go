package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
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
		require.Equal(t, c.want, copiedConfig(admin.Config{Values: c.values, Own: c.own}, c.present), name)
	}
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

func TestStartNeedsItsFeatureLevel(t *testing.T) {
	c := New(nil, Config{
		SourceFile: "unread", Objects: objectstore.NewMemory(nil),
		Lineage:      func() store.Lineage { return store.Lineage{} },
		FeatureLevel: func() uint64 { return ops.MigrationLevel - 1 },
	})
	_, err := c.Start(t.Context(), &api.StartMigrationRequest{Patterns: []string{"*"}})
	require.True(t, ops.HasCode(err, ops.UnsupportedFeatureLevel), err)
}

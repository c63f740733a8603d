package topicconfig

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLookup(t *testing.T) {
	for _, c := range []struct {
		config map[string]string
		value  int64
		set    bool
	}{
		{nil, 86400000, false},
		{map[string]string{"delete.retention.ms": "0"}, 0, true},
		{map[string]string{"delete.retention.ms": "soon"}, 86400000, false},
	} {
		value, set := DeleteRetentionMs.Lookup(c.config)
		require.Equal(t, c.value, value, c.config)
		require.Equal(t, c.set, set, c.config)
	}
}

func TestEmptyCleanupPolicyIsNotTheDefault(t *testing.T) {
	require.True(t, HasCleanupPolicy(nil, PolicyDelete))
	require.False(t, HasCleanupPolicy(map[string]string{"cleanup.policy": ""}, PolicyDelete))
	require.True(t, HasCleanupPolicy(map[string]string{"cleanup.policy": "delete,compact"}, PolicyCompact))
}

func TestMistakesInTheTablePanic(t *testing.T) {
	require.Panics(t, func() { boolean("preallocate") })
	require.Panics(t, func() { long("new.key", 0, atLeast(1)) })
	require.Nil(t, Find("new.key"))
}

func TestKeysThatKafka4DroppedAreOnlyStored(t *testing.T) {
	for name, c := range map[string]struct{ valid, invalid string }{
		"message.format.version":              {"0.10.2-IV0", "latest"},
		"message.downconversion.enable":       {"false", "no"},
		"message.timestamp.difference.max.ms": {"0", "-1"},
	} {
		key := Find(name)
		require.True(t, key.IsValid(c.valid), name)
		require.False(t, key.IsValid(c.invalid), name)
		require.False(t, key.Effective, name)
	}
}

package spelling

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNearest(t *testing.T) {
	known := []string{"id", "partition", "partitions", "retention.ms"}
	for typed, meant := range map[string]string{
		"partitoin":    "partition",
		"partitionss":  "partitions",
		"retention_ms": "retention.ms",
		"retention":    "retention.ms", // three letters off
		"retentio":     "",             // four
		"ix":           "id",
		"xy":           "", // nothing of "id" is left
	} {
		require.Equal(t, meant, Nearest(typed, known), typed)
	}
}

func TestSuggest(t *testing.T) {
	require.Equal(t, " (did you mean topic?)", Suggest("topik", []string{"topic"}))
	require.Empty(t, Suggest("cluster", []string{"topic"}))
}

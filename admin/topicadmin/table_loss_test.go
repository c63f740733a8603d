package topicadmin

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

func TestOnlyAShorterRetentionOfATableIsALoss(t *testing.T) {
	const key = "table.retention.ms"
	loss := func(from, to string) string {
		topic := &ops.DescribeTopicResponse{Config: map[string]string{key: from}}
		return tableLoss(topic, map[string]string{key: to})
	}
	require.Contains(t, loss("-1", "7"), "permanently drops its rows from before ")
	require.NotEmpty(t, loss("8", "7"))
	require.Empty(t, loss("7", "8"))
	require.Empty(t, loss("7", "-1"))
}

package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/ops"
)

func TestOlderTopicIsCompactedOnceMarked(t *testing.T) {
	t.Parallel()
	broker, err := loopback.FreeAddr()
	require.NoError(t, err)
	dir := filepath.Join(t.TempDir(), "data")
	n := startDev(t, dir, "--kafka.listen.addr="+broker, "--compaction.enable=false")
	topic := func(code int, input, line string) string {
		return typing(t, code, input, "topic "+line+" --endpoints="+n.URL())
	}
	unmarked := "not marked for compaction, so it keeps every record; `" + cli.Program + " topic compact orders` marks it\n"
	require.Contains(t, topic(exitOK, "", "create orders --config cleanup.policy=compact,segment.ms=100,min.cleanable.dirty.ratio=0"),
		"warning: topic orders is "+unmarked)
	topic(exitOK, "", "create plain")
	for _, value := range []string{"old", "new"} {
		require.NoError(t, kafkaClient(t, broker).ProduceSync(t.Context(), kgo.KeyStringRecord("key", value)).FirstErr())
	}
	require.Contains(t, topic(exitFailed, "", "compact orders --yes"), "compaction.enable is false on the leader")

	require.NoError(t, n.Stop())
	n = startDev(t, dir, "--kafka.listen.addr="+broker, "--compaction.interval.ms=20")
	require.Contains(t, topic(exitFailed, "", "compact plain"), "topic alter plain --config cleanup.policy=compact")
	require.Contains(t, topic(exitFailed, "n\n", "compact orders"), "all but the last record of each key in topic orders")
	require.Contains(t, topic(exitOK, "", "alter orders --config cleanup.policy=compact"), unmarked,
		"the same policy again changes nothing")
	require.Contains(t, topic(exitOK, "", "describe orders"), unmarked)

	require.Contains(t, topic(exitOK, "y\n", "compact orders"), "topic orders is now marked for compaction\n")
	require.Equal(t, "topic orders was already marked for compaction\n", topic(exitOK, "", "compact orders"))
	require.Eventually(t, func() bool {
		var shown ops.DescribeTopicResponse
		return json.Unmarshal([]byte(topic(exitOK, "", "describe orders -o json")), &shown) == nil &&
			shown.Logs[0].CompactedAt > 0 && shown.Logs[0].DirtyBytes == 0
	}, time.Minute, 10*time.Millisecond)
	require.Regexp(t, `last compacted at 2\S+Z; 0 B of \d+ B dirty\n.*DIRTY +LAST COMPACTED`, topic(exitOK, "", "describe orders"))
	first := kafkaClient(t, broker, kgo.ConsumeTopics("orders")).PollRecords(t.Context(), 1).Records()[0]
	require.Equal(t, []any{int64(1), "new"}, []any{first.Offset, string(first.Value)})
}

func TestAlterAsksBeforeRecordsAreCompacted(t *testing.T) {
	t.Parallel()
	n := startDev(t, filepath.Join(t.TempDir(), "data"))
	topic := func(code int, line string) string { return typing(t, code, "", "topic "+line+" --endpoints="+n.URL()) }
	topic(exitOK, "create empty")
	require.NotContains(t, topic(exitOK, "alter empty --config cleanup.policy=compact"), "note:")

	topic(exitOK, "create orders")
	orders, err := n.client.DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: "orders"})
	require.NoError(t, err)
	_, err = n.client.CommitFile(t.Context(),
		&ops.CommitFileRequest{ObjectKey: "a", FileSize: 900, Batches: []ops.CommitBatch{ops.PlainBatch(orders.TopicID, 0, 10).At(0, 900)}})
	require.NoError(t, err)
	require.Contains(t, topic(exitFailed, "alter orders --config cleanup.policy=compact"), "each key in topic orders (900 B)")
	require.NotContains(t, topic(exitOK, "describe orders"), "compact")
	topic(exitOK, "alter orders --config cleanup.policy=compact --yes")
	require.Contains(t, topic(exitOK, "describe orders"), "not compacted yet; 900 B of 900 B dirty\n")

	topic(exitOK, "alter orders --config cleanup.policy=delete")
	script, err := os.Open(os.DevNull)
	require.NoError(t, err)
	defer script.Close()
	var out strings.Builder
	require.Equal(t, exitOK,
		run(t.Context(), strings.Fields("topic alter orders --config cleanup.policy=compact --endpoints="+n.URL()), script, &out, &out))
	require.Contains(t, out.String(), "warning: Compaction permanently deletes")
}

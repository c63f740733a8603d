package main

import (
	"bytes"
	"context"
	"io"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

// A script that runs twice deletes nothing, and adds partitions.
func TestCreateLeavesAConfigurationAlone(t *testing.T) {
	t.Parallel()
	n := startDev(t, filepath.Join(t.TempDir(), "data"))
	topic := func(args ...string) result {
		return cpnode(t, append([]string{"topic"}, append(args, "--endpoints="+n.URL())...)...)
	}
	created := topic("create", "orders", "--config=retention.ms= 86400000",
		"--config=preallocate=TRUE", `--config="cleanup.policy=compact, delete"`)
	require.Equal(t, exitOK, created.code, created.stderr)
	require.Equal(t, exitOK, topic("create", "orders", "--partitions=3", "--config=retention.ms=86400000").code)

	again := topic("create", "orders", "--partitions=4", "--config=retention.ms=5")
	require.Equal(t, exitFailed, again.code)
	require.Contains(t, again.stderr,
		`topic orders already exists, and nothing was changed: retention.ms is "86400000", not "5"; to change it: `)
	require.Contains(t, again.stderr, " topic alter orders --config retention.ms=5\n")
	shown := topic("describe", "orders").stdout
	for _, line := range []string{"retention.ms=86400000\n", "preallocate=true\n", "cleanup.policy=compact,delete\n"} {
		require.Contains(t, shown, line)
	}
	answer, err := n.client.DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: "orders"})
	require.NoError(t, err)
	require.Len(t, answer.Logs, 3)
}

func TestAlterSaysWhatRetentionWillDelete(t *testing.T) {
	t.Parallel()
	n := startDev(t, filepath.Join(t.TempDir(), "data"), "--retention.enforcement.interval.ms=1d")
	alter := func(args ...string) result {
		return cpnode(t, append([]string{"topic", "alter", "orders", "--endpoints=" + n.URL()}, args...)...)
	}
	mustRun(t, "topic", "create", "orders", "--partitions=2", "--endpoints="+n.URL())
	topic, err := n.client.DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: "orders"})
	require.NoError(t, err)
	now := time.Now()
	for i, age := range []time.Duration{48 * time.Hour, time.Minute} {
		batch := ops.PlainBatch(topic.TopicID, 0, 10).At(0, 1000)
		batch.BatchMaxTimestamp = now.Add(-age).UnixMilli()
		_, err = n.client.CommitFile(t.Context(),
			&ops.CommitFileRequest{ObjectKey: string(rune('a' + i)), FileSize: 1000, Batches: []ops.CommitBatch{batch}})
		require.NoError(t, err)
	}

	require.Equal(t, exitOK, alter("--config=retention.bytes=1000000").code, "the state proves that nothing expires")
	require.Equal(t, exitOK, alter("--unset=retention.bytes").code)
	for want, args := range map[string][]string{
		// The batches have no objects, so the ages of their records are unknown.
		"may permanently delete up to 9 records of topic orders": {"--config=retention.ms=7d"},
		"at least 10 records, and up to 19 records of topic orders. Some records were not counted, because the node could not read " +
			"them from the object store. Continue? [y/N] cpnode: aborted; nothing was changed": {"--config=retention.ms=1d"},
		"deletes about 20 records":                         {"--config=retention.ms=5"},
		"deletes about 15 records":                         {"--config=retention.bytes=500"},
		"specify --config KEY=VALUE or --unset KEY":        {},
		"retention.msec is not a config key (did you mean": {"--unset=retention.msec"},
		"retention.ms is both set and unset":               {"--unset=retention.ms", "--config=retention.ms=5"},
		"retention.ms: must be an integer >= -1":           {"--config=retention.ms=x"},
	} {
		r := alter(args...)
		require.NotEqual(t, exitOK, r.code)
		require.Contains(t, r.stderr, want)
	}
	require.Equal(t, exitOK, alter("--config=retention.ms=5", "--yes").code)
	require.Equal(t, exitOK, alter("--unset=retention.ms").code)
	require.NotContains(t, mustRun(t, "topic", "describe", "orders", "--endpoints="+n.URL()), "retention.ms=")

	ctx, interrupt := context.WithCancel(t.Context())
	in, _ := io.Pipe()
	asked := &listening{onWrite: interrupt}
	code := run(ctx, []string{"topic", "delete", "orders", "--endpoints=" + n.URL()}, in, new(bytes.Buffer), asked)
	require.Equal(t, exitInterrupted, code)
	require.Contains(t, asked.text.String(), "[y/N]")
	require.Contains(t, mustRun(t, "topic", "list", "--endpoints="+n.URL()), "orders")
}

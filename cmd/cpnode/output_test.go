package main

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/logging"
	"github.com/cpnode/cpnode/ops"
)

func TestUsersTextStaysText(t *testing.T) {
	t.Parallel()
	const text, shown = "a\x1b[2J\nb", `a\x1b[2J\nb`
	n := startDev(t, filepath.Join(t.TempDir(), "data"))
	created, err := n.client.CreateTopics(t.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{
		{TopicID: demoOrders.id, TopicName: "orders", NumPartitions: 1,
			Config: map[string]string{"leader.replication.throttled.replicas": text}}}})
	require.NoError(t, err)
	require.Equal(t, ops.None, created.Topics[0].Error)
	_, err = n.client.CommitFile(t.Context(),
		&ops.CommitFileRequest{ObjectKey: text, FileSize: 9, Batches: []ops.CommitBatch{ops.PlainBatch(demoOrders.id, 0, 1).At(0, 9)}})
	require.NoError(t, err)
	require.Contains(t, mustRun(t, "topic", "describe", "orders", "--endpoints", n.URL()), shown)
	require.Contains(t, mustRun(t, "files", "list", "--endpoints", n.URL()), shown)
	r := cpnode(t, "check", "\x1b[2J")
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, `\x1b[2J`)
}

func TestAMembersTextStaysOnTheLineOfItsError(t *testing.T) {
	g := kafkaclient.Group{ID: "g\nforged", Members: []kafkaclient.Member{{ClientID: "c\nforged", Host: "/::1"}}}
	require.ErrorContains(t, g.Inactive(), `group "g\nforged" was not changed`)
	require.ErrorContains(t, g.Inactive(), `such as "c\nforged" at /::1`)
}

func TestCredentialsInURLsAreNeverShown(t *testing.T) {
	t.Parallel()
	for _, line := range []string{
		"config print --object.store.url s3://id:hunter2/x@bucket",
		"config print -o json --object.store.url s3://bucket?endpoint=http://id:hunter2@127.0.0.1:1",
		"config print --object.store.endpoint http://id:hunter2@127.0.0.1:1 --object.store.endpoint http://id:hunter2@127.0.0.1:2",
		"config validate --node-id a --object.store.url s3://bucket --object.store.endpoint ftp://id:hunter2@127.0.0.1:1",
		"topic list --endpoints ftp://ada:hunter2@127.0.0.1:1",
	} {
		r := cpnode(t, strings.Fields(line)...)
		require.Contains(t, r.stdout+r.stderr, "xxxxx@", line)
		require.NotContains(t, r.stdout+r.stderr, "hunter2", line)
	}
	var log strings.Builder
	const url = "http://id:hunter2@host"
	logging.New(&log, config.Default()).With("endpoint", url).Warn("cannot reach "+url, "error", errors.New(url), "all", []string{url})
	require.Equal(t, 4, strings.Count(log.String(), "http://xxxxx@host"))
}

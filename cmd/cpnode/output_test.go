package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

func TestPrinterEscapesWhatTerminalsActOn(t *testing.T) {
	const text, shown = "é 日本\\\"\x1b[2J\n\t\u009b\u202e\xff", `é 日本\"\x1b[2J\n\t\u009b\u202e\xff`
	var out strings.Builder
	p := printer{w: &out}
	p.line(text)
	p.linef("%-3d|%s\n%[2]s", 7, text)
	p.row(text, 1)
	p.table()
	require.NoError(t, p.err)
	require.Equal(t, shown+"\n7  |"+shown+"\n"+shown+"\n\n"+shown+"  1\n", out.String())
}

func TestUsersTextStaysText(t *testing.T) {
	t.Parallel()
	const text, shown = "a\x1b[2J\nb", `a\x1b[2J\nb`
	n := startDev(t, filepath.Join(t.TempDir(), "data"))
	created, err := n.client.CreateTopics(t.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{
		{TopicID: demoOrders.id, TopicName: "orders", NumPartitions: 1, Config: map[string]string{"leader.replication.throttled.replicas": text}}}})
	require.NoError(t, err)
	require.Equal(t, ops.None, created.Topics[0].Error)
	_, err = n.client.CommitFile(t.Context(), &ops.CommitFileRequest{ObjectKey: text, FileSize: 9, Batches: []ops.CommitBatch{ops.PlainBatch(demoOrders.id, 0, 1).At(0, 9)}})
	require.NoError(t, err)
	require.Contains(t, mustRun(t, "topic", "describe", "orders", "--endpoints", n.URL()), shown)
	require.Contains(t, mustRun(t, "files", "list", "--endpoints", n.URL()), shown)
	r := cpnode(t, "check", "\x1b[2J")
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, `\x1b[2J`)
}

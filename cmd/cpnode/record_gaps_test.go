package main

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/net/loopback"
)

func TestAnExportWithAHoleSaysSo(t *testing.T) {
	t.Parallel()
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	at := " --endpoints " + startDev(t, filepath.Join(t.TempDir(), "data"), "--kafka.listen.addr="+addr).URL()
	runSteps(t, []step{
		{exitOK, "", "topic create t --partitions 1" + at, "created"},
		{exitOK, "a\nb\nc\nd\n", "topic produce t" + at, ""},
		{exitOK, "", "topic consume t -g export -n 1" + at, "^a\n$"},
		{exitOK, "", "topic delete-records t --before 0=3 --yes" + at, ""},
		{exitOK, "", "topic consume t -g export -e" + at, "offsets 1 to 2 of partition 0 were deleted before they were read"},
		{exitOK, "", "topic consume t -e --read-committed" + at, "^d\n$"},
	})

	producer, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.TransactionalID("open"))
	require.NoError(t, err)
	defer producer.Close()
	typing(t, exitOK, "", "topic create empty --partitions 1"+at)
	var stale kadm.Offsets
	stale.AddOffset("t", 0, 20, -1)
	stale.AddOffset("empty", 0, 20, -1)
	require.NoError(t, kadm.NewClient(producer).CommitAllOffsets(t.Context(), "stale", stale))
	runSteps(t, []step{
		{exitOK, "", "topic consume t -g stale -n 1" + at, "offset 20 is beyond the end of partition 0"},
		{exitOK, "", "topic consume t -g stale -e" + at, "^$"},
		{exitOK, "", "topic consume empty -g stale -e" + at, "group stale is set to offset 0"},
		{exitOK, "", "topic consume empty -g stale -e" + at, "^$"},
	})

	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
	runSteps(t, []step{
		{exitOK, "e\n", "topic produce t" + at, ""},
		{exitOK, "", "topic consume t -e --read-committed" + at, "2 offsets of topic t are behind an open transaction"},
	})
}

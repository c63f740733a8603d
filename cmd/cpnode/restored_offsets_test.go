package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
)

type printedRestore struct {
	LeaderEpoch int32 `json:"leader_epoch"`
	RestoredAt  int64 `json:"restored_at"`
}

type printedRestoredOffsets struct {
	Restore    printedRestore
	Restores   []printedRestore
	Partitions []struct {
		TopicName string `json:"topic_name"`
		Partition int32
		End       int64 `json:"restored_end_offset"`
		GapEnd    int64 `json:"gap_end_offset"`
	}
}

// restoredEnds runs `topic restored-offsets`, and also returns each end offset under the key TOPIC-PARTITION.
func restoredEnds(t *testing.T, args string) (printed printedRestoredOffsets, ends map[string]int64) {
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, strings.Fields("topic restored-offsets -o json "+args)...)), &printed))
	ends = map[string]int64{}
	for _, p := range printed.Partitions {
		ends[fmt.Sprintf("%s-%d", p.TopicName, p.Partition)] = p.End
	}
	return printed, ends
}

// appendToOrders commits an object with records for a partition of the topic orders, and returns the index of the state.
func (c *claimant) appendToOrders(s *server.Server, key string, partition int32, records int64) uint64 {
	require.NoError(c.t, os.WriteFile(filepath.Join(c.bucket(), key), []byte("record"), 0o600))
	batch := ops.PlainBatch(store.TopicID{7}, partition, records).At(0, 6)
	_, err := s.Plane().CommitFile(c.t.Context(), &ops.CommitFileRequest{ObjectKey: key, FileSize: 6, Batches: []ops.CommitBatch{batch}})
	require.NoError(c.t, err)
	committed, err := s.Node().Committed(c.t.Context())
	require.NoError(c.t, err)
	return committed.AppliedIndex
}

func TestRestoredOffsetsOutlastRetentionAndALaterRecovery(t *testing.T) {
	t.Parallel()
	c := newClaimant(t)
	c.commit() // the first base precedes the point of the restore
	var point uint64
	c.while(func(s *server.Server, at string) {
		typing(t, exitOK, "", "topic create orders -p 2 --id "+store.TopicID{7}.String()+at)
		c.appendToOrders(s, "idle", 1, 5)
		point = c.appendToOrders(s, "kept", 0, 3)
		c.appendToOrders(s, "lost", 0, 4)
		typing(t, exitOK, "", "worker run archiver"+at)
		require.Contains(t, typing(t, exitFailed, "", "topic restored-offsets"+at), "never restored")
	})

	dir := t.TempDir()
	c.config.Node.DataDir = dir
	restore := fmt.Sprintf("%s --yes --to %d", strings.Join(restoreArgs(c.bucket(), dir), " "), point)
	runSteps(t, []step{
		{exitUsage, "", restore + " --extra-offsets -1", "must be a number from 0 to"},
		{exitUsage, "", restore + " --extra-offsets 1 --read-only", "contradicts --read-only"},
	})
	typing(t, exitOK, "", restore+" --extra-offsets 5000000000")
	var first printedRestore
	var gapEnd int64
	c.while(func(s *server.Server, at string) {
		c.appendToOrders(s, "new", 0, 10)
		typing(t, exitOK, "", "topic create wide -p 1001"+at) // more than one page
		printed, ends := restoredEnds(t, "orders orders"+at)
		require.Len(t, printed.Partitions, 2)
		require.Equal(t, map[string]int64{"orders-0": 3, "orders-1": 5}, ends)
		first = printed.Restore
		gapEnd = printed.Partitions[0].GapEnd
		typing(t, exitOK, "", fmt.Sprintf("topic delete-records orders --before 0=%d --yes", gapEnd+10)+at)
		require.Greater(t, gapEnd, int64(5_000_000_000+store.MinOffsetGap+7))
	})

	typing(t, exitOK, "", "recover --yes "+dir)
	c.while(func(s *server.Server, at string) {
		printed, ends := restoredEnds(t, at)
		require.Equal(t, []printedRestore{first, printed.Restore}, printed.Restores)
		require.Len(t, ends, 1003)
		require.Subset(t, ends, map[string]int64{"orders-0": gapEnd + 10, "orders-1": 5, "wide-1000": 0})
		earlier := fmt.Sprintf("--epoch %d", first.LeaderEpoch)
		_, ends = restoredEnds(t, earlier+at)
		require.Subset(t, ends, map[string]int64{"orders-0": 3, "orders-1": 5, "wide-1000": 0})
		runSteps(t, []step{
			{exitOK, "", "topic restored-offsets orders" + at, `\nearlier restore: ` + earlier},
			{exitOK, "", "topic restored-offsets orders " + earlier + at, fmt.Sprintf(`(?s)\nlater restore: .*\norders +0 +3 +%d `, gapEnd)},
			{exitUsage, "", "topic restored-offsets --epoch 2147483647" + at, "have no leader epoch 2147483647; select one of"},
			{exitOK, "", "topic restored-offsets orders --epoch 5" + at, "warning: these partitions have no leader epoch 5"},
			{exitUsage, "", "topic restored-offsets --epoch 0" + at, "--epoch: must be > 0"},
			{exitFailed, "", "topic restored-offsets order" + at, "UNKNOWN_TOPIC_OR_PARTITION"},
		})
		_, err := s.Plane().GetLeaderEpochs(t.Context(), &api.GetLeaderEpochsRequest{Requests: make([]ops.LogRef, 1001)})
		require.ErrorContains(t, err, "at most 1000")
	})
}

func TestBackupAndRecoveryContinueAboveTheArchive(t *testing.T) {
	t.Parallel()
	const archivedEnd = 500_000_000
	c := newClaimant(t)
	file := filepath.Join(t.TempDir(), "state.cpnode")
	c.while(func(_ *server.Server, at string) {
		typing(t, exitOK, "", "topic create orders -p 1 --id "+store.TopicID{7}.String()+at)
		typing(t, exitOK, "", "worker run archiver"+at)
		typing(t, exitOK, "", "backup "+file+at)
	})
	stale := t.TempDir()
	require.NoError(t, os.CopyFS(stale, os.DirFS(c.config.Node.DataDir)))
	c.while(func(s *server.Server, at string) {
		c.appendToOrders(s, "lost", 0, archivedEnd)
		typing(t, exitOK, "", "worker run archiver"+at)
	})

	restored := t.TempDir()
	bucket := " --object.store.url file://" + c.bucket()
	for dir, command := range map[string]string{
		stale: "recover --yes " + stale, restored: "restore " + file + " --node-id a --data-dir " + restored,
	} {
		typing(t, exitOK, "", command+bucket)
		c.config.Node.DataDir = dir
		c.while(func(_ *server.Server, at string) {
			printed, _ := restoredEnds(t, "orders"+at)
			require.Greater(t, printed.Partitions[0].GapEnd, int64(archivedEnd), command)
		})
	}
}

func TestCommandsReadAcrossTheOffsetGap(t *testing.T) {
	t.Parallel()
	c := newClaimant(t)
	c.config.KafkaAddr = "127.0.0.1:0"
	c.config.Kafka.InitialRebalanceDelay = 0
	c.while(func(s *server.Server, at string) {
		require.NoError(t, s.WaitReady(t.Context()))
		typing(t, exitOK, "", "topic create orders -p 1"+at)
		typing(t, exitOK, "a\nb\nc\n", "topic produce orders"+at)
		typing(t, exitOK, "", "topic consume orders -g readers -n 1"+at)
	})
	typing(t, exitOK, "", "recover --yes "+c.config.Node.DataDir)
	c.while(func(s *server.Server, at string) {
		require.NoError(t, s.WaitReady(t.Context()))
		runSteps(t, []step{
			{exitOK, "", "topic consume orders --exit" + at, `^a\nb\nc\n$`},
			{exitOK, "", "topic consume orders --exit --offset -2" + at, `^b\nc\n$`},
			{exitOK, "", "group describe readers -o json" + at, `"lag_records": ?2,`},
			{exitOK, "d\n", "topic produce orders" + at, ""},
			{exitOK, "", "topic consume orders --exit --offset -2" + at, `^c\nd\n$`},
			{exitOK, "", "topic consume orders --exit --offset 100" + at, `^d\n$`},
		})
	})
}

func TestGroupResetCountsNoOffsetGap(t *testing.T) {
	t.Parallel()
	c := newClaimant(t)
	c.config.KafkaAddr = "127.0.0.1:0"
	for i := range 3 { // three records before, between and after two gaps
		if i > 0 {
			typing(t, exitOK, "", "recover --yes "+c.config.Node.DataDir)
		}
		c.while(func(s *server.Server, at string) {
			require.NoError(t, s.WaitReady(t.Context()))
			if i == 0 {
				typing(t, exitOK, "", "topic create orders -p 1"+at)
			}
			typing(t, exitOK, "a\nb\nc\n", "topic produce orders"+at)
		})
	}
	c.while(func(s *server.Server, at string) {
		require.NoError(t, s.WaitReady(t.Context()))
		const reset = "group reset readers --topic orders --yes "
		runSteps(t, []step{ // the last two columns are CHANGE and NEW LAG
			{exitOK, "", reset + "--to 1" + at, ` 1 +\S+ +8\n`},
			{exitOK, "", "group copy-offsets readers others --yes" + at, ` 1 +\S+ +8\n`},
			{exitOK, "", reset + "--shift-by 1" + at, ` 2 +\+1 +7\n`},
			{exitOK, "", reset + "--shift-by 5" + at, ` \+5 +2\n`},
			{exitOK, "", reset + "--shift-by -2" + at, ` -2 +4\n`},
			{exitOK, "", reset + "--shift-by -4" + at, ` 1 +-4 +8\n`},
			{exitOK, "", reset + "--to 100" + at, ` 100 +\+2 +6\n`},
			{exitOK, "", reset + "--shift-by 1" + at, ` \+1 +5\n`},
			{exitOK, "", reset + "--shift-by 9223372036854775807" + at, ` \+5 +0\n`},
			{exitOK, "", reset + "--shift-by -9223372036854775808" + at, ` 0 +-9 +9\n`},
		})
	})
}

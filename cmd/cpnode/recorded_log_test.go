package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/replay"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/internal/net/compression"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

var recordLog = flag.Bool("record", false, "record the log of this release's feature level, unless there is one")

const logsDir = "../../test/testdata/logs"

// recordedDigests is the digest that each recorded log comes to, by its file's name.
func recordedDigests(t *testing.T) map[string]string {
	text, err := os.ReadFile(filepath.Join(logsDir, "digests.txt"))
	require.NoError(t, err)
	digests := map[string]string{}
	for line := range strings.Lines(string(text)) {
		name, digest, ok := strings.Cut(strings.TrimSpace(line), " ")
		require.True(t, ok, line)
		digests[name] = digest
	}
	return digests
}

// The log of a cluster of each feature level comes to the same state in this release
// and in every later one.
func TestRecordedLogsReplayToTheirDigests(t *testing.T) {
	t.Parallel()
	if *recordLog {
		recordLevel(t)
	}
	for level := 1; level <= ops.FeatureLevel; level++ {
		file := fmt.Sprintf("level-%d.jsonl", level)
		path := filepath.Join(logsDir, file)
		require.Contains(t, mustRun(t, "replay", path, "--digest", recordedDigests(t)[file]), "digest")
		covered := commandsOf(t, path)
		covered["index-files"] = true // it needs files of an earlier level, and changes nothing that the digest covers
		for _, op := range ops.All() {
			require.True(t, !op.IsWrite() || covered[op.Name] || op.FeatureLevel > uint64(level), "%s has no %s", file, op.Name)
		}
		require.True(t, covered["checkpoint-digest"])
		require.Equal(t, level >= 3, covered["set-clock"] && covered["doubt-tiers"])
	}
	r := cpnode(t, "replay", filepath.Join(logsDir, "level-1.jsonl"), "--digest", strings.Repeat("0", 32))
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "the digest is "+recordedDigests(t)["level-1.jsonl"])
}

// commandsOf is the operations of a dumped log.
func commandsOf(t *testing.T, path string) map[string]bool {
	in, err := os.Open(path)
	require.NoError(t, err)
	defer in.Close()
	found := map[string]bool{}
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		var e raftnode.LogEntry
		require.NoError(t, json.Unmarshal(lines.Bytes(), &e))
		require.Empty(t, e.Problem)
		found[e.Op] = true
	}
	require.NoError(t, lines.Err())
	return found
}

// recordLevel runs every operation on a cluster of three, split into small entries,
// and keeps its log with its digest.
func recordLevel(t *testing.T) {
	name := fmt.Sprintf("level-%d.jsonl", ops.FeatureLevel)
	nodes, clock := openThree(t)
	for _, trace := range []string{"../../test/testdata/golden/switch-1.jsonl", "../../api/examples.jsonl",
		"../../test/testdata/golden/maintenance-21.jsonl", "../../test/testdata/golden/datapath-11.jsonl"} {
		proposeTrace(t, nodes, clock, trace)
		propose(t, nodes, &ops.CheckpointDigest{})
	}
	clock.Store(1_800_000_000_000) // after all of them: while the state is ahead nothing expires
	proposeGroups(t, nodes)
	propose(t, nodes, &ops.SetAccessRequest{On: true})
	propose(t, nodes, &ops.AlterQuotaRequest{Entity: ops.QuotaEntity{User: "shop", DefaultClientID: true}, ProducerByteRate: 1 << 20})
	proposeTrash(t, nodes, clock)
	proposeInline(t, nodes, clock)
	proposeRetention(t, nodes)
	proposeTransactions(t, nodes)
	proposeCompaction(t, nodes, clock)
	proposeMoves(t, nodes)
	proposeShares(t, nodes)
	proposeTableMark(t, nodes)
	proposeTableLife(t, nodes)
	proposeSilence(t, nodes)
	propose(t, nodes, &ops.UpdateArchive{State: store.ArchiveOwned, Claim: 1, Floor: 0})
	proposeHolds(t, nodes, clock.Load())
	propose(t, nodes, &ops.SetClock{ClockMs: clock.Load() - 1000})
	propose(t, nodes, &ops.DoubtTiers{Doubt: store.TierDoubt{Index: 10, CreatedMs: clock.Load()}})
	require.Eventually(t, func() bool { // each has all of the log, which is taken from one of them
		last := nodes[0].Status().LastIndex
		return !slices.ContainsFunc(nodes, func(n embeddedNode) bool {
			s := n.Status()
			return s.LastIndex != last || s.CommitIndex != last
		})
	}, 30*time.Second, time.Millisecond)
	for _, n := range nodes {
		require.NoError(t, n.Close())
	}
	dir := filepath.Dir(nodes[0].dir)
	digest := ""
	for _, n := range nodes {
		report, err := raftnode.CheckDir(t.Context(), store.Child{}, n.dir)
		require.NoError(t, err)
		require.NoError(t, report.Err())
		require.True(t, digest == "" || digest == report.State.Digest)
		digest = report.State.Digest
	}
	mustRun(t, "dump", filepath.Join(dir, "n1"), "--log", "--with-secrets", "-o", filepath.Join(logsDir, name))
	f, err := os.OpenFile(filepath.Join(logsDir, "digests.txt"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	require.NoError(t, err)
	_, err = fmt.Fprintln(f, name, digest)
	require.NoError(t, errors.Join(err, f.Close()))
}

// proposeHolds ends holds in every way, and leaves one. The release of one of two equal holds keeps the other.
func proposeHolds(t *testing.T, nodes []embeddedNode, now int64) {
	for _, step := range []struct {
		update   ops.UpdateHolds
		released int64
	}{
		{ops.UpdateHolds{NowMs: now - 20, Until: now - 10}, 0},
		{ops.UpdateHolds{NowMs: now - 20, Until: now + 500}, 0},
		{ops.UpdateHolds{NowMs: now - 20, Until: now + 500}, 0},
		{ops.UpdateHolds{NowMs: now - 20, Release: store.Hold{From: now - 20, Until: now + 500}}, 1},
		{ops.UpdateHolds{NowMs: now - 10}, 0}, // the first has expired
		{ops.UpdateHolds{NowMs: now - 10, ReleaseAll: true}, 1},
		{ops.UpdateHolds{NowMs: now, Until: now + 1000}, 0},
	} {
		require.Equal(t, ops.HoldsUpdated{Released: step.released}, propose(t, nodes, &step.update))
	}
}

// proposeSilence records a broker's silence, clears it, and records it again.
func proposeSilence(t *testing.T, nodes []embeddedNode) {
	b := propose(t, nodes, &ops.RegisterNodeBrokerRequest{NodeID: "silent", IncarnationID: "recorded",
		Endpoints: []string{"silent:9092"}, Transient: true}).(*ops.RegisterNodeBrokerResponse)
	for version, ms := range []int64{900, 0, 1800} {
		silence := ops.BrokerSilence{BrokerID: b.BrokerID, BrokerEpoch: b.BrokerEpoch, SilentMs: ms, Version: int64(version)}
		require.Equal(t, ops.BrokerSilenceRecorded{Brokers: 1}, propose(t, nodes, &ops.RecordBrokerSilence{Brokers: []ops.BrokerSilence{silence}}))
	}
}

// proposeTrash has a topic come back once, and then be purged when its time has come.
func proposeTrash(t *testing.T, nodes []embeddedNode, clock *atomic.Int64) {
	id := store.TopicID{0xdd, 15: 1}
	trash := &ops.TrashTopicsRequest{TopicIDs: []store.TopicID{id}}
	propose(t, nodes, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: id, TopicName: "mistake", NumPartitions: 2}}})
	propose(t, nodes, trash)
	propose(t, nodes, &ops.UndeleteTopicRequest{TopicID: id, TopicName: "saved"})
	propose(t, nodes, trash)
	clock.Add(ops.DefaultSettings().UndeleteWindowMs)
	propose(t, nodes, &ops.PurgeDeletedLogsRequest{})
}

// proposeInline has two inline commits gathered into one batch, and forgotten. Others stay, one of them compressed.
func proposeInline(t *testing.T, nodes []embeddedNode, clock *atomic.Int64) {
	id := store.TopicID{0xcc, 15: 1}
	propose(t, nodes, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: id, TopicName: "small", NumPartitions: 1}}})
	for i := range 3 {
		propose(t, nodes,
			&ops.CommitFileRequest{ObjectKey: fmt.Sprint("inline/", i), FileSize: 1200, Bytes: ops.Bytes(strings.Repeat("record", 200)),
				Batches: []ops.CommitBatch{ops.PlainBatch(id, 0, 1).At(0, 1200)}})
	}
	compressed, _ := new(compression.Compressor).Compress([]byte(strings.Repeat("record", 200)))
	propose(t, nodes, &ops.CommitFileRequest{ObjectKey: "compressed", FileSize: 1200, Bytes: compressed, Compression: compression.Name,
		Batches: []ops.CommitBatch{ops.PlainBatch(id, 0, 1).At(0, 1200)}})
	first := firstBatch(t, nodes[0], ops.LogRef{TopicID: id})
	propose(t, nodes, &ops.MergeBatchesRequest{ObjectKey: "gathered", FileSize: 2400, Gathers: true, Batches: []ops.MergeBatch{
		{TopicID: id, FirstBatchID: first, Replaced: 1, ByteSize: 1200},
		{TopicID: id, FirstBatchID: first + 1, Replaced: 1, ByteOffset: 1200, ByteSize: 1200}}})
	clock.Add(ops.DefaultSettings().ForgottenKeyRetentionMs + 1)
	propose(t, nodes, &ops.ExpireGatheredRequest{})
}

// proposeRetention has one of three batches go, where keeping at most that size would take two.
func proposeRetention(t *testing.T, nodes []embeddedNode) {
	id := store.TopicID{0xbb, 15: 1}
	propose(t, nodes, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: id, TopicName: "sized", NumPartitions: 1,
		ReplicationFactor: 2, Config: map[string]string{"retention.bytes": "150"}}}})
	propose(t, nodes,
		&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: id, TopicName: "sized", Unset: []string{"retention.bytes"}}}})
	for i := range 3 {
		propose(t, nodes, &ops.CommitFileRequest{
			ObjectKey: fmt.Sprint("sized/", i), FileSize: 100, Batches: []ops.CommitBatch{ops.PlainBatch(id, 0, 1).At(0, 100)},
		})
	}
	propose(t, nodes, &ops.EnforceRetentionRequest{
		KeepAtLeast: true, Requests: []ops.EnforceRetention{{TopicID: id, RetentionBytes: 150, RetentionMs: -1}},
	})
}

// proposeTransactions ends transactions with records and offsets in every way, and leaves the last one open.
func proposeTransactions(t *testing.T, nodes []embeddedNode) {
	const id = "recorded"
	ref := ops.LogRef{TopicID: store.TopicID{0xaa, 15: 1}}
	propose(t, nodes,
		&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: ref.TopicID, TopicName: "transactional", NumPartitions: 1}}})
	broker := propose(t, nodes,
		&ops.RegisterNodeBrokerRequest{NodeID: "n2", IncarnationID: id, Endpoints: []string{"n2:9092"}}).(*ops.RegisterNodeBrokerResponse)
	propose(t, nodes, &ops.BrokerHeartbeatRequest{BrokerID: broker.BrokerID, BrokerEpoch: broker.BrokerEpoch})
	claim := &ops.ClaimGroupsRequest{Groups: []ops.ClaimGroup{{GroupID: id, BrokerID: broker.BrokerID, BrokerEpoch: broker.BrokerEpoch}}}
	epoch := propose(t, nodes, claim).(*ops.ClaimGroupsResponse).Groups[0].GroupEpoch
	for i := range int64(5) {
		p := propose(t, nodes,
			&ops.InitProducerRequest{TransactionalID: id, TimeoutMs: 60_000, ProducerID: -1, ProducerEpoch: -1}).(*ops.InitProducerResponse)
		batch := ops.PlainBatch(ref.TopicID, 0, 2).At(0, 100).From(p.ProducerID, p.ProducerEpoch, 0)
		batch.TransactionalID, batch.AddsPartition, batch.ChecksNumber = id, true, true
		late := batch.From(p.ProducerID, p.ProducerEpoch, 2)
		late.TransactionNumber = 1
		propose(t, nodes,
			&ops.CommitFileRequest{ObjectKey: fmt.Sprint("transactional/", i), FileSize: 100, Batches: []ops.CommitBatch{batch, late}})
		propose(t, nodes,
			&ops.CommitOffsetsRequest{Commits: []ops.OffsetCommit{{GroupID: id, GroupEpoch: epoch, Sequence: i, TransactionalID: id,
				ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, AddsGroup: true, ChecksNumber: true, TransactionNumber: i / 4,
				Offsets: []ops.CommittedOffset{{TopicID: ref.TopicID, Offset: i}}}}})
		switch i {
		case 0, 1:
			propose(t, nodes, &ops.EndTransactionRequest{
				TransactionalID: id, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Commit: i == 1, BumpEpoch: i == 1,
			})
		case 2:
			propose(t, nodes, &ops.AbortTransactionRequest{TransactionalID: id, ProducerID: -1, TimedOut: true})
		}
	}
	propose(t, nodes, &ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: ref.TopicID, Offset: 4}}})
	require.EqualValues(t, 1, propose(t, nodes, &ops.ExpireAbortsRequest{}).(*ops.ExpireAbortsResponse).Removed)
}

// proposeCompaction has one pass cut a merged batch and end, and leaves the next one, in which a tombstone expires, running.
func proposeCompaction(t *testing.T, nodes []embeddedNode, clock *atomic.Int64) {
	id := store.TopicID{0x99, 15: 1}
	propose(t, nodes,
		&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: id, TopicName: "compacted", NumPartitions: 1, Compact: true,
			Config: map[string]string{"cleanup.policy": "compact", "segment.bytes": "14", "delete.retention.ms": "1000"}}}})
	commit := func(key string) {
		propose(t, nodes,
			&ops.CommitFileRequest{ObjectKey: key, FileSize: 100, Batches: []ops.CommitBatch{ops.PlainBatch(id, 0, 10).At(0, 100)}})
	}
	begin := func() int64 {
		r := &ops.BeginCompactionRequest{Logs: []ops.BeginCompaction{{TopicID: id}}}
		return propose(t, nodes, r).(*ops.BeginCompactionResponse).Passes[0].Pass
	}
	swap := func(key string, b ops.CompactBatch) {
		b.TopicID, b.EndOffset, b.Replaced, b.ByteSize, b.UnreadOffset = id, 10, 1, 70, -1
		r := &ops.CompactBatchesRequest{ObjectKey: key, FileSize: 70, Batches: []ops.CompactBatch{b}}
		require.Equal(t, ops.None, propose(t, nodes, r).(*ops.CompactBatchesResponse).Batches[0].Error)
	}
	commit("dirty/0")
	pass := begin()
	commit("dirty/1")
	propose(t, nodes, &ops.MergeBatchesRequest{ObjectKey: "dirty/merged", FileSize: 200,
		Batches: []ops.MergeBatch{
			{TopicID: id, FirstBatchID: firstBatch(t, nodes[0], ops.LogRef{TopicID: id}), Replaced: 2, ByteSize: 200},
		}})
	swap("clean/0", ops.CompactBatch{Pass: pass, ReplacedBytes: 100, TombstonesEnd: 4, Last: true})
	clock.Add(1000)
	swap("clean/1", ops.CompactBatch{Pass: begin(), ReplacedBytes: 70, ByteOffset: -1})
}

// proposeMoves has an unmerged batch move without its deleted records, and then the one behind it.
func proposeMoves(t *testing.T, nodes []embeddedNode) {
	id := store.TopicID{0x9a, 15: 1}
	propose(t, nodes, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: id, TopicName: "reclaimed", NumPartitions: 1}}})
	propose(t, nodes, &ops.CommitFileRequest{ObjectKey: "sparse", FileSize: 1000,
		Batches: []ops.CommitBatch{ops.PlainBatch(id, 0, 10).At(0, 100), ops.PlainBatch(id, 0, 10).At(500, 100)}})
	propose(t, nodes, &ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: id, Offset: 4}}})
	var file store.File
	require.Eventually(t, func() bool {
		_, err := nodes[0].View(t.Context(), raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) (err error) {
			file, _, err = tx.FileByKey("sparse")
			return err
		})
		return err == nil && file.ID != 0
	}, time.Minute, time.Millisecond)
	r := &ops.MoveBatchesRequest{ObjectKey: "dense", FileSize: 170, Batches: []ops.MoveBatch{
		{TopicID: id, FileID: int64(file.ID), LastOffset: 9, ByteSize: 70, ErasedBelow: 4, Unmerged: true},
		{TopicID: id, FileID: int64(file.ID), BaseOffset: 10, LastOffset: 19, ByteOffset: 70, ByteSize: 100, Unmerged: true}}}
	for _, b := range propose(t, nodes, r).(*ops.MoveBatchesResponse).Batches {
		require.Equal(t, ops.None, b.Error)
	}
}

// embeddedNode is a node of this process with its directory.
type embeddedNode struct {
	*raftnode.Node
	dir string
}

// openThree is a ready cluster with a clock that the test sets, and small entries.
func openThree(t *testing.T) ([]embeddedNode, *atomic.Int64) {
	var clock atomic.Int64
	var peers []raftnode.Peer
	for i := range 3 {
		addr, err := loopback.FreeAddr()
		require.NoError(t, err)
		peers = append(peers, raftnode.Peer{ID: fmt.Sprintf("n%d", i+1), Addr: addr})
	}
	dir := t.TempDir()
	nodes := make([]embeddedNode, len(peers))
	for i, p := range peers {
		c := raftnode.DefaultConfig()
		c.NodeID, c.RaftAddr, c.Peers, c.DataDir = p.ID, p.Addr, peers, filepath.Join(dir, p.ID)
		c.ClockSettle, c.Now = 0, func() time.Time { return time.UnixMilli(clock.Load()) }
		s := &c.Settings
		s.InlineBytes, s.NewTopics.RetentionBytes = ops.DefaultInlineBytes, 1<<40
		s.PurgeRows, s.PruneRows, s.RetentionRows, s.DeleteRecordsRows, s.ExpireRows, s.ItemRows, s.BrokerRows = 3, 3, 3, 3, 3, 3, 3
		n, err := raftnode.Open(c)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, n.Close()) })
		nodes[i] = embeddedNode{n, c.DataDir}
	}
	return nodes, &clock
}

// proposeTrace has the writes of a trace carried out at their times, whatever they
// answer: another trace may have come before.
func proposeTrace(t *testing.T, nodes []embeddedNode, clock *atomic.Int64, path string) {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		var tr replay.Record
		require.NoError(t, json.Unmarshal([]byte(line), &tr))
		op, ok := ops.Lookup(tr.Op)
		require.True(t, ok)
		request := op.NewRequest()
		if !op.IsWrite() || wire.Decode(wire.JSON, tr.Request, request, wire.Limits{}) != nil ||
			request.Validate(ops.DefaultLimits()) != nil {
			continue
		}
		clock.Store(tr.NowMs)
		propose(t, nodes, request.(ops.Write))
	}
}

// proposeGroups has a node's broker coordinate groups, and the state forget them again; on the
// way it merges a batch. Ids and epochs are those of answers, since other traces came before.
func proposeGroups(t *testing.T, nodes []embeddedNode) {
	broker := propose(t, nodes, &ops.RegisterNodeBrokerRequest{NodeID: "n1",
		IncarnationID: "recorded", Endpoints: []string{"n1:9092"}}).(*ops.RegisterNodeBrokerResponse)
	propose(t, nodes, &ops.BrokerHeartbeatRequest{BrokerID: broker.BrokerID, BrokerEpoch: broker.BrokerEpoch})
	ref := ops.LogRef{TopicID: store.TopicID{0xee, 15: 1}}
	propose(t, nodes, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: ref.TopicID, TopicName: "recorded", NumPartitions: 1}}})
	begins := ops.PlainBatch(ref.TopicID, 0, 10).At(0, 100).From(7, 0, 40)
	begins.BeginsProducer = true
	propose(t, nodes, &ops.CommitFileRequest{ObjectKey: "recorded", FileSize: 100, Batches: []ops.CommitBatch{begins}})
	propose(t, nodes, &ops.MergeBatchesRequest{ObjectKey: "merged", FileSize: 100,
		Batches: []ops.MergeBatch{{TopicID: ref.TopicID, FirstBatchID: firstBatch(t, nodes[0], ref), Replaced: 1, ByteSize: 100}}})
	for _, id := range []string{"left", "deleted"} {
		claim := &ops.ClaimGroupsRequest{
			Groups: []ops.ClaimGroup{{GroupID: id, BrokerID: broker.BrokerID, BrokerEpoch: broker.BrokerEpoch}},
		}
		epoch := propose(t, nodes, claim).(*ops.ClaimGroupsResponse).Groups[0].GroupEpoch
		propose(t, nodes,
			&ops.PutGroupRequest{GroupID: id, GroupEpoch: epoch, Generation: 1, ProtocolType: "consumer", State: ops.Bytes("state")})
		for sequence := range int64(2) {
			propose(t, nodes, &ops.CommitOffsetsRequest{Commits: []ops.OffsetCommit{{GroupID: id, GroupEpoch: epoch, Sequence: sequence,
				Offsets: []ops.CommittedOffset{{TopicID: ref.TopicID, Offset: 5 + sequence, LeaderEpoch: -1}}}}})
			if sequence == 0 {
				propose(t, nodes, &ops.DeleteOffsetsRequest{GroupID: id, GroupEpoch: epoch, Partitions: []ops.LogRef{ref}})
			}
		}
		propose(t, nodes, &ops.PutGroupConfigRequest{GroupID: id,
			Config: map[string]string{groupconfig.ConsumerTiming.SessionTimeout.Name: "50000"}})
		propose(t, nodes, &ops.PutGroupRequest{GroupID: id, GroupEpoch: epoch, Sequence: 1,
			MembersOnly: true, MemberStates: []ops.GroupMember{{MemberID: "m", State: ops.Bytes("row")}}})
		propose(t, nodes,
			&ops.PutGroupRequest{GroupID: id, GroupEpoch: epoch, Generation: 2, Sequence: 2, Follows: 1, Type: ops.ConsumerGroupType})
		propose(t, nodes, &ops.ClaimGroupsRequest{Groups: []ops.ClaimGroup{
			{GroupID: "absent", BrokerID: broker.BrokerID, BrokerEpoch: broker.BrokerEpoch, IfExists: true},
			{GroupID: id + " too", BrokerID: broker.BrokerID, BrokerEpoch: broker.BrokerEpoch}}})
		if id == "deleted" {
			propose(t, nodes, &ops.DeleteOffsetsRequest{GroupID: id, GroupEpoch: epoch, Partitions: []ops.LogRef{ref},
				CommittedBefore: math.MaxInt64, Generation: 2, Sequence: 2})
			propose(t, nodes, &ops.DeleteGroupsRequest{Groups: []ops.DeleteGroup{{GroupID: id, GroupEpoch: epoch}}})
		} else {
			propose(t, nodes, &ops.ClaimGroupsRequest{Groups: []ops.ClaimGroup{
				{GroupID: id, BrokerID: broker.BrokerID, BrokerEpoch: broker.BrokerEpoch, Replaces: epoch}}})
		}
	}
	propose(t, nodes, &ops.ExpireOffsetsRequest{EmptyBefore: math.MaxInt64})
	propose(t, nodes, &ops.CheckpointDigest{})
}

// proposeShares leaves a share group with a member and a row, after another row was reset and deleted.
func proposeShares(t *testing.T, nodes []embeddedNode) {
	b := propose(t, nodes, &ops.RegisterNodeBrokerRequest{NodeID: "holder", IncarnationID: "recorded",
		Endpoints: []string{"holder:9092"}, Transient: true}).(*ops.RegisterNodeBrokerResponse)
	row := ops.SharePartition{GroupID: "sharers", TopicID: store.TopicID{0xee, 15: 78}}
	propose(t, nodes, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: row.TopicID, TopicName: "shared", NumPartitions: 2}}})
	batch := ops.PlainBatch(row.TopicID, 0, 10).At(0, 100)
	propose(t, nodes, &ops.CommitFileRequest{ObjectKey: "shared", FileSize: 100, Batches: []ops.CommitBatch{batch}})
	claim := &ops.ClaimGroupsRequest{Groups: []ops.ClaimGroup{{GroupID: row.GroupID, BrokerID: b.BrokerID, BrokerEpoch: b.BrokerEpoch}}}
	epoch := propose(t, nodes, claim).(*ops.ClaimGroupsResponse).Groups[0].GroupEpoch
	group := ops.PutGroupRequest{GroupID: row.GroupID, GroupEpoch: epoch, Type: ops.ShareGroupType, ProtocolType: "share", Sequence: 1}
	propose(t, nodes, &group)
	propose(t, nodes, &ops.PutGroupConfigRequest{GroupID: row.GroupID,
		Config: map[string]string{groupconfig.ShareAutoOffsetReset.Name: "earliest"}})
	both := []ops.AlterSharePartition{{TopicID: row.TopicID, StartOffset: -1}, {TopicID: row.TopicID, Partition: 1}}
	for _, action := range []string{ops.ShareCreate, ops.ShareReset, ops.ShareDelete} {
		propose(t, nodes, &ops.AlterSharePartitionsRequest{GroupID: row.GroupID, GroupEpoch: epoch, Action: action, Partitions: both})
		both = both[len(both)-1:]
	}
	group.Sequence, group.Follows, group.Members = 2, 1, 1
	group.MemberStates = []ops.GroupMember{{MemberID: "m", State: ops.Bytes("row"), ClientID: "worker"}}
	propose(t, nodes, &group)
	held := propose(t, nodes, &ops.ClaimSharePartitionsRequest{BrokerID: b.BrokerID, BrokerEpoch: b.BrokerEpoch,
		Partitions: []ops.ClaimSharePartition{{SharePartition: row}}}).(*ops.ClaimSharePartitionsResponse).Partitions[0]
	put := propose(t, nodes, &ops.PutSharePartitionsRequest{Partitions: []ops.PutSharePartition{{
		SharePartition: row, HolderEpoch: held.HolderEpoch, LeaderEpoch: held.LeaderEpoch, Sequence: 1, StartOffset: 2,
		Runs: []ops.ShareRun{{FirstOffset: 2, LastOffset: 3, DeliveryCount: 1}, {FirstOffset: 6, LastOffset: 9, Finished: true}},
	}}})
	require.Equal(t, ops.None, put.(*ops.PutSharePartitionsResponse).Partitions[0].Error)
}

// firstBatch is the id of a partition's first batch, once the node has it.
func firstBatch(t *testing.T, n embeddedNode, ref ops.LogRef) (id int64) {
	find := &ops.FindBatchesRequest{Inline: true, Requests: []ops.FindBatches{{TopicID: ref.TopicID, Partition: ref.Partition}}}
	require.Eventually(t, func() bool {
		_, err := n.View(t.Context(), raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) error {
			answer, err := find.Query(tx, ops.DefaultLimits())
			if err == nil && len(answer.(*ops.FindBatchesResponse).Responses[0].Batches) > 0 {
				id = answer.(*ops.FindBatchesResponse).Responses[0].Batches[0].BatchID
			}
			return err
		})
		return err == nil && id > 0
	}, 30*time.Second, time.Millisecond)
	return id
}

// propose has a write carried out, and returns its answer unless it was refused.
func propose(t *testing.T, nodes []embeddedNode, w ops.Write) (answer any) {
	require.Eventually(t, func() bool {
		for _, n := range nodes {
			if n.Ready() != nil || n.Status().Role != "leader" {
				continue
			}
			result, err := n.Propose(t.Context(), w)
			if refused := (&ops.Error{}); err == nil || errors.As(err, &refused) && refused.Code != ops.NoLeader {
				answer = result.Answer
				return true
			}
		}
		return false
	}, 30*time.Second, time.Millisecond)
	return answer
}

// proposeTableLife erases from a table, deletes the topic, creates the topic again, and purges the first topic with its erasure.
func proposeTableLife(t *testing.T, nodes []embeddedNode) {
	first, second := store.TopicID{0xe1, 15: 1}, store.TopicID{0xe1, 15: 2}
	create := func(id store.TopicID) {
		topic := ops.CreateTopic{TopicID: id, TopicName: "twice", NumPartitions: 1, Config: map[string]string{"table.enable": "true"}}
		propose(t, nodes, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}})
	}
	create(first)
	propose(t, nodes, &ops.CommitFileRequest{ObjectKey: "twice", FileSize: 100, Batches: []ops.CommitBatch{ops.PlainBatch(first, 0, 10).At(0, 100)}})
	var table store.TableID
	for _, n := range nodes { // at least the leader has applied the creation
		_, err := n.View(t.Context(), raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) error {
			id, _, err := tx.TableOfTopic(first)
			table = cmp.Or(table, id)
			return err
		})
		require.NoError(t, err)
	}
	propose(t, nodes, &ops.EraseTableRowsRequest{TableID: table, Digests: make(ops.Bytes, 16)})
	propose(t, nodes, &ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{first}})
	create(second)
	propose(t, nodes, &ops.CommitTableRequest{
		TableID: table, Location: "s3://lake/twice", Metadata: "metadata/1", Ranges: []ops.TableRange{{To: 10}}, ErasedKeys: make(ops.Bytes, 16),
	})
	propose(t, nodes, &ops.PurgeDeletedLogsRequest{})
}

// proposeTableMark finishes a rewrite, an erasure and some sweeps of the examples' table.
func proposeTableMark(t *testing.T, nodes []embeddedNode) {
	id, err := store.ParseTopicID("fd44201b-9145-5d16-9049-d2747d29c7aa")
	require.NoError(t, err)
	propose(t, nodes, &ops.AdvanceTableMark{TableID: id, Version: 1})
	propose(t, nodes, &ops.ReportTableRequest{TableID: id, IsSplit: true, Text: "total is also in total_2"})
	propose(t, nodes, &ops.CommitTableRequest{TableID: id, Version: 1, Location: "s3://lake/views", Metadata: "metadata/2", Rewritten: 1})
	propose(t, nodes, &ops.CommitTableRequest{
		TableID: id, Version: 2, Location: "s3://lake/views", Metadata: "metadata/3", Rewritten: 1, Erased: 1,
		Totals: store.TableTotals{Keyless: 2, Erased: 3},
	})
	propose(t, nodes, &ops.AdvanceTableMark{TableID: id, Version: 2})
	propose(t, nodes, &ops.AdvanceTableMark{TableID: id, Version: 3, Incomplete: true})
	propose(t, nodes, &ops.AdvanceTableMark{TableID: id, Version: 3})
	propose(t, nodes, &ops.CommitTableRequest{
		TableID: id, Version: 3, Location: "s3://lake/views", Metadata: "metadata/4", Rewritten: 1, Erased: 1,
		Missed: store.TableMissed{Rows: 4, Fields: []store.TableMissedField{{Name: "total", Cause: "split", Text: "Rewrite the table."}}},
	})
	glue := store.TableGlue{Catalog: "eu-west-1", Database: "lake", Name: "views", Owner: "0f", Exposed: true}
	propose(t, nodes, &ops.RecordTableGlue{TableID: id, Glue: glue})
	propose(t, nodes, &ops.AlterTableRequest{TableID: id, ForgetGlue: true})
	propose(t, nodes, &ops.RecordTableGlue{TableID: id, Glue: glue})
	glue.Version = 4
	propose(t, nodes, &ops.RecordTableGlue{TableID: id, Glue: glue})
	propose(t, nodes, &ops.CommitTableRequest{TableID: id, Version: 4, Location: "s3://lake/views", Metadata: "metadata/5", Erased: 1})
}

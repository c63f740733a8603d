package ops_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/net/compression"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

var (
	smallTopic = store.TopicID{15: 1}
	smallBytes = bytes.Repeat([]byte("hello"), 20)
)

func small(key string) *ops.CommitFileRequest {
	return &ops.CommitFileRequest{ObjectKey: key, FileSize: 100, Bytes: smallBytes, Batches: []ops.CommitBatch{ops.PlainBatch(smallTopic, 0, 1).At(0, 100)}}
}

func gathers(key string, ids ...int64) *ops.MergeBatchesRequest {
	r := &ops.MergeBatchesRequest{ObjectKey: key, Gathers: true}
	for i, id := range ids {
		r.Batches = append(r.Batches, ops.MergeBatch{TopicID: smallTopic, FirstBatchID: id, Replaced: 1, ByteOffset: int64(100 * i), ByteSize: 100})
	}
	return r
}

// inlineNode has room for three small commits.
func inlineNode(t *testing.T, level uint64, config map[string]string) *node {
	n := newNode(t, rows(1))
	n.settings.InlineBytes = 300
	n.level(level)
	n.takes(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: smallTopic, TopicName: "small", NumPartitions: 1, Config: config}}}, startMs)
	return n
}

func (n *node) takes(r ops.Request, nowMs int64) any {
	n.t.Helper()
	answer, err := n.run(r, nowMs)
	require.NoError(n.t, err)
	return answer
}

func (n *node) refusesUnlogged(r ops.Request, says string) {
	n.t.Helper()
	logged := len(n.log)
	_, err := n.run(r, startMs)
	require.ErrorContains(n.t, err, says)
	require.Len(n.t, n.log, logged)
}

func TestRefusedBytesNeverEnterTheLog(t *testing.T) {
	inlineNode(t, ops.InlineLevel, map[string]string{"diskless.latency": "bucket"}).refusesUnlogged(small("a"), "diskless.latency=bucket")

	n := inlineNode(t, ops.InlineLevel, nil)
	wrong := small("a")
	wrong.Batches[0].ByteOffset = 1
	n.refusesUnlogged(wrong, "batches[0].byte_offset")
	wrong.FileSize = 101
	n.refusesUnlogged(wrong, "file_size: must be 100")
	for _, key := range []string{"a", "b", "c", "a"} { // a repeat needs no room
		n.takes(small(key), startMs)
	}
	n.refusesUnlogged(small("d"), "INLINE_REFUSED: bytes: 300 are already stored inline")
	n.settings.InlineBytes = 0
	n.refusesUnlogged(small("d"), "no object store")
}

func TestCommitWithoutBytesIsLoggedAsBefore(t *testing.T) {
	with, without := inlineNode(t, ops.InlineLevel-1, nil), inlineNode(t, ops.InlineLevel-1, nil)
	r := small("a")
	r.Bytes = ops.Bytes{}
	with.takes(r, startMs)
	r.Bytes, without.settings.InlineBytes = nil, 0
	without.takes(r, startMs)
	require.Equal(t, without.log, with.log)
}

func TestGatheredCommitIsAnsweredAgainUntilItIsForgotten(t *testing.T) {
	n := inlineNode(t, ops.InlineLevel, nil)
	first := n.takes(small("a"), startMs).(*ops.CommitFileResponse)
	n.takes(gathers("g", 1), 2000)
	n.takes(&ops.DeleteFilesRequest{ObjectKeys: []string{"a"}}, 2000)
	end := 2000 + n.settings.ForgottenKeyRetentionMs
	n.takes(&ops.ExpireGatheredRequest{}, end)
	require.Equal(t, &ops.CommitFileResponse{Batches: first.Batches, Replayed: true}, n.takes(small("a"), end))
	n.takes(&ops.ExpireGatheredRequest{}, end+1)
	require.Equal(t, store.Totals{Topics: 1, LiveLogs: 1, Batches: 1, FilesUploaded: 1, Replays: 1}, n.meta().Totals)
}

func TestBulkCommitIsAnsweredAgainAcrossAnUpgrade(t *testing.T) {
	bulk := func(key, content string) *ops.CommitFileRequest {
		r := small(key)
		r.Bytes, r.FileSize = bytes.Repeat([]byte(content), 50_000), 50_000
		return r
	}
	n := inlineNode(t, ops.BulkLevel-1, nil)
	n.settings.InlineBytes = 1 << 20
	n.takes(bulk("before", "a"), startMs)
	n.level(ops.BulkLevel)
	n.takes(bulk("after", "a"), startMs)
	for _, key := range []string{"before", "after"} {
		require.True(t, n.takes(bulk(key, "a"), startMs).(*ops.CommitFileResponse).Replayed, key)
		n.refusesUnlogged(bulk(key, "b"), "with different content")
	}
	n.settings.InlineBytes = 160_000
	n.refusesUnlogged(bulk("reserved", "a"), "the limit is 120000")
	n.takes(small("small"), startMs)
}

// The batch that grows is the first and the last of blocks and of timestamp groups, which closing recounts.
func TestGatheredBatchGrowsOverEntries(t *testing.T) {
	n := inlineNode(t, ops.InlineLevel, nil)
	for i := range int64(300) {
		n.takes(small(fmt.Sprint("a", i)), startMs+2*i)
		n.takes(small(fmt.Sprint("b", i)), startMs+2*i+1)
		n.takes(gathers(fmt.Sprint("g", i), 4*i+1, 4*i+2), startMs)
		require.Equal(t, i+1, n.meta().Totals.Batches)
	}
}

// The object may be deleted from then on, so nothing more goes into it.
func TestObjectLosesItsBatchesBetweenTwoEntries(t *testing.T) {
	n := inlineNode(t, ops.InlineLevel, nil)
	n.takes(small("a"), startMs)
	n.takes(small("b"), startMs)
	out, err := ops.Run(gathers("g", 1, 2), n.settings, n.view, func() int64 { return startMs }, func(cmd ops.Command) (any, error) {
		defer n.takes(&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: smallTopic, Offset: 1}}}, startMs)
		return n.propose(cmd, startMs)
	})
	require.NoError(t, err)
	require.Equal(t, ops.OffsetOutOfRange, out.Answer.(*ops.MergeBatchesResponse).Batches[1].Error)
	require.EqualValues(t, 100, n.meta().Totals.InlineBytes)
}

func TestDumpedCommitHasNoRecords(t *testing.T) {
	n := inlineNode(t, ops.InlineLevel, nil)
	n.takes(small("a"), startMs)
	e, err := ops.Decode(n.log[len(n.log)-1])
	require.NoError(t, err)
	cmd, hidden := ops.WithoutSecrets(e.Command)
	require.True(t, hidden)
	entry, err := ops.Encode(cmd, startMs)
	require.NoError(t, err)
	require.NotContains(t, string(entry), "hello")
}

// A gathered batch ends with the newest records of its partition, and may be larger than all that is to be retained.
func TestRetentionBySizeKeepsAGatheredBatchUntilAllOfItIsDue(t *testing.T) {
	n := inlineNode(t, ops.InlineLevel, nil)
	start := func() int64 {
		r := &ops.EnforceRetentionRequest{Requests: []ops.EnforceRetention{{TopicID: smallTopic, RetentionBytes: 200, RetentionMs: -1}}}
		return n.takes(r, startMs).(*ops.EnforceRetentionResponse).Responses[0].LogStartOffset
	}
	for _, key := range []string{"a", "b", "c"} {
		n.takes(small(key), startMs)
	}
	n.takes(gathers("g", 1, 2, 3), startMs)
	for _, key := range []string{"d", "e"} {
		logged := len(n.log)
		require.Zero(t, start())
		require.Len(t, n.log, logged)
		n.takes(small(key), startMs)
	}
	require.EqualValues(t, 3, start())
}

func compressedCommit(key string, content []byte) *ops.CommitFileRequest {
	compressed, _ := new(compression.Compressor).Compress(content)
	return &ops.CommitFileRequest{ObjectKey: key, FileSize: int64(len(content)), Bytes: compressed, Compression: compression.Name,
		Batches: []ops.CommitBatch{ops.PlainBatch(smallTopic, 0, 1).At(0, int64(len(content)))}}
}

func TestCompressedCommitIsLoggedSmallAndReadWhole(t *testing.T) {
	content := bytes.Repeat([]byte("hello"), 10_000)
	n := inlineNode(t, ops.InlineCompressionLevel, nil)
	n.settings.InlineBytes = 110_000
	n.takes(compressedCommit("a", content), startMs)
	require.Less(t, len(n.log[len(n.log)-1]), 300)
	require.True(t, n.takes(compressedCommit("a", content), startMs).(*ops.CommitFileResponse).Replayed)
	found := n.takes(&ops.FindBatchesRequest{Inline: true, Requests: []ops.FindBatches{{TopicID: smallTopic}}}, startMs)
	require.Equal(t, ops.Content(content), found.(*ops.FindBatchesResponse).Responses[0].Batches[0].Bytes)
	n.refusesUnlogged(compressedCommit("b", content), "50000 are already stored inline, the limit is 82500")

	e, err := ops.Decode(n.log[len(n.log)-1])
	require.NoError(t, err)
	hidden, _ := ops.WithoutSecrets(e.Command)
	entry, err := ops.Encode(hidden, startMs)
	require.NoError(t, err)
	require.True(t, bytes.Contains(entry, make([]byte, len(content))))
}

func TestDamagedCompressedCommitIsRejected(t *testing.T) {
	n := inlineNode(t, ops.InlineCompressionLevel, nil)
	n.settings.InlineBytes = ops.DefaultInlineBytes
	for _, test := range []struct {
		says   string
		damage func(*ops.CommitFileRequest)
	}{
		{"compression: must be zstd", func(r *ops.CommitFileRequest) { r.Compression = "gzip" }},
		{"requires bytes", func(r *ops.CommitFileRequest) { r.Bytes = nil }},
		{"file_size: must be the size", func(r *ops.CommitFileRequest) { r.FileSize = compression.MaxBytes + 1 }},
		{"batches[0].byte_offset", func(r *ops.CommitFileRequest) { r.FileSize-- }},
		{"bytes: must be zstd", func(r *ops.CommitFileRequest) { r.FileSize++ }},
		{"bytes: must be zstd", func(r *ops.CommitFileRequest) { r.FileSize, r.Batches[0].ByteSize = 10, 10 }},
		{"bytes: must be zstd", func(r *ops.CommitFileRequest) { r.Bytes[len(r.Bytes)-1]++ }},
		{"bytes: must be zstd", func(r *ops.CommitFileRequest) { r.Bytes = r.Bytes[:len(r.Bytes)/2] }},
	} {
		r := compressedCommit("a", bytes.Repeat(smallBytes, 10))
		test.damage(r)
		n.refusesUnlogged(r, test.says)
	}
	require.Zero(t, n.takes(small("a"), startMs).(*ops.CommitFileResponse).Batches[0].AssignedBaseOffset, "none left a trace")
}

func TestEntryWithDamagedBytesIsAResult(t *testing.T) {
	leader, follower := inlineNode(t, ops.InlineCompressionLevel, nil), inlineNode(t, ops.InlineCompressionLevel, nil)
	leader.settings.InlineBytes = ops.DefaultInlineBytes
	r := compressedCommit("a", bytes.Repeat(smallBytes, 10))
	leader.takes(r, startMs)
	entry := leader.log[len(leader.log)-1]
	entry[bytes.Index(entry, r.Bytes)+len(r.Bytes)-1]++
	binary.BigEndian.PutUint32(entry[1:], crc32.Checksum(entry[5:], crc32.MakeTable(crc32.Castagnoli)))
	before := follower.meta().Totals
	results, err := follower.apply(entry)
	require.NoError(t, err)
	require.Equal(t, ops.InvalidRequest, results[0].(*ops.Error).Code)
	require.Equal(t, before, follower.meta().Totals)
}

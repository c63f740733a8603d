package ops

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"flag"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/store"
)

var update = flag.Bool("update", false, "write the golden entries of commands that have none yet")

const goldenEntries = "testdata/entries.txt"

var idA, idB = store.TopicID{0xa, 15: 1}, store.TopicID{0xb, 15: 2}

// sampleCommands has one of each command, every field set, no two alike.
func sampleCommands() []Command {
	key := store.LogKey{Topic: idA, Partition: 3}
	return []Command{
		&itemsCommand[AdvanceLogStart, CrossTierLogStart, *AdvanceLogStart]{[]AdvanceLogStart{{idA, 1, 5}, {idB, math.MaxInt32, math.MaxInt64}}},
		&checkpointDigest{},
		&commitFile{coalesce: true, replayRetentionMs: 86_400_000, request: CommitFileRequest{ObjectKey: "wal/1", Format: 1, UploaderBrokerID: 4, FileSize: 300, Batches: []CommitBatch{
			{TopicID: idA, Partition: 1, Magic: 2, ByteOffset: 10, ByteSize: 20, BaseOffset: 3, LastOffset: 5, TimestampType: 1, BatchMaxTimestamp: 1_700_000_000_000, ProducerID: 7, ProducerEpoch: 8, BaseSequence: 9, LastSequence: 11, BeginsProducer: false, TransactionalID: "", AddsPartition: false, ChecksNumber: false, TransactionNumber: 0},
			{TopicID: idB, Partition: 2, Magic: 2, ByteOffset: 30, ByteSize: 270, BaseOffset: 0, LastOffset: 0, TimestampType: -1, BatchMaxTimestamp: -1, ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1, LastSequence: -1, BeginsProducer: false, TransactionalID: "", AddsPartition: false, ChecksNumber: false, TransactionNumber: 0}}}},
		&createTopic{topic: CreateTopic{TopicID: idA, TopicName: "a", FirstPartition: 1, NumPartitions: 4, Config: map[string]string{"retention.ms": "5", "cleanup.policy": "delete"}}, maxPartitions: 10_000},
		&deleteFiles{keys: []string{"wal/1", "wal/2"}, fenceMs: 600_000},
		&deleteRecords{items: []DeleteRecords{{idA, 1, -1, false}, {idB, 2, 300, false}}, rows: 500},
		&deleteTopic{id: idA},
		&trashTopic{id: idA, windowMs: 86_400_000, now: true},
		&undeleteTopic{id: idA, name: "b"},
		&releaseTopics{asOfMs: 1_700_000_000_000, logs: 96},
		&forgetErasures{limit: 500},
		&retainLog{log: key, bytes: 1000, ms: -1, asOfMs: 1_700_000_000_000, maxBatches: 20},
		&dropFences{asOfMs: 1_700_000_000_000, rows: 30},
		&dropIdleProducers{idleBefore: 1_700_000_000_000, producers: []producerRef{{1, 2}, {math.MaxUint64, -3}}},
		&dropReplays{asOfMs: 1_700_000_000_000, retentionMs: 86_400_000, rows: 40},
		&initLogs{maxPartitions: 10_000, items: []InitLog{{TopicID: idA, TopicName: "a", Partition: 1, LogStartOffset: 2, DisklessStartOffset: 30,
			ProducerStates: []ProducerState{{ProducerID: 1, ProducerEpoch: 2, BaseSequence: 3, LastSequence: 4, AssignedOffset: 5, BatchMaxTimestamp: 6}}}}},
		&updateArchive{UpdateArchive{State: store.ArchiveOwned, Claim: 3, Inherits: true, Floor: 70, Other: "0f"}},
		&updateHolds{UpdateHolds{NowMs: 1_700_000_000_000, Until: 1_700_172_800_000,
			Release: store.Hold{From: 1, Until: 2}, ReleaseAll: true}},
		&requestCommand[RecordSchemaIDRequest, *RecordSchemaIDResponse, *RecordSchemaIDRequest]{RecordSchemaIDRequest{ID: 1_000_007}},
		&requestCommand[CommitTableRequest, *TableResult, *CommitTableRequest]{CommitTableRequest{
			TableID: idA, Version: 3, Location: "s3://lake/a", Metadata: "metadata/4.json", Writer: "n1",
			Totals: store.TableTotals{Rows: 4, Files: 3, Bytes: 2, Undecoded: 1}, Ranges: []TableRange{{1, 20, 300}},
			DropsBefore: 86_400_000,
		}},
		&requestCommand[ReportTableRequest, *TableResult, *ReportTableRequest]{ReportTableRequest{idA, true, "a is lost", false}},
		&requestCommand[AlterTableRequest, *TableResult, *AlterTableRequest]{AlterTableRequest{idA, "b", true, false}},
		&requestCommand[EraseTableRowsRequest, *TableResult, *EraseTableRowsRequest]{
			EraseTableRowsRequest{idA, []string{"after.email"}, Bytes("0123456789abcdef")},
		},
		&requestCommand[UndeleteTableRequest, *TableResult, *UndeleteTableRequest]{UndeleteTableRequest{idA}},
		&dropTable{idA, 86_400_000},
		&advanceTableMark{AdvanceTableMark{idA, 3, true, false}},
		&recordTableGlue{RecordTableGlue{idA, store.TableGlue{
			Catalog: "eu-west-1", Database: "lake", Name: "a", Owner: "0f", Epoch: 1, Exposed: true, Version: 2, Erased: 3, BehindSince: 4,
			RestoredAt: 5, Problem: "p",
		}}},
		&doubtTiers{store.TierDoubt{Index: 70, CreatedMs: 1_700_000_000_000}},
		&fenceFile{key: "wal/1", fence: true, fenceMs: 604_800_000},
		&mergeBatches{digest: "000102030405060708090a0b0c0d0e0f", before: "\x00\x02", object: MergeBatchesRequest{ObjectKey: "merged/1", Format: 1, UploaderBrokerID: 4, FileSize: 300,
			Batches: []MergeBatch{{idA, 1, 7, 256, 0, 290}, {idB, 2, 900, 1, -1, 5000}}}},
		&pruneLog{log: key, highestRemote: 50, maxBatches: 60},
		&purgeLogs{empty: true, after: beforeAllLogs, end: store.DeletedLog{DeletedAt: 1_700_000_000_000, Key: key}, left: math.MaxInt64, rows: 70},
		&raiseFeatureLevel{level: 300},
		&setEventHistory{events: 100_000},
		&setClock{clockMs: 1_700_000_000_000},
		&advanceBroker{brokerID: 3, rows: 90},
		&recordBrokerSilence{[]BrokerSilence{{3, 40, 900, 2}, {2_000_041, 41, 0, 0}}},
		&requestCommand[AlterPartitionRequest, *AlterPartitionResponse, *AlterPartitionRequest]{AlterPartitionRequest{TopicID: idA, Partition: 1, BrokerID: 2, LeaderEpoch: 3, PartitionEpoch: 4, NewISR: []ISRMember{{2, 5}, {math.MaxInt32, math.MaxInt64}}}},
		&requestCommand[BeginSwitchRequest, *BeginSwitchResponse, *BeginSwitchRequest]{BeginSwitchRequest{idA}},
		&heartbeat{unfenceBroker{brokerID: 3, epoch: 4, rows: 91}},
		&itemsCommand[CommitPrefix, CommittedPrefix, *CommitPrefix]{[]CommitPrefix{{idA, 1, 2, 3, 4, 50}, {idB, 2, 3, 4, 5, -1}}},
		&itemsCommand[CommitSeal, CommittedSeal, *CommitSeal]{[]CommitSeal{{TopicID: idA, Partition: 1, BrokerID: 2, LeaderEpoch: 3, LogStartOffset: 4, DisklessStartOffset: 50,
			ProducerStates: []ProducerState{{ProducerID: 1, ProducerEpoch: 2, BaseSequence: 3, LastSequence: 4, AssignedOffset: 5, BatchMaxTimestamp: 6}}}}},
		&requestCommand[ElectLeaderRequest, *ElectLeaderResponse, *ElectLeaderRequest]{ElectLeaderRequest{idA, 1, ElectionUnclean}},
		&fenceBroker{brokerID: 3, epoch: -1, rows: 92},
		&requestCommand[OverrideSwitchRequest, *OverrideSwitchResponse, *OverrideSwitchRequest]{OverrideSwitchRequest{TopicID: idA, Partition: 1, SealOffset: -2, LogStartOffset: 3, LogEndOffset: 4, ClearProducerStates: true}},
		&registerBroker{RegisterBrokerRequest{BrokerID: 3, IncarnationID: "i", Rack: "r", Endpoints: []string{"a:1", "b:2"}, CleanShutdown: true}, 93},
		&itemsCommand[ClaimGroup, *ClaimedGroup, *ClaimGroup]{[]ClaimGroup{{"a", 1, 2, false, 0}, {"", math.MaxInt32, math.MaxInt64, false, 0}}},
		&requestCommand[PutGroupRequest, *PutGroupResponse, *PutGroupRequest]{PutGroupRequest{GroupID: "a", GroupEpoch: 1, Generation: 2, ProtocolType: "consumer", Members: 3, State: Bytes{0, 0xff}}},
		&commitOffsets{[]OffsetCommit{
			{GroupID: "a", GroupEpoch: 1, Sequence: 2, Offsets: []CommittedOffset{{idA, 3, 4, 5, "m"}, {idB, 0, math.MaxInt64, -1, ""}}},
			{GroupID: "b", GroupEpoch: 6, Sequence: 7, Offsets: []CommittedOffset{}}}},
		&requestCommand[PutUserRequest, *PutUserResponse, *PutUserRequest]{PutUserRequest{"a", true, false, RoleAdmin, []Credential{{ScramSHA256, 4096, Bytes{1}, Bytes{2}, Bytes{3}}}, []string{ScramSHA512}, ""}},
		&requestCommand[DeleteUserRequest, *DeleteUserResponse, *DeleteUserRequest]{DeleteUserRequest{"a"}},
		&requestCommand[CreateTokenRequest, *CreateTokenResponse, *CreateTokenRequest]{CreateTokenRequest{"a", "t", Bytes{4}, 5}},
		&requestCommand[DeleteTokenRequest, *DeleteTokenResponse, *DeleteTokenRequest]{DeleteTokenRequest{"a", "t"}},
		&requestCommand[CreateAclsRequest, *CreateAclsResponse, *CreateAclsRequest]{CreateAclsRequest{[]ACL{{"TOPIC", "t", "LITERAL", "User:a", "*", "READ", "ALLOW"}}}},
		&requestCommand[DeleteAclsRequest, *DeleteAclsResponse, *DeleteAclsRequest]{DeleteAclsRequest{[]ACL{{"GROUP", "g", "PREFIXED", "User:*", "10.0.0.1", "ALL", "DENY"}}}},
		&requestCommand[SetAccessRequest, *SetAccessResponse, *SetAccessRequest]{SetAccessRequest{true}},
		&requestCommand[AlterQuotaRequest, *AlterQuotaResponse, *AlterQuotaRequest]{AlterQuotaRequest{QuotaEntity{User: "a", DefaultClientID: true}, 1024, RemoveQuota, ""}},
		&requestCommand[PutGroupConfigRequest, *PutGroupConfigResponse, *PutGroupConfigRequest]{PutGroupConfigRequest{"a", map[string]string{"consumer.session.timeout.ms": "50000"}, []string{"consumer.heartbeat.interval.ms"}}},
		&deleteOffsets{"a", 1, []LogRef{{idA, 2}, {idB, 0}}, 0, 0, 0},
		&deleteGroup{DeleteGroup{"a", 1}, 95},
		&dropOffsets{1_700_000_000_000, []expiredGroup{{"a", []store.LogKey{key}}, {"b", []store.LogKey{}}}},
		&requestCommand[RegisterNodeBrokerRequest, *RegisterNodeBrokerResponse, *RegisterNodeBrokerRequest]{RegisterNodeBrokerRequest{NodeID: "a", IncarnationID: "i", Rack: "r", Endpoints: []string{"a:1", "b:2"}}},
		&registerPartitions{RegisterPartitionsRequest{TopicID: idA, TopicName: "a", Diskless: true, Config: map[string]string{"remote.storage.enable": "true"},
			Partitions: []RegisterPartition{{1, []int32{2, 3}}, {4, []int32{5}}}}, 10_000},
		&unfenceBroker{brokerID: 3, epoch: -1, rows: 94},
		&itemsCommand[RepairLog, RepairedLog, *RepairLog]{[]RepairLog{{idA, 1, 80}, {idB, 2, 0}}},
		&dropGathered{asOfMs: 1_700_000_000_000, retentionMs: 600_000, rows: 41},
		&requestCommand[InitProducerRequest, *InitProducerResponse, *InitProducerRequest]{InitProducerRequest{"t", 60_000, 7, 8}},
		&requestCommand[AddToTransactionRequest, *AddToTransactionResponse, *AddToTransactionRequest]{AddToTransactionRequest{"t", 7, 8, []LogRef{{idA, 1}}, []string{"g"}}},
		&requestCommand[EndTransactionRequest, *EndTransactionResponse, *EndTransactionRequest]{EndTransactionRequest{"t", 7, 8, true, false, 9}},
		&requestCommand[AbortTransactionRequest, *AbortTransactionResponse, *AbortTransactionRequest]{AbortTransactionRequest{"t", 7, 8, 9, true}},
		&dropTransactions{1_700_000_000_000, []string{"t", "u"}},
		&dropAborts{[]logAbort{{key, store.Abort{ProducerID: 7, FirstOffset: 10, LastOffset: 20}}}},
		&beginPasses{[]passClaim{{key, 5, false, false, 1_700_000_000_000, 900, 40}, {store.LogKey{Topic: idB}, 6, true, true, 0, 0, 0}}},
		&compactBatches{CompactBatchesRequest{"compacted/1", 4, 300, []CompactBatch{
			{idA, 1, 5, 10, 900, 256, 7000, 20, 280, 1_700_000_000_000, true, 800, -1, false}, {idB, 2, 6, 0, 3, 1, 50, -1, 50, 0, false, 0, 2, true}}},
			swapProgress{"000102030405060708090a0b0c0d0e0f", "\x00\x02"}},
		&moveBatches{MoveBatchesRequest{"merged/2", 4, 300, []MoveBatch{{idA, 1, 5, 10, 19, 20, 280, 12, true, false}}},
			swapProgress{"000102030405060708090a0b0c0d0e0f", "\x00\x02"}},
		&requestCommand[IndexFilesRequest, *IndexFilesResponse, *IndexFilesRequest]{IndexFilesRequest{2000}},
		&commitCopy{CommitCopyRequest{"copy/1", 4, 300, []CopiedPartition{{idA, 1, 10, 7, true, true, []CopiedRow{{0, 300, 19, 5000}},
			[]CopiedTransaction{{CopiedBegin, 3, 10}}, []ProducerState{{MinProducerID, 1, 0, 4, 15, 5000}}}}}},
		&itemsCommand[CopiedGroup, GroupLocation, *CopiedGroup]{[]CopiedGroup{
			{GroupID: "g", Offsets: []CopiedOffset{{idA, 1, 12, "m"}}, Move: true},
		}},
		&updateMigration{UpdateMigrationRequest{idA, MigrationControl, 3, StopGap, "why", []RevertProgress{{1, "a", "b"}},
			store.MigrationControl{SwitchID: "s", QuietMs: 1, TimeoutMs: 2, Force: true, Failure: "f", Fenced: true,
				Original: map[string]string{"compression.type": "lz4"}}}, 86_400_000, 500},
		&alterSharePartitions{AlterSharePartitionsRequest{"g", 4, ShareReset, []AlterSharePartition{{idA, 1, 70}, {idB, 2, -1}}}},
		&claimSharePartitions{3, 4, []ClaimSharePartition{{SharePartition{"g", idA, 1}, 70}}, false},
		&itemsCommand[sharePut, SharePartitionResult, *sharePut]{[]sharePut{{SharePartition{"g", idA, 1}, 5, 6, 7, 70, []byte{1, 2, 3}}}},
	}
}

func TestSamplesCoverEveryCommand(t *testing.T) {
	ops := map[string]bool{}
	for _, cmd := range sampleCommands() {
		ops[cmd.Op()] = true
	}
	for _, op := range registry {
		require.Equal(t, op.IsWrite(), ops[op.Name], op.Name)
	}
}

// A batch that begins a producer's history has one field more, which releases below
// GroupsLevel refuse; any other has the bytes that it always had.
func TestEntryOfABeginningProducer(t *testing.T) {
	cmd := &commitFile{request: CommitFileRequest{ObjectKey: "wal/1", Batches: []CommitBatch{PlainBatch(idA, 1, 2).At(0, 3), PlainBatch(idA, 1, 2).At(3, 3).From(7, 0, 40)}}}
	plain, err := Encode(cmd, 1)
	require.NoError(t, err)
	cmd.request.Batches[1].BeginsProducer = true
	data, err := Encode(cmd, 1)
	require.NoError(t, err)
	require.Len(t, data, len(plain)+1)
	e, err := Decode(data)
	require.NoError(t, err)
	require.Equal(t, cmd.request, e.Command.(*commitFile).request)
}

// So it is with config keys that are unset, below KafkaLevel.
func TestEntryOfUnsetConfig(t *testing.T) {
	cmd := &createTopic{topic: CreateTopic{TopicID: idA, TopicName: "a", Config: map[string]string{"retention.bytes": "1"}, Unset: []string{"retention.ms"}}, maxPartitions: 9}
	data, err := Encode(cmd, 1)
	require.NoError(t, err)
	e, err := Decode(data)
	require.NoError(t, err)
	require.Equal(t, cmd, e.Command)
}

// So it is with the mark of compaction, below CompactionLevel.
func TestEntryOfAMarkedTopic(t *testing.T) {
	for _, older := range []bool{false, true} {
		data, err := Encode(&createTopic{topic: CreateTopic{TopicID: idA, TopicName: "a", Compact: older}, marks: true}, 1)
		require.NoError(t, err)
		e, err := Decode(data)
		require.NoError(t, err)
		require.True(t, e.Command.(*createTopic).marks)
		require.Equal(t, older, e.Command.(*createTopic).topic.Compact)
	}
}

// So it is with retention that keeps at least a size, below RetentionLevel.
func TestEntryOfRetentionThatKeepsAtLeast(t *testing.T) {
	cmd := &retainLog{bytes: 1000, ms: -1, maxBatches: 20}
	plain, err := Encode(cmd, 1)
	require.NoError(t, err)
	cmd.keepAtLeast = true
	data, err := Encode(cmd, 1)
	require.NoError(t, err)
	require.Len(t, data, len(plain)+1)
	e, err := Decode(data)
	require.NoError(t, err)
	require.Equal(t, cmd, e.Command)
}

// So it is with the fields of commit-table, report-table and advance-table-mark, below TableRewritesLevel.
func TestEntriesWithTheLaterFieldsOfTables(t *testing.T) {
	for _, cmd := range []Command{
		&requestCommand[CommitTableRequest, *TableResult, *CommitTableRequest]{CommitTableRequest{Ranges: []TableRange{}, Rewritten: 2}},
		&requestCommand[ReportTableRequest, *TableResult, *ReportTableRequest]{ReportTableRequest{Text: "a", IsSplit: true}},
		&requestCommand[CommitTableRequest, *TableResult, *CommitTableRequest]{CommitTableRequest{
			Ranges: []TableRange{}, Erased: 2, Totals: store.TableTotals{Keyless: 3, Erased: 4},
		}},
		&requestCommand[CommitTableRequest, *TableResult, *CommitTableRequest]{CommitTableRequest{
			Ranges: []TableRange{}, Missed: store.TableMissed{Fields: []store.TableMissedField{}}, ErasedKeys: Bytes("0123456789abcdef"),
		}},
		&advanceTableMark{AdvanceTableMark{Incomplete: true}},
		&requestCommand[AlterTableRequest, *TableResult, *AlterTableRequest]{AlterTableRequest{ForgetGlue: true}},
		&requestCommand[CommitTableRequest, *TableResult, *CommitTableRequest]{CommitTableRequest{
			Ranges: []TableRange{}, Missed: store.TableMissed{Rows: 2, Fields: []store.TableMissedField{{Name: "n", Cause: "split"}}},
		}},
	} {
		data, err := Encode(cmd, 1)
		require.NoError(t, err)
		e, err := Decode(data)
		require.NoError(t, err)
		require.Equal(t, cmd, e.Command)
	}
}

func TestEntriesDecodeToWhatWasEncoded(t *testing.T) {
	for _, cmd := range sampleCommands() {
		data, err := Encode(cmd, 12345)
		require.NoError(t, err)
		e, err := Decode(data)
		require.NoError(t, err, cmd.Op())
		if c, ok := cmd.(*commitFile); ok { // the digest is the same before the log and behind it
			_, err := c.requestDigest(true)
			require.NoError(t, err)
		}
		require.Equal(t, Entry{NowMs: 12345, Command: cmd}, e)
	}
}

// The bytes of entries are in the logs of running clusters: a release decodes
// all that were ever written, and writes the latest.
func TestGoldenEntries(t *testing.T) {
	if *update {
		appendGoldenEntries(t)
	}
	golden := readGoldenEntries(t)
	for _, cmd := range sampleCommands() {
		data, err := Encode(cmd, 1_700_000_000_123)
		require.NoError(t, err)
		require.NotEmpty(t, golden[cmd.Op()], "%s has no golden entry: run with -update", cmd.Op())
		require.Equal(t, golden[cmd.Op()][len(golden[cmd.Op()])-1], hex.EncodeToString(data), cmd.Op())
	}
	for op, entries := range golden {
		for _, text := range entries {
			data, err := hex.DecodeString(text)
			require.NoError(t, err)
			e, err := Decode(data)
			require.NoError(t, err, op)
			require.Equal(t, op, e.Command.Op())
		}
	}
}

// readGoldenEntries is the entries of each operation, oldest format first.
func readGoldenEntries(t *testing.T) map[string][]string {
	data, err := os.ReadFile(goldenEntries)
	require.NoError(t, err)
	golden := map[string][]string{}
	for lines := bufio.NewScanner(strings.NewReader(string(data))); lines.Scan(); {
		op, entry, ok := strings.Cut(lines.Text(), " ")
		require.True(t, ok)
		golden[op] = append(golden[op], entry)
	}
	return golden
}

func appendGoldenEntries(t *testing.T) {
	golden := map[string][]string{}
	if _, err := os.Stat(goldenEntries); err == nil {
		golden = readGoldenEntries(t)
	}
	f, err := os.OpenFile(goldenEntries, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	require.NoError(t, err)
	for _, cmd := range sampleCommands() {
		data, err := Encode(cmd, 1_700_000_000_123)
		require.NoError(t, err)
		text := hex.EncodeToString(data)
		if old := golden[cmd.Op()]; len(old) == 0 || old[len(old)-1] != text {
			_, err := fmt.Fprintln(f, cmd.Op(), text)
			require.NoError(t, err)
		}
	}
	require.NoError(t, f.Close())
}

func TestDamagedEntriesAreRefused(t *testing.T) {
	for _, cmd := range sampleCommands() {
		data, err := Encode(cmd, 1)
		require.NoError(t, err)
		for i := range data {
			damaged := append([]byte(nil), data...)
			damaged[i] ^= 0x10
			_, err := Decode(damaged)
			require.ErrorIs(t, err, ErrEntry, "%s, byte %d", cmd.Op(), i)
			_, err = Decode(data[:i])
			require.ErrorIs(t, err, ErrEntry, "%s cut at %d", cmd.Op(), i)
			_, err = Decode(sealed(data[entryHeader:max(i, entryHeader)]))
			require.ErrorIs(t, err, ErrEntry, "%s cut at %d with a right checksum", cmd.Op(), i)
		}
		_, err = Decode(sealed(append(append([]byte(nil), data[entryHeader:]...), 0)))
		require.ErrorContains(t, err, "trailing bytes")
	}
}

// What this release does not know stops the node instead of being skipped.
func TestUnknownEntriesAreRefused(t *testing.T) {
	for _, c := range []struct{ body, want string }{
		{"\x94\x02\xabcommit-file\x01\x93", "command version 2"},
		{"\x94\x01\xa1x\x01\x90", `unknown operation "x"`},
		{"\x94\x01\xacfind-batches\x01\x90", `unknown operation "find-batches"`},
		{"\x95\x01\xaddelete-topics\x01\x91\xc4\x10" + strings.Repeat("a", 16) + "\x01", "fields that this version does not support"},
		{"\x94\x01\xaddelete-topics\x01\x92\xc4\x10" + strings.Repeat("a", 16) + "\x01", "fields that this version does not support"},
		{"\x94\x01\xaddelete-topics\x01\x90", "array is too short"},
		{"\x94\x01\xaddelete-topics\x01\x91\xc4\x0f" + strings.Repeat("a", 16), "15 bytes instead of 16"},
		{"\x94\x01\xacdelete-files\x01\x92\xdd\xff\xff\xff\xff\x01", "declared length exceeds the entry"},
		{"\x94\x01\xdb\xff\xff\xff\xff", "declared length exceeds the entry"},
	} {
		_, err := Decode(sealed([]byte(c.body)))
		require.ErrorContains(t, err, c.want)
	}
	_, err := Decode([]byte{9, 0, 0, 0, 0, 0})
	require.ErrorContains(t, err, "version 9, this version supports 1")
}

// sealed puts the frame of an entry around a body.
func sealed(body []byte) []byte {
	data := append([]byte{entryVersion, 0, 0, 0, 0}, body...)
	binary.BigEndian.PutUint32(data[1:], crc32.Checksum(body, castagnoli))
	return data
}

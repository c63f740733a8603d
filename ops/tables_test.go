package ops_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const dayMs = 86_400_000

// tabled is a node whose smallTopic has a table.
type tabled struct {
	*compacting
	*testing.T
}

func newTabled(t *testing.T, config string) *tabled {
	c := &compacting{newNode(t, ops.DefaultSettings()), startMs}
	c.level(ops.TablesLevel)
	require.Equal(t, ops.None, c.configure("table.enable=true "+config).Error)
	return &tabled{c, t}
}

func (c *tabled) find(r ops.DescribeTableRequest) *ops.DescribeTableResponse {
	return c.takes(&r, c.now).(*ops.DescribeTableResponse)
}

func (c *tabled) table() *ops.DescribeTableResponse {
	return c.find(ops.DescribeTableRequest{Name: "small"})
}

func (c *tabled) change(r ops.Request) ops.Code { return c.takes(r, c.now).(*ops.TableResult).Error }

func (c *tabled) request(version, from, to int64) *ops.CommitTableRequest {
	return &ops.CommitTableRequest{
		TableID: c.table().TableID, Version: version, Location: "s3://b/t", Metadata: "m", Ranges: []ops.TableRange{{From: from, To: to}},
	}
}

// expire applies a retention that keeps nothing, and returns the log start offset.
func (c *tabled) expire() int64 {
	request := &ops.EnforceRetentionRequest{Requests: []ops.EnforceRetention{{TopicID: smallTopic, RetentionMs: -1}}}
	return c.takes(request, c.now).(*ops.EnforceRetentionResponse).Responses[0].LogStartOffset
}

func (c *tabled) row(id store.TableID) (row store.Table) {
	require.NoError(c.T, c.store.View(func(tx *store.ReadTx) (err error) {
		row, _, err = tx.Table(id)
		return err
	}))
	return row
}

func TestACommitMustContinueItsTable(t *testing.T) {
	c := newTabled(t, "")
	c.write(1, 1, 1)
	require.Equal(t, ops.None, c.change(c.request(0, 0, 10)))
	entries := len(c.log)
	require.Equal(t, ops.InvalidUpdateVersion, c.change(c.request(0, 10, 20)), "an old version")
	require.Equal(t, ops.InvalidUpdateVersion, c.change(c.request(1, 0, 20)), "duplicates")
	require.Equal(t, ops.InvalidUpdateVersion, c.change(c.request(1, 11, 20)), "a gap")
	require.Equal(t, ops.InvalidUpdateVersion, c.change(c.request(1, 10, 31)), "beyond the log")
	require.Len(t, c.log, entries)
	require.Equal(t, []ops.TablePartition{{Offset: 10, EndOffset: 30, PendingSince: startMs, PendingBytes: 220}}, c.table().Partitions)

	c.configure("table.enable=false")
	require.Equal(t, ops.InvalidRequest, c.change(c.request(1, 10, 20)))
	c.configure("table.enable=true")
	require.Equal(t, ops.None, c.change(c.request(1, 10, 20)))
}

func TestATableRewindsOnlyOverRecordsThatTheLogHas(t *testing.T) {
	c := newTabled(t, "")
	c.write(1, 1, 1)
	require.Equal(t, ops.None, c.change(c.request(0, 0, 10)))
	require.EqualValues(t, 10, c.expire())
	require.Equal(t, ops.None, c.change(c.request(1, 10, 30)))
	rewind := func(from, to int64) ops.Code {
		request := c.request(2, from, to)
		request.Rewinds = true
		return c.change(request)
	}
	require.Equal(t, ops.InvalidUpdateVersion, rewind(9, 30), "a record has expired")
	require.Equal(t, ops.InvalidUpdateVersion, rewind(10, 20), "the table is further")
	require.Equal(t, ops.None, rewind(10, 30))
	require.EqualValues(t, 10, c.table().Partitions[0].Offset)
	require.EqualValues(t, 3, c.row(c.table().TableID).Mark.Version)
}

func TestACommitEndsAtTheLastStableOffset(t *testing.T) {
	c := newTabled(t, "")
	producer := c.transactor("x")
	require.Equal(t, ops.None, producer.write(0))
	require.Equal(t, ops.InvalidUpdateVersion, c.change(c.request(0, 0, 1)))
	producer.finish(true)
	require.Equal(t, ops.None, c.change(c.request(0, 0, 2)))
}

func TestOnlyRetentionLetsACommitDropRows(t *testing.T) {
	c := newTabled(t, "")
	c.now = 3 * dayMs
	request := c.request(0, 0, 0)
	request.DropsBefore = dayMs
	require.Equal(t, ops.InvalidRequest, c.change(request))
	c.configure("table.retention.ms=172800001")
	require.Equal(t, ops.InvalidRequest, c.change(request))
	c.configure("table.retention.ms=172800000")
	doubted, _ := ops.WithoutAgeChecks(request, c.settings)
	require.Equal(t, ops.InvalidRequest, c.change(doubted))
	require.Equal(t, ops.None, c.change(request))
}

func TestRetentionWaitsADayForATable(t *testing.T) {
	c := newTabled(t, "")
	c.write(1, 1, 1, 1)
	require.Zero(t, c.expire())
	require.Equal(t, ops.None, c.change(c.request(0, 0, 15)))
	require.EqualValues(t, 10, c.expire())
	c.now += dayMs - 1
	c.write(1)
	require.EqualValues(t, 10, c.expire())
	c.now++
	require.EqualValues(t, 40, c.expire())

	gap := c.table().Partitions[0]
	require.Equal(t, [4]int64{40, 25, 15, 40}, [4]int64{gap.Offset, gap.Passed, gap.GapFrom, gap.GapTo})
	require.Equal(t, ops.None, c.change(c.request(1, 40, 45)))
	require.EqualValues(t, 25, c.table().Partitions[0].Passed)

	c.configure("-table.enable")
	require.EqualValues(t, 50, c.expire(), "a paused table holds nothing back")
	require.EqualValues(t, 30, c.table().Partitions[0].Passed)
}

func TestRetentionAndCompactionWaitForATableWithoutLimit(t *testing.T) {
	c := newTabled(t, "")
	c.level(13)
	c.write(1, 1)
	c.now += 400 * dayMs
	require.Zero(t, c.expire())
	require.Equal(t, ops.None, c.change(c.request(0, 0, 10)))
	require.EqualValues(t, 10, c.expire())
	c.configure("-table.enable")
	require.EqualValues(t, 20, c.expire(), "a paused table holds nothing back")

	c = newTabled(t, "cleanup.policy=compact "+eager)
	c.level(13)
	c.write(1, 1)
	c.now += 400 * dayMs
	require.Empty(t, c.due())
	require.Equal(t, ops.None, c.change(c.request(0, 0, 20)))
	require.Len(t, c.due(), 1)
}

func TestCompactionWaitsADayForATable(t *testing.T) {
	c := newTabled(t, "cleanup.policy=compact "+eager)
	c.write(1, 1)
	require.Empty(t, c.due())
	c.now += dayMs
	require.Len(t, c.due(), 1)
	c.takes(beginRequest(0), c.now)
	require.EqualValues(t, 20, c.table().Partitions[0].Passed)

	c = newTabled(t, "cleanup.policy=compact "+eager)
	c.write(1, 1)
	require.Equal(t, ops.None, c.change(c.request(0, 0, 10)))
	require.EqualValues(t, 10, c.takes(beginRequest(0), c.now).(*ops.BeginCompactionResponse).Passes[0].EndOffset)
	require.Zero(t, c.table().Partitions[0].Passed)
}

func TestTheNamesOfTables(t *testing.T) {
	c := newTabled(t, "")
	create := func(id byte, name string) ops.CreatedTopic {
		topic := ops.CreateTopic{TopicID: store.TopicID{id}, TopicName: name, NumPartitions: 1}
		topic.Config = map[string]string{"table.enable": "true"}
		return c.takes(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}}, c.now).(*ops.CreateTopicsResponse).Topics[0]
	}
	for i, names := range [][2]string{{"a.b", "a_b"}, {"a_b", "a_b_2"}, {"A-b", "a_b_3"}} {
		create(byte(101+i), names[0])
		require.Equal(t, names[1], c.find(ops.DescribeTableRequest{TopicName: names[0]}).Name)
	}
	c.takes(&ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{smallTopic}}, c.now)
	create(110, "small")
	require.Equal(t, ops.TableDetached, c.table().State)
	require.Equal(t, "small_2", c.find(ops.DescribeTableRequest{TopicName: "small"}).Name)

	require.Contains(t, create(111, "_schemas").Message, "belongs to the schema registry")
	c.settings.NoTableStore = true
	require.Contains(t, create(112, "other").Message, "table.store.url")
}

func TestATableFollowsTheNameOfItsTopic(t *testing.T) {
	c := newTabled(t, "")
	before := c.table()
	c.takes(&ops.TrashTopicsRequest{TopicIDs: []store.TopicID{smallTopic}}, c.now)
	c.takes(&ops.UndeleteTopicRequest{TopicID: smallTopic, TopicName: "old"}, c.now)
	require.Equal(t, "old", c.table().TopicName)
	require.Equal(t, before.Folder, c.table().Folder)
}

func TestADroppedTableGoesThroughTheTrash(t *testing.T) {
	c := newTabled(t, "")
	c.write(1)
	c.change(c.request(0, 0, 10))
	old := c.table().TableID
	require.Equal(t, ops.None, c.change(&ops.DropTableRequest{TableID: old}))
	require.Equal(t, ops.ResourceNotFound, c.table().Error)
	require.NotContains(t, c.describe().Config, "table.enable")
	require.EqualValues(t, 10, c.expire())

	c.configure("table.enable=true")
	require.NotEqual(t, old, c.table().TableID)
	require.Equal(t, []ops.TablePartition{{Offset: 10, EndOffset: 10}}, c.table().Partitions, "it starts at the log start, without a gap")
	require.Equal(t, ops.DuplicateResource, c.change(&ops.UndeleteTableRequest{TableID: old}))
	c.change(&ops.DropTableRequest{TableID: c.table().TableID})
	require.Equal(t, ops.None, c.change(&ops.UndeleteTableRequest{TableID: old}))
	require.Equal(t, ops.TablePaused, c.table().State)

	c.change(&ops.DropTableRequest{TableID: old})
	release := &ops.AdvanceTableMark{TableID: old, Version: 1, Release: true}
	require.Equal(t, ops.InvalidRequest, c.change(release))
	c.now += c.settings.UndeleteWindowMs
	require.Equal(t, ops.None, c.change(release))
	require.Equal(t, ops.ResourceNotFound, c.change(&ops.UndeleteTableRequest{TableID: old}))
	require.Equal(t, ops.None, c.change(&ops.AdvanceTableMark{TableID: old, Version: c.row(old).Mark.Version}))
	require.Zero(t, c.row(old))
}

func TestTheMarkOfATableMovesOnlyAfterASweep(t *testing.T) {
	c := newTabled(t, "")
	id := c.table().TableID
	for version := range int64(3) {
		c.change(c.request(version, 0, 0))
	}
	require.EqualValues(t, 1, c.row(id).Mark.Version)
	require.Equal(t, ops.InvalidUpdateVersion, c.change(&ops.AdvanceTableMark{TableID: id, Version: 2}))
	c.change(&ops.AdvanceTableMark{TableID: id, Version: 1})
	require.EqualValues(t, 3, c.row(id).Mark.Version)
	c.change(&ops.AdvanceTableMark{TableID: id, Version: 3})
	require.Zero(t, c.row(id).Mark, "an idle table needs no further sweep")
}

func TestARenamedTableFreesItsName(t *testing.T) {
	c := newTabled(t, "")
	c.level(ops.TableRewritesLevel)
	old := c.table()
	c.takes(&ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{smallTopic}}, c.now)
	topic := ops.CreateTopic{TopicID: store.TopicID{110}, TopicName: "small", NumPartitions: 1}
	topic.Config = map[string]string{"table.enable": "true"}
	c.takes(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}}, c.now)
	recreated := c.find(ops.DescribeTableRequest{Name: "small_2"}).TableID
	rename := func(id store.TableID, name string) ops.Code {
		return c.change(&ops.AlterTableRequest{TableID: id, Name: name})
	}

	entries := len(c.log)
	require.Equal(t, ops.DuplicateResource, c.change(&ops.AlterTableRequest{TableID: recreated, Name: "small", Rewrite: true}))
	require.Equal(t, ops.None, rename(recreated, "small_2"))
	require.Len(t, c.log, entries)
	require.Equal(t, ops.None, rename(old.TableID, "small_old"))
	require.Equal(t, ops.None, rename(recreated, "small"))
	require.Equal(t, recreated, c.table().TableID)
	require.Equal(t, old.Folder, c.find(ops.DescribeTableRequest{Name: "small_old"}).Folder)
	require.Equal(t, ops.ResourceNotFound, c.find(ops.DescribeTableRequest{Name: "small_2"}).Error)

	c.change(&ops.DropTableRequest{TableID: old.TableID})
	require.Equal(t, ops.ResourceNotFound, rename(old.TableID, "other"))
	for _, name := range []string{"Small", "a-b", "a.b", "a b"} {
		require.Error(t, (&ops.AlterTableRequest{Name: name}).Validate(ops.DefaultLimits()), name)
	}
}

func TestACommitServesTheRequestsForARewrite(t *testing.T) {
	c := newTabled(t, "")
	c.level(ops.TableRewritesLevel)
	id := c.table().TableID
	c.change(&ops.ReportTableRequest{TableID: id, IsSplit: true, Text: "total is also in total_2"})
	for range 2 {
		require.Equal(t, ops.None, c.change(&ops.AlterTableRequest{TableID: id, Rewrite: true}))
	}
	commit := c.request(0, 0, 0)
	commit.Rewritten = 1
	require.Equal(t, ops.None, c.change(commit))
	table := c.table()
	require.Equal(t, []any{"total is also in total_2", "", int64(2), int64(1)},
		[]any{table.Split, table.Problem, table.Rewrites, table.Rewritten})
}

func TestAMergeDoesNotChangeTheLagOfATable(t *testing.T) {
	c := newTabled(t, "")
	c.level(ops.TableColumnTypesLevel)
	c.write(1)
	require.Equal(t, ops.None, c.change(c.request(0, 0, 10)))
	c.now += dayMs
	appendedAt := c.now
	c.write(1)
	c.now += dayMs
	c.write(1)
	require.Equal(t, appendedAt, c.table().Partitions[0].PendingSince)

	find := &ops.FindBatchesRequest{Requests: []ops.FindBatches{{TopicID: smallTopic, MaxPartitionFetchBytes: 1}}, FetchMaxBytes: 1}
	first := c.takes(find, c.now).(*ops.FindBatchesResponse).Responses[0].Batches[0]
	all := ops.MergeBatch{TopicID: smallTopic, FirstBatchID: first.BatchID, Replaced: 3, ByteSize: 3 * first.ByteSize}
	request := &ops.MergeBatchesRequest{ObjectKey: "merged", Format: 1, FileSize: all.ByteSize, Batches: []ops.MergeBatch{all}}
	require.Equal(t, ops.None, c.takes(request, c.now).(*ops.MergeBatchesResponse).Batches[0].Error)
	require.Equal(t, appendedAt, c.table().Partitions[0].PendingSince)
}

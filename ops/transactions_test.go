package ops_test

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// TestModel has the rules that random operations reach. These are the others, and the contract's main promises.

// transactor is a transactional producer on a node whose topic is smallTopic.
type transactor struct {
	*node
	id       string
	producer int64
	epoch    int16
	sequence map[int32]int32
}

func transactionalNode(t *testing.T, settings ops.Settings, partitions int32) *node {
	n := newNode(t, settings)
	n.level(ops.TransactionsLevel)
	n.takes(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: smallTopic, TopicName: "small", NumPartitions: partitions}}}, startMs)
	return n
}

func (n *node) transactor(id string) *transactor {
	p := n.takes(&ops.InitProducerRequest{TransactionalID: id, TimeoutMs: 1000, ProducerID: -1, ProducerEpoch: -1}, startMs).(*ops.InitProducerResponse)
	return &transactor{n, id, p.ProducerID, p.ProducerEpoch, map[int32]int32{}}
}

func (p *transactor) commit(partition int32) *ops.CommitFileRequest {
	b := ops.PlainBatch(smallTopic, partition, 1).At(0, 100).From(p.producer, p.epoch, p.sequence[partition])
	b.TransactionalID, b.AddsPartition = p.id, true
	return &ops.CommitFileRequest{ObjectKey: fmt.Sprint("key-", len(p.log)), FileSize: 100, Batches: []ops.CommitBatch{b}}
}

func (p *transactor) write(partition int32) ops.Code {
	code := p.takes(p.commit(partition), startMs).(*ops.CommitFileResponse).Batches[0].Error
	if code == ops.None {
		p.sequence[partition]++
	}
	return code
}

func (p *transactor) add(partitions ...ops.LogRef) *ops.AddToTransactionResponse {
	return p.takes(&ops.AddToTransactionRequest{TransactionalID: p.id, ProducerID: p.producer, ProducerEpoch: p.epoch, Partitions: partitions}, startMs).(*ops.AddToTransactionResponse)
}

func (p *transactor) end(commit, bump bool, number int64) *ops.EndTransactionResponse {
	return p.takes(&ops.EndTransactionRequest{TransactionalID: p.id, ProducerID: p.producer, ProducerEpoch: p.epoch, Commit: commit, BumpEpoch: bump, Number: number},
		startMs).(*ops.EndTransactionResponse)
}

// finish ends a transaction of version 2.
func (p *transactor) finish(commit bool) {
	next := p.end(commit, true, 0)
	require.Equal(p.t, ops.None, next.Error)
	p.producer, p.epoch, p.sequence = next.ProducerID, next.ProducerEpoch, map[int32]int32{}
}

func (n *node) readCommitted(partition int32, from int64) ops.FoundBatches {
	return n.takes(&ops.FindBatchesRequest{FetchMaxBytes: math.MaxInt32, Inline: true, ReadCommitted: true, Requests: []ops.FindBatches{
		{TopicID: smallTopic, Partition: partition, StartingOffset: from, MaxPartitionFetchBytes: math.MaxInt32}}}, startMs).(*ops.FindBatchesResponse).Responses[0]
}

func TestInvalidTransactionalRequests(t *testing.T) {
	n := transactionalNode(t, ops.DefaultSettings(), 1)
	for _, id := range []string{"", "\xff", strings.Repeat("x", 1025)} {
		n.refusesUnlogged(&ops.InitProducerRequest{TransactionalID: id, TimeoutMs: 1}, "transactional_id: must be 1 to 1024 bytes")
		n.refusesUnlogged(&ops.DescribeTransactionsRequest{TransactionalIDs: []string{"t", id}}, "transactional_ids[1]")
		n.refusesUnlogged(&ops.CommitOffsetsRequest{Commits: []ops.OffsetCommit{{TransactionalID: id, AddsGroup: true}}}, "commits[0].transactional_id")
		n.refusesUnlogged((&transactor{node: n, id: id}).commit(0), "batches[0].")
	}
	n.refusesUnlogged(&ops.InitProducerRequest{TransactionalID: "t", TimeoutMs: 1, ProducerID: 1, ProducerEpoch: -1}, "producer_epoch")
	n.refusesUnlogged(&ops.ListTransactionsRequest{Open: true, After: "t"}, "after")
}

func TestLateEndLeavesTheNextTransactionOpen(t *testing.T) {
	p := transactionalNode(t, ops.DefaultSettings(), 1).transactor("t")
	require.Equal(t, ops.None, p.write(0))
	require.Equal(t, ops.None, p.end(true, false, 0).Error)
	require.EqualValues(t, 1, p.add(ops.LogRef{TopicID: smallTopic}).Number)
	require.Equal(t, ops.None, p.write(0))
	require.Equal(t, &ops.EndTransactionResponse{Error: ops.CoordinatorLoadInProgress, ProducerID: -1, ProducerEpoch: -1, Number: 1}, p.end(true, false, 0))
	require.EqualValues(t, 2, p.readCommitted(0, 0).LastStableOffset)
}

func TestNoBatchLandsBehindItsMarker(t *testing.T) {
	p := transactionalNode(t, ops.DefaultSettings(), 1).transactor("t")
	require.Equal(t, ops.None, p.write(0))
	late := *p
	p.finish(false)
	require.Equal(t, ops.InvalidProducerEpoch, late.write(0))
	found := p.readCommitted(0, 0)
	require.EqualValues(t, 2, found.HighWatermark)
	require.Equal(t, []store.Abort{{ProducerID: p.producer, FirstOffset: 0, LastOffset: 1}}, found.Aborted)
}

func TestEpochOverflowGivesANewProducerID(t *testing.T) {
	p := transactionalNode(t, ops.DefaultSettings(), 1).transactor("t")
	require.NoError(t, p.store.Update(func(tx *store.WriteTx) error {
		row, _, _ := tx.Transaction("t")
		p.epoch, row.Producer.Epoch = math.MaxInt16-1, math.MaxInt16-1
		return tx.PutTransaction("t", row)
	}))
	require.Equal(t, ops.None, p.write(0))
	old := *p
	p.finish(true)
	require.NotEqual(t, old.producer, p.producer)
	require.Zero(t, p.epoch)
	require.Equal(t, p.producer, old.end(true, true, 0).ProducerID, "a repeat")
	require.Equal(t, fmt.Sprintf("%016x7fff", old.producer), fmt.Sprintf("%x", p.readCommitted(0, 1).Batches[0].Bytes[43:53]), "the marker's producer")
	require.Equal(t, ops.InvalidProducerEpoch, old.write(0))
	require.Equal(t, ops.None, p.write(0))
}

func TestOneEntryEndsTheLargestTransaction(t *testing.T) {
	settings := ops.DefaultSettings()
	settings.Limits.Partitions++
	p := transactionalNode(t, settings, ops.MaxTransactionPartitions+1).transactor("t")
	all := make([]ops.LogRef, ops.MaxTransactionPartitions+1)
	for i := range all {
		all[i] = ops.LogRef{TopicID: smallTopic, Partition: int32(i)}
	}
	require.Equal(t, ops.None, p.add(all[1:]...).Error)
	require.Equal(t, ops.PolicyViolation, p.add(all[0]).Error)
	require.Equal(t, ops.PolicyViolation, p.write(0))
	logged := len(p.log)
	p.finish(true)
	require.Len(t, p.log, logged+1)
	totals := p.meta().Totals
	require.EqualValues(t, ops.MaxTransactionPartitions, totals.Batches)
	require.EqualValues(t, 1, totals.FilesInline, "the markers share their bytes")
}

func TestOffsetsOfATransactionAreBounded(t *testing.T) {
	const partitions, weight = 600, 1 + 4096/256
	p := transactionalNode(t, ops.DefaultSettings(), partitions).transactor("t")
	broker := p.takes(&ops.RegisterNodeBrokerRequest{NodeID: "a", IncarnationID: "i", Endpoints: []string{"a:1"}}, startMs).(*ops.RegisterNodeBrokerResponse)
	p.takes(&ops.BrokerHeartbeatRequest{BrokerID: broker.BrokerID, BrokerEpoch: broker.BrokerEpoch}, startMs)
	claimed := p.takes(&ops.ClaimGroupsRequest{Groups: []ops.ClaimGroup{{GroupID: "g", BrokerID: broker.BrokerID, BrokerEpoch: broker.BrokerEpoch}}}, startMs)
	commit := func(n int32) ops.CommittedOffsets {
		c := ops.OffsetCommit{GroupID: "g", GroupEpoch: claimed.(*ops.ClaimGroupsResponse).Groups[0].GroupEpoch, Sequence: int64(n),
			TransactionalID: "t", ProducerID: p.producer, AddsGroup: true}
		for i := range n {
			c.Offsets = append(c.Offsets, ops.CommittedOffset{TopicID: smallTopic, Partition: i, Metadata: strings.Repeat("m", 4096)})
		}
		return p.takes(&ops.CommitOffsetsRequest{Commits: []ops.OffsetCommit{c}}, startMs).(*ops.CommitOffsetsResponse).Commits[0]
	}
	groups := &ops.AddToTransactionRequest{TransactionalID: "t", ProducerID: p.producer, GroupIDs: strings.Split("abcdefgh", "")}
	require.Equal(t, ops.None, p.takes(groups, startMs).(*ops.AddToTransactionResponse).Error, "they take no room from the offsets")
	require.Equal(t, ops.None, commit(ops.MaxTransactionOffsets/weight-1).Error)
	require.Equal(t, ops.None, commit(ops.MaxTransactionOffsets/weight).Error, "an offset that is replaced counts once")
	require.Equal(t, ops.CommittedOffsets{GroupID: "g", Error: ops.InvalidCommitOffsetSize}, commit(partitions))
}

func TestManyAbortsEndTheResponseEarly(t *testing.T) {
	const aborts = 2100
	p := transactionalNode(t, ops.DefaultSettings(), 1).transactor("t")
	for range aborts {
		require.Equal(t, ops.None, p.write(0))
		p.finish(false)
	}
	first := p.readCommitted(0, 0)
	require.Less(t, len(first.Aborted), aborts)
	require.Len(t, first.Batches, 2*len(first.Aborted), "each batch comes with its abort")
	require.Len(t, p.readCommitted(0, int64(len(first.Batches))).Aborted, aborts-len(first.Aborted))
}

func TestExpiryOfTransactionsGoesOnWhereItStopped(t *testing.T) {
	settings := rows(2)
	settings.Limits.AnswerRows = 2
	n := transactionalNode(t, settings, 5)
	for i := range int32(5) {
		p := n.transactor(fmt.Sprint("t", i))
		for range 4 {
			require.Equal(t, ops.None, p.write(i))
			p.finish(false)
		}
		n.takes(&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: smallTopic, Partition: i, Offset: 7}}}, startMs)
	}
	require.Equal(t, ops.None, n.transactor("t2").write(0))
	for r := (ops.ExpireAbortsRequest{MaxRows: 3}); ; {
		answer := n.takes(&r, startMs).(*ops.ExpireAbortsResponse)
		require.LessOrEqual(t, answer.Removed, r.MaxRows)
		if r.After = answer.Next; r.After == "" {
			break
		}
	}
	for r := (ops.ExpireTransactionsRequest{IdleBefore: math.MaxInt64}); ; {
		if r.After = n.takes(&r, startMs).(*ops.ExpireTransactionsResponse).Next; r.After == "" {
			break
		}
	}
	require.EqualValues(t, 5, n.meta().Totals.Aborts, "those whose marker is at the log start")
	require.EqualValues(t, 1, n.meta().Totals.Transactions, "the open one")
}

func TestFencingAbortsAllAndRenewsProducerIDs(t *testing.T) {
	n := transactionalNode(t, ops.DefaultSettings(), 1)
	producers := []*transactor{n.transactor("a"), n.transactor("b"), n.transactor("idle")}
	require.Equal(t, ops.None, producers[0].write(0))
	require.Equal(t, ops.None, producers[1].write(0))
	for next := new(""); next != nil; {
		require.NoError(t, n.store.Update(func(tx *store.WriteTx) (err error) {
			next, err = ops.FenceTransactions(tx, *next, 1)
			return err
		}))
	}
	found := n.readCommitted(0, 0)
	require.EqualValues(t, 4, found.LastStableOffset)
	require.Len(t, found.Aborted, 2)
	for _, p := range producers {
		require.Equal(t, ops.InvalidProducerIDMapping, p.write(0))
		require.Equal(t, ops.InvalidProducerIDMapping, p.end(true, true, 0).Error)
		again := &ops.InitProducerRequest{TransactionalID: p.id, TimeoutMs: 1, ProducerID: p.producer, ProducerEpoch: p.epoch}
		require.Equal(t, ops.ProducerFenced, n.takes(again, startMs).(*ops.InitProducerResponse).Error)
	}
}

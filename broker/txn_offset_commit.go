package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// The versions of TxnOffsetCommit that changed its meaning.
const (
	txnOffsetCommitKnowsLoading = 2 // older clients do not retry COORDINATOR_LOAD_IN_PROGRESS
	txnOffsetCommitAbortable    = 4 // the only one that is told TRANSACTION_ABORTABLE
	txnOffsetCommitAddsGroup    = 5 // transaction version 2 (KIP-890)
)

// txnOffsetCommit stores offsets that take effect when their transaction commits. It shares the queue of the group's
// plain commits, so a rebalance waits for it.
func (b *Broker) txnOffsetCommit(ctx context.Context, c *call, r *kmsg.TxnOffsetCommitRequest) func() kmsg.Response {
	response := kmsg.NewPtrTxnOffsetCommitResponse()
	commit := group.Commit{
		Group:      r.Group,
		Member:     r.MemberID,
		Instance:   text(r.InstanceID),
		Generation: r.Generation,
		Transaction: &group.Transaction{
			ID:            r.TransactionalID,
			ProducerID:    r.ProducerID,
			ProducerEpoch: r.ProducerEpoch,
			AddsGroup:     r.Version >= txnOffsetCommitAddsGroup,
		},
	}
	rejection := b.admitOffsets(c, r.TransactionalID, r.Group)
	var results []*int16 // of the offsets in commit
	response.Topics = make([]kmsg.TxnOffsetCommitResponseTopic, len(r.Topics))
	for i := range r.Topics {
		asked := &r.Topics[i]
		topic := &response.Topics[i]
		topic.Topic = asked.Topic
		topic.TopicID = asked.TopicID
		topic.Partitions = make([]kmsg.TxnOffsetCommitResponseTopicPartition, len(asked.Partitions))
		for j := range asked.Partitions {
			from := &asked.Partitions[j]
			p := &topic.Partitions[j]
			p.Partition = from.Partition
			p.ErrorCode = rejection
			if rejection != 0 {
				continue
			}
			log, code := b.transactionPartition(ctx, c, asked.Topic, store.TopicID(asked.TopicID), from.Partition)
			p.ErrorCode = code
			if code == 0 {
				offset := ops.CommittedOffset{
					TopicID:     log.TopicID,
					Partition:   log.Partition,
					Offset:      from.Offset,
					LeaderEpoch: from.LeaderEpoch,
					Metadata:    text(from.Metadata),
				}
				commit.Offsets = append(commit.Offsets, offset)
				results = append(results, &p.ErrorCode)
			}
		}
	}
	if len(results) == 0 {
		return readyResponse(response)
	}
	wait := b.commitInTransaction(ctx, c, commit)
	return func() kmsg.Response {
		code, each := wait()
		for i, result := range results {
			*result = code
			if code == 0 {
				*result = each[i]
			}
			*result = txnOffsetCommitCode(*result, r.Version)
		}
		return response
	}
}

func (b *Broker) commitInTransaction(ctx context.Context, c *call, commit group.Commit) (wait func() (code int16, each []int16)) {
	var rejection *kerr.Error
	switch t := commit.Transaction; {
	case t.ProducerID < 0:
		rejection = kerr.InvalidProducerIDMapping
	case t.ProducerEpoch < 0:
		rejection = kerr.InvalidProducerEpoch
	case b.readOnly() != nil:
		rejection = kerr.PolicyViolation
	case len(commit.Offsets) > ops.MaxTransactionOffsets:
		rejection = kerr.InvalidCommitOffsetSize
	case t.AddsGroup:
		return b.commitOffsets(ctx, commit)
	default:
		code, each := b.commitNumbered(ctx, c, commit)
		return func() (int16, []int16) { return code, each }
	}
	return func() (int16, []int16) { return rejection.Code, nil }
}

// commitNumbered keeps the offsets of transaction version 1 out of any transaction that opens while they wait in their
// group's queue: see transaction_numbers.go. It waits for the outcome before the connection's next request is read, because
// a commit that is repeated must not overwrite a later one.
func (b *Broker) commitNumbered(ctx context.Context, c *call, commit group.Commit) (code int16, each []int16) {
	t := *commit.Transaction
	numberIn := func(open *currentTransaction) int64 { return open.numberFor(t.ProducerID, t.ProducerEpoch) }
	open, pending, err := b.findTransaction(ctx, t.ID, nil, func(open *currentTransaction) bool { return numberIn(open) != noTransaction })
	if err != nil {
		b.logTransactionFailure(c, err)
		return kerr.CoordinatorNotAvailable.Code, nil
	}
	number := numberIn(open)
	code, each = b.commitWithNumber(ctx, commit, number)
	if pending == nil || code != kerr.InvalidTxnState.Code {
		return code, each
	}
	if open, err = pending.wait(ctx); err != nil {
		b.logTransactionFailure(c, err)
		return kerr.CoordinatorNotAvailable.Code, nil
	}
	if !supersedes(numberIn(open), number) {
		return code, each
	}
	return b.commitWithNumber(ctx, commit, numberIn(open))
}

func (b *Broker) commitWithNumber(ctx context.Context, commit group.Commit, number int64) (code int16, each []int16) {
	t := *commit.Transaction
	t.Number = number
	t.ChecksNumber = true
	commit.Transaction = &t
	return b.commitOffsets(ctx, commit)()
}

// txnOffsetCommitCode translates the group coordinator's code for a version of the request.
func txnOffsetCommitCode(code, version int16) int16 {
	switch {
	case code == kerr.RequestTimedOut.Code, code == kerr.CoordinatorLoadInProgress.Code && version < txnOffsetCommitKnowsLoading:
		return kerr.CoordinatorNotAvailable.Code
	case code == kerr.InvalidTxnState.Code && version == txnOffsetCommitAbortable:
		return kerr.TransactionAbortable.Code
	case (code == kerr.GroupIDNotFound.Code || code == kerr.StaleMemberEpoch.Code) && version < txnOffsetCommitByID:
		return kerr.IllegalGeneration.Code
	case code == kerr.UnknownTopicOrPartition.Code && version >= txnOffsetCommitByID:
		return kerr.UnknownTopicID.Code
	}
	return code
}

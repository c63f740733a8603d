package ops

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/store"
)

// AddToTransactionRequest adds partitions and groups, all or none, and opens a transaction if none is open. Producers of
// transaction version 2 need not send it. If a partition is unknown, the result is `OPERATION_NOT_ATTEMPTED`, and `errors`
// has an entry for each partition.
type AddToTransactionRequest struct {
	TransactionalID string   `json:"transactional_id" maxlen:"1024"`
	ProducerID      int64    `json:"producer_id"`
	ProducerEpoch   int16    `json:"producer_epoch"`
	Partitions      []LogRef `json:"partitions" default:"[]"`
	GroupIDs        []string `json:"group_ids" default:"[]"`
}

// AddToTransactionResponse is NONE, INVALID_PRODUCER_ID_MAPPING, PRODUCER_FENCED, POLICY_VIOLATION for too many
// partitions, INVALID_COMMIT_OFFSET_SIZE for too many groups, or OPERATION_NOT_ATTEMPTED if a partition is unknown or
// being migrated.
type AddToTransactionResponse struct {
	Error  Code   `json:"error"`
	Errors []Code `json:"errors,omitzero" doc:"Only with OPERATION_NOT_ATTEMPTED: the error of each partition."`
	Number int64  `json:"number" doc:"The transaction's number in its epoch, for end-transaction."`
}

const maxGroupIDBytes = 1024

// Validate bounds the request.
func (r *AddToTransactionRequest) Validate(lim Limits) error {
	if i := slices.IndexFunc(r.GroupIDs, func(id string) bool { return len(id) > maxGroupIDBytes }); i >= 0 {
		return invalid(fmt.Sprintf("group_ids[%d]", i), "must be at most %d bytes", maxGroupIDBytes)
	}
	return cmp.Or(checkTransactionalID("transactional_id", r.TransactionalID),
		atMost("partitions", len(r.Partitions), lim.Items), atMost("group_ids", len(r.GroupIDs), lim.Items))
}

// Begin logs one entry, unless all was added before.
func (r *AddToTransactionRequest) Begin(Settings) Steps { return logWhole(r) }

func (r *AddToTransactionRequest) decide(tx *store.ReadTx, nowMs int64) (change[*AddToTransactionResponse], error) {
	type added = change[*AddToTransactionResponse]
	logs, failures, err := r.newLogs(tx)
	if err != nil || failures != nil {
		return added{answer: &AddToTransactionResponse{Error: OperationNotAttempted, Errors: failures}}, err
	}
	t, code, err := transactionOf(tx, r.TransactionalID, store.ProducerEpoch{ID: r.ProducerID, Epoch: r.ProducerEpoch})
	if err != nil || code != None {
		return added{answer: &AddToTransactionResponse{Error: code}}, err
	}
	groups, err := r.newGroups(tx)
	next := opened(t, nowMs)
	next.Partitions = next.Partitions + int64(len(logs))
	next.Groups = next.Groups + int64(len(groups))
	answer := &AddToTransactionResponse{Error: None, Number: t.Number}
	switch {
	case next.Partitions > MaxTransactionPartitions:
		answer = &AddToTransactionResponse{Error: PolicyViolation}
	case next.Groups > MaxTransactionOffsets:
		answer = &AddToTransactionResponse{Error: InvalidCommitOffsetSize}
	case !t.Open() || len(logs)+len(groups) > 0:
		return added{answer, func(tx *store.WriteTx) error {
			for _, l := range logs {
				tx.AddTransactionLog(r.ProducerID, l.Key, l.LogID)
			}
			for _, group := range groups {
				tx.AddTransactionGroup(r.ProducerID, group)
			}
			return tx.PutTransaction(r.TransactionalID, next)
		}}, err
	}
	return added{answer: answer}, err
}

// newLogs returns the partitions that the transaction lacks, each once. failures is nil unless one is unknown.
func (r *AddToTransactionRequest) newLogs(tx *store.ReadTx) (logs []store.TransactionLog, failures []Code, err error) {
	for i, p := range r.Partitions {
		l, ok, err := tx.LiveLog(p.key())
		if err != nil {
			return nil, nil, err
		}
		open, err := acceptsWrites(tx, p.key(), &l) // or its marker would take an offset of the source
		if err != nil {
			return nil, nil, err
		}
		if !ok || !open {
			if failures == nil {
				failures = slices.Repeat([]Code{OperationNotAttempted}, len(r.Partitions))
			}
			failures[i] = UnknownTopicOrPartition
			if !open {
				failures[i] = CoordinatorLoadInProgress
			}
			continue
		}
		if _, has, err := tx.TransactionLog(r.ProducerID, l.ID); err != nil {
			return nil, nil, err
		} else if !has {
			logs = append(logs, store.TransactionLog{LogID: l.ID, Key: p.key()})
		}
	}
	slices.SortFunc(logs, func(a, b store.TransactionLog) int { return cmp.Compare(a.LogID, b.LogID) })
	return slices.Compact(logs), failures, nil
}

func (r *AddToTransactionRequest) newGroups(tx *store.ReadTx) (groups []string, err error) {
	err = each(slices.Compact(slices.Sorted(slices.Values(r.GroupIDs))), func(group string) error {
		has, err := tx.HasTransactionGroup(r.ProducerID, group)
		if !has {
			groups = append(groups, group)
		}
		return err
	})
	return groups, err
}

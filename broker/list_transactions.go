package broker

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/expression"
	"github.com/cpnode/cpnode/ops"
)

// transactionStates are the names that Kafka accepts in a filter. Only the first four occur here.
var transactionStates = []string{ops.TransactionEmpty, ops.TransactionOngoing, ops.TransactionCompleteCommit, ops.TransactionCompleteAbort,
	"PrepareCommit", "PrepareAbort", "PrepareEpochFence", "Dead"}

// listTransactions lists the transactional IDs that FindCoordinator assigns to this broker's address. Clients ask all brokers.
func (b *Broker) listTransactions(ctx context.Context, c *call, r *kmsg.ListTransactionsRequest) *kmsg.ListTransactionsResponse {
	response := kmsg.NewPtrListTransactionsResponse()
	c.recordListing(c.api.needs.transaction.TransactionalID)
	filter, ok := newTransactionFilter(ctx, c, r)
	response.UnknownStateFilters = filter.unknownStates
	view := b.viewOf(ctx, c)
	self, _ := b.brokers.Self()
	switch {
	case ctx.Err() != nil:
		response.ErrorCode = kerr.CoordinatorNotAvailable.Code
	case !ok:
		response.ErrorCode = kerr.InvalidRegularExpression.Code
	case view.All.ByID(self) == nil:
		response.ErrorCode = kerr.CoordinatorNotAvailable.Code
	default:
		err := b.eachTransaction(ctx, filter.onlyOpen(), func(t *ops.TransactionInfo) error {
			if !view.SameAddress(self, view.All.Coordinator(t.TransactionalID).ID) || !c.seesTransaction(t.TransactionalID) {
				return nil
			}
			matches, err := filter.matches(ctx, t)
			if matches {
				c.reserve(ctx, 1, 2*len(t.TransactionalID))
				response.TransactionStates = append(response.TransactionStates, kmsg.ListTransactionsResponseTransactionState{
					TransactionalID: t.TransactionalID, ProducerID: t.ProducerID, TransactionState: t.State})
			}
			return err
		})
		if err != nil {
			response.ErrorCode = b.transactionFailure(c, err)
			response.TransactionStates = nil
		}
	}
	return response
}

func (b *Broker) eachTransaction(ctx context.Context, open bool, do func(*ops.TransactionInfo) error) error {
	for r := (ops.ListTransactionsRequest{Limit: 1000, Open: open}); ; {
		page, err := b.plane.ListTransactions(ctx, &r)
		if err != nil {
			return err
		}
		for i := range page.Transactions {
			if err := do(&page.Transactions[i]); err != nil {
				return err
			}
		}
		r.After = page.Next
		if page.Next == "" {
			return nil
		}
	}
}

// transactionFilter selects transactional IDs. An empty set does not filter.
type transactionFilter struct {
	states        map[string]bool
	unknownStates []string
	producers     map[int64]bool
	pattern       *expression.Expression
	durationMs    int64 // negative: any
	nowMs         int64
}

// maxPatternBytes is enough for IDs of 1,024 bytes.
const maxPatternBytes = 4 << 10

// newTransactionFilter reports whether the pattern is valid.
func newTransactionFilter(ctx context.Context, c *call, r *kmsg.ListTransactionsRequest) (f transactionFilter, ok bool) {
	f = transactionFilter{
		states: map[string]bool{}, producers: map[int64]bool{}, durationMs: r.DurationFilterMillis, nowMs: time.Now().UnixMilli(),
	}
	for _, state := range distinct(r.StateFilters, identity) {
		f.states[state] = true
		if !slices.Contains(transactionStates, state) {
			f.unknownStates = append(f.unknownStates, state)
		}
	}
	for _, id := range r.ProducerIDFilters {
		f.producers[id] = true
	}
	pattern := text(r.TransactionalIDPattern)
	if pattern == "" || len(pattern) > maxPatternBytes {
		return f, pattern == ""
	}
	var err error
	if f.pattern, err = expression.Compile(ctx, pattern); err == nil {
		c.reserve(ctx, 0, f.pattern.Bytes())
	}
	return f, err == nil
}

func (f *transactionFilter) onlyOpen() bool {
	return len(f.states) == 1 && f.states[ops.TransactionOngoing]
}

func (f *transactionFilter) matches(ctx context.Context, t *ops.TransactionInfo) (bool, error) {
	began := t.StartedAt // -1 in the state Empty, which therefore passes any duration, as in Kafka
	if t.State == ops.TransactionCompleteCommit || t.State == ops.TransactionCompleteAbort {
		began = t.UpdatedAt // the start of a completed transaction is not stored
	}
	passes := (len(f.states) == 0 || f.states[t.State]) && (len(f.producers) == 0 || f.producers[t.ProducerID]) &&
		(f.durationMs < 0 || f.nowMs-began > f.durationMs)
	if !passes || f.pattern == nil {
		return passes, nil
	}
	return f.pattern.Matches(ctx, t.TransactionalID)
}

package pruner

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/lograte"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/worker"
)

// TransactionControlPlane is what the workers for transactions need of the control plane.
type TransactionControlPlane interface {
	ListTransactions(context.Context, *ops.ListTransactionsRequest, ...api.Option) (*ops.ListTransactionsResponse, error)
	AbortTransaction(context.Context, *ops.AbortTransactionRequest, ...api.Option) (*ops.AbortTransactionResponse, error)
	ExpireTransactions(context.Context, *ops.ExpireTransactionsRequest, ...api.Option) (*ops.ExpireTransactionsResponse, error)
	ExpireAborts(context.Context, *ops.ExpireAbortsRequest, ...api.Option) (*ops.ExpireAbortsResponse, error)
}

var (
	_ TransactionControlPlane = (*api.Embedded)(nil)
	_ TransactionControlPlane = (*api.Client)(nil)
)

const (
	// abortInterval is spent at most twice before an abort: until a transaction is first seen, and after its time-out.
	abortInterval = 400 * time.Millisecond
	// concurrentAborts share Raft's writes when many producers have died together.
	concurrentAborts = 32
)

// TransactionAborter aborts transactions that have timed out.
type TransactionAborter struct {
	worker *worker.Worker
	plane  TransactionControlPlane
	page   int64
	lines  lograte.Lines

	// monotonic is not the worker's clock, which may jump.
	monotonic func() time.Time
	firstSeen map[ops.AbortTransactionRequest]time.Time
}

// AbortTotals are what one cycle of a TransactionAborter did.
type AbortTotals struct {
	Aborted int64 `json:"aborted"`
}

// NewTransactionAborter returns a worker that does nothing until it runs. The config is valid.
func NewTransactionAborter(plane TransactionControlPlane, config Config, deps worker.Deps) *TransactionAborter {
	m := worker.Metrics{Prefix: "transaction_aborter", Registerer: deps.Registerer}
	return &TransactionAborter{
		worker: worker.New("transaction-aborter", m, deps), plane: plane, page: int64(config.TopicsPerPage),
		monotonic: time.Now, //nolint:forbidigo // only differences are used, for when the worker's clock is in doubt
	}
}

// Run aborts until ctx ends.
func (a *TransactionAborter) Run(ctx context.Context) {
	a.worker.Repeat(ctx, func() (time.Duration, error) {
		_, err := a.RunOnce(ctx)
		return abortInterval, err
	})
}

// RunOnce aborts all that has timed out by now. The totals are true also with an error.
func (a *TransactionAborter) RunOnce(ctx context.Context) (AbortTotals, error) {
	var aborted atomic.Int64
	err := a.worker.Once(ctx, func(ctx context.Context) error {
		due, err := a.findDue(ctx)
		if err != nil {
			return err
		}
		aborts, ctx := errgroup.WithContext(ctx)
		aborts.SetLimit(concurrentAborts)
		for i := range due {
			aborts.Go(func() error { return a.abort(ctx, &due[i], &aborted) })
		}
		return aborts.Wait()
	})
	return AbortTotals{aborted.Load()}, err
}

// findDue reads this node's own state. That may lag, so each abort names its transaction exactly.
func (a *TransactionAborter) findDue(ctx context.Context) (due []ops.AbortTransactionRequest, err error) {
	seen := make(map[ops.AbortTransactionRequest]time.Time, len(a.firstSeen))
	for r, more := (ops.ListTransactionsRequest{Open: true, Limit: a.page}), true; more; {
		page, err := a.plane.ListTransactions(ctx, &r, api.Stale())
		if err != nil {
			return nil, err
		}
		for i := range page.Transactions {
			t := &page.Transactions[i]
			abort := ops.AbortTransactionRequest{TransactionalID: t.TransactionalID, ProducerID: t.ProducerID, ProducerEpoch: t.ProducerEpoch, Number: t.Number, TimedOut: true}
			first, known := a.firstSeen[abort]
			if !known {
				first = a.monotonic()
			}
			if seen[abort] = first; a.timedOut(t, first) {
				due = append(due, abort)
			}
		}
		r.After = page.Next
		more = page.Next != ""
	}
	a.firstSeen = seen
	return due, nil
}

// timedOut goes by the transaction's start if clocks can be trusted, and in any case by how long it has been seen.
func (a *TransactionAborter) timedOut(t *ops.TransactionInfo, firstSeen time.Time) bool {
	timeout := time.Duration(t.TimeoutMs) * time.Millisecond
	return a.monotonic().Sub(firstSeen) >= timeout || (a.worker.Clock.Since(time.UnixMilli(t.StartedAt)) >= timeout && a.worker.KnowsAge(timeout))
}

func (a *TransactionAborter) abort(ctx context.Context, r *ops.AbortTransactionRequest, aborted *atomic.Int64) error {
	response, err := a.plane.AbortTransaction(ctx, r)
	if err == nil && response.Error == ops.None {
		aborted.Add(1)
		a.lines.Say("timeout", func() {
			a.worker.Logger.Info("aborted a transaction that timed out", "transactional_id", r.TransactionalID, "producer_id", r.ProducerID)
		})
	}
	return err
}

// NewTransactionExpirer makes an expirer of transactional ids that have been unused for TransactionalIDExpiration, and of
// aborted transactions below the log start. The config is valid.
func NewTransactionExpirer(plane TransactionControlPlane, config Config, deps worker.Deps) *Expirer {
	return newExpirer("transaction-expirer", "transactions", config.ExpireProducersInterval, deps, func(now time.Time) expire {
		ids := ops.ExpireTransactionsRequest{IdleBefore: now.Add(-config.TransactionalIDExpiration).UnixMilli(), MaxRows: config.ExpireMaxRows}
		aborts := ops.ExpireAbortsRequest{MaxRows: config.ExpireMaxRows}
		idsLeft := config.TransactionalIDExpiration > 0
		return func(ctx context.Context) (int64, bool, error) {
			if idsLeft {
				answer, err := plane.ExpireTransactions(ctx, &ids)
				if err != nil {
					return 0, false, err
				}
				ids.After = answer.Next
				idsLeft = answer.Next != ""
				return answer.Removed, true, nil
			}
			answer, err := plane.ExpireAborts(ctx, &aborts)
			if err != nil {
				return 0, false, err
			}
			aborts.After = answer.Next
			return answer.Removed, answer.Next != "", nil
		}
	})
}

package pruner

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/worker"
)

// TransactionControlPlane is the part of the control plane that the TransactionAborter and the transaction expirer use.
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
	// abortInterval is the time between cycles. It delays an abort at most twice: until the transaction is first seen,
	// and after its timeout.
	abortInterval = 400 * time.Millisecond
	// watchInterval bounds what a change of leader adds to a timeout.
	watchInterval = 2 * time.Second
	// concurrentAborts is how many aborts are in progress at a time, so that they share Raft writes when many producers
	// have died together.
	concurrentAborts = 32
)

// TransactionAborter aborts transactions that have timed out.
type TransactionAborter struct {
	worker   *worker.Worker
	plane    TransactionControlPlane
	pageSize int64
	lines    lograte.Lines

	// monotonic is a clock that cannot jump, unlike the worker's. firstSeen holds when, on that clock, each open
	// transaction was first listed.
	monotonic func() time.Time
	firstSeen map[ops.AbortTransactionRequest]time.Time
	listing   sync.Mutex // guards firstSeen
}

// AbortTotals counts the work of one cycle of a TransactionAborter.
type AbortTotals struct {
	Aborted int64 `json:"aborted"`
}

// NewTransactionAborter returns a worker that does nothing until Run or RunOnce is called. config must be valid.
func NewTransactionAborter(plane TransactionControlPlane, config Config, deps worker.Deps) *TransactionAborter {
	m := worker.Metrics{Prefix: "transaction_aborter", Registerer: deps.Registerer}
	return &TransactionAborter{
		worker: worker.New("transaction-aborter", m, deps), plane: plane, pageSize: int64(config.TopicsPerPage),
		monotonic: time.Now, //nolint:forbidigo // only differences are used, for when the wall clock cannot be trusted
	}
}

// Run runs a cycle every abortInterval until ctx ends.
func (a *TransactionAborter) Run(ctx context.Context) {
	a.worker.Repeat(ctx, func() (time.Duration, error) {
		_, err := a.RunOnce(ctx)
		return abortInterval, err
	})
}

// Watch notes the open transactions until ctx ends, and aborts none. It is for a node that may become the leader. After a rolling
// restart the clocks are in doubt, and each new leader would otherwise begin the timeouts again.
func (a *TransactionAborter) Watch(ctx context.Context) {
	for sleep.For(ctx, watchInterval) == nil {
		_, _ = a.findDue(ctx) // a node that cannot read its state keeps what it has seen
	}
}

// RunOnce aborts all transactions that have timed out. The totals are accurate even with an error.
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

// findDue returns an abort request for each open transaction that has timed out. It reads this node's local state,
// which may lag. Each request therefore names the exact producer epoch and transaction number, so that it cannot abort
// a later transaction of the same id.
func (a *TransactionAborter) findDue(ctx context.Context) (due []ops.AbortTransactionRequest, err error) {
	a.listing.Lock()
	defer a.listing.Unlock()
	seen := make(map[ops.AbortTransactionRequest]time.Time, len(a.firstSeen))
	r := ops.ListTransactionsRequest{Open: true, Limit: a.pageSize}
	for more := true; more; {
		page, err := a.plane.ListTransactions(ctx, &r, api.Stale())
		if err != nil {
			return nil, err
		}
		for i := range page.Transactions {
			t := &page.Transactions[i]
			abort := ops.AbortTransactionRequest{
				TransactionalID: t.TransactionalID, ProducerID: t.ProducerID, ProducerEpoch: t.ProducerEpoch,
				Number: t.Number, TimedOut: true,
			}
			first, known := a.firstSeen[abort]
			if !known {
				first = a.monotonic()
			}
			seen[abort] = first
			if a.hasTimedOut(t, first) {
				due = append(due, abort)
			}
		}
		r.After = page.Next
		more = page.Next != ""
	}
	a.firstSeen = seen
	return due, nil
}

// hasTimedOut reports whether a transaction has been open for its whole timeout. Having seen it open for that long is
// always proof. Its recorded start time counts only while the wall clock can be trusted, because a clock that jumped
// forward would abort healthy transactions.
func (a *TransactionAborter) hasTimedOut(t *ops.TransactionInfo, firstSeen time.Time) bool {
	timeout := time.Duration(t.TimeoutMs) * time.Millisecond
	if a.monotonic().Sub(firstSeen) >= timeout {
		return true
	}
	return a.worker.Clock.Since(time.UnixMilli(t.StartedAt)) >= timeout && a.worker.KnowsAge(timeout)
}

// abort sends one abort request. A rejection in the response is no error, since the transaction may have ended
// meanwhile.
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

// NewTransactionExpirer returns an expirer of transactional ids that have been unused for TransactionalIDExpiration,
// and of aborted transactions below the log start offset. config must be valid.
func NewTransactionExpirer(plane TransactionControlPlane, config Config, deps worker.Deps) *Expirer {
	return newExpirer("transaction-expirer", "transactions", config.ExpireProducersInterval, deps, func(now time.Time) expireStep {
		idleBefore := now.Add(-config.TransactionalIDExpiration).UnixMilli()
		ids := ops.ExpireTransactionsRequest{IdleBefore: idleBefore, MaxRows: config.ExpireMaxRows}
		aborts := ops.ExpireAbortsRequest{MaxRows: config.ExpireMaxRows}
		idsLeft := config.TransactionalIDExpiration > 0
		return func(ctx context.Context) (int64, bool, error) {
			if idsLeft {
				response, err := plane.ExpireTransactions(ctx, &ids)
				if err != nil {
					return 0, false, err
				}
				ids.After = response.Next
				idsLeft = response.Next != ""
				return response.Removed, true, nil
			}
			response, err := plane.ExpireAborts(ctx, &aborts)
			if err != nil {
				return 0, false, err
			}
			aborts.After = response.Next
			return response.Removed, response.Next != "", nil
		}
	})
}

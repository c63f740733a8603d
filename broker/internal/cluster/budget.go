package cluster

import (
	"context"
	"time"
)

// Budget is a broker's part of the cluster's inline budget, which its heartbeats ask for. Rates are in bytes a second.
type Budget interface {
	// Demand is called once for each heartbeat. It is 0 while the broker needs no share.
	Demand() int64
	// Demanding receives when the demand is no longer 0.
	Demanding() <-chan struct{}
	// SetShare receives the share that the leader has granted; 0 means no limit.
	SetShare(int64)
}

// demandInterval is the heartbeat interval of a broker with a demand. Shares converge within two or three heartbeats.
const demandInterval = 500 * time.Millisecond

// ShareBudget makes the heartbeats request a share of the budget. It must be called before Start.
func (r *Registry) ShareBudget(b Budget) { r.budget = b }

func (r *Registry) demand() int64 {
	if r.budget == nil {
		return 0
	}
	return r.budget.Demand()
}

func (r *Registry) setShare(share int64) {
	if r.budget != nil {
		r.budget.SetShare(share)
	}
}

// awaitHeartbeat returns when the next heartbeat is due, or with the error of ctx.
func (r *Registry) awaitHeartbeat(ctx context.Context, sent time.Time, interval time.Duration, demand int64) error {
	var demanding <-chan struct{}
	if demand > 0 {
		interval = min(interval, demandInterval)
	} else if r.budget != nil {
		demanding = r.budget.Demanding()
	}
	due := time.NewTimer(time.Until(sent.Add(interval)))
	defer due.Stop()
	select {
	case <-due.C:
	case <-demanding:
	case <-r.fencingSeen:
	case <-ctx.Done():
	}
	return ctx.Err()
}

package pruner

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/worker"
)

// ExpireControlPlane is the part of the control plane that the producer, fence and replay expirers use.
type ExpireControlPlane interface {
	ExpireProducers(context.Context, *ops.ExpireProducersRequest, ...api.Option) (*ops.ExpireProducersResponse, error)
	ExpireFences(context.Context, *ops.ExpireFencesRequest, ...api.Option) (*ops.ExpireFencesResponse, error)
	ExpireReplays(context.Context, *ops.ExpireReplaysRequest, ...api.Option) (*ops.ExpireReplaysResponse, error)
}

var (
	_ ExpireControlPlane = (*api.Embedded)(nil)
	_ ExpireControlPlane = (*api.Client)(nil)
)

// Expirer removes expired rows of one kind, in requests of bounded size.
type Expirer struct {
	worker   *worker.Worker
	interval time.Duration
	newCycle func(now time.Time) expireStep // returns the step function of a cycle that starts at now
	rows     prometheus.Counter
}

// ExpireTotals counts the work of one cycle of an Expirer.
type ExpireTotals struct {
	Removed int64 `json:"removed"`
}

// expireStep sends one request of a cycle, and reports whether another must follow. It keeps the cycle's cursor between
// calls.
type expireStep func(context.Context) (removed int64, more bool, err error)

// chainSteps returns a step that runs first until it is done, and then second.
func chainSteps(first, second expireStep) expireStep {
	firstDone := false
	return func(ctx context.Context) (int64, bool, error) {
		if firstDone {
			return second(ctx)
		}
		removed, more, err := first(ctx)
		firstDone = !more
		return removed, true, err
	}
}

// newExpirer returns an expirer whose metrics have the label kind. newCycle is called at the start of each cycle.
func newExpirer(name, kind string, interval time.Duration, deps worker.Deps, newCycle func(now time.Time) expireStep) *Expirer {
	m := worker.Metrics{Prefix: "expirer", Labels: prometheus.Labels{"kind": kind}, Registerer: deps.Registerer}
	return &Expirer{
		worker:   worker.New(name, m, deps),
		interval: interval, newCycle: newCycle,
		rows: m.Counter("removed_rows_total",
			"Rows removed, by kind: producers, offsets (with their groups), transactions (ids and aborts), fences or replays."),
	}
}

// NewProducerExpirer returns an expirer of idempotent producers that have been idle for ProducerExpiration. config must
// be valid.
func NewProducerExpirer(plane ExpireControlPlane, config Config, deps worker.Deps) *Expirer {
	return newExpirer("producer-expirer", "producers", config.ExpireProducersInterval, deps, func(now time.Time) expireStep {
		r := ops.ExpireProducersRequest{IdleBefore: now.Add(-config.ProducerExpiration).UnixMilli(), MaxRows: config.ExpireMaxRows}
		return func(ctx context.Context) (int64, bool, error) {
			if config.ProducerExpiration == 0 {
				return 0, false, nil
			}
			response, err := plane.ExpireProducers(ctx, &r)
			if err != nil {
				return 0, false, err
			}
			r.After = response.Next
			return response.Removed, response.Next != "", nil
		}
	})
}

// ExpireOffsetsControlPlane is the part of the control plane that the offset expirer requires.
type ExpireOffsetsControlPlane interface {
	group.SubscriptionPlane
	Settings() ops.Settings
	ListGroups(context.Context, *ops.ListGroupsRequest, ...api.Option) (*ops.ListGroupsResponse, error)
	ListTopics(context.Context, *ops.ListTopicsRequest, ...api.Option) (*ops.ListTopicsResponse, error)
	GetOffsets(context.Context, *ops.GetOffsetsRequest, ...api.Option) (*ops.GetOffsetsResponse, error)
	DeleteOffsets(context.Context, *ops.DeleteOffsetsRequest, ...api.Option) (*ops.DeleteOffsetsResponse, error)
	ExpireOffsets(context.Context, *ops.ExpireOffsetsRequest, ...api.Option) (*ops.ExpireOffsetsResponse, error)
}

var _ ExpireOffsetsControlPlane = (*api.Embedded)(nil)

// NewOffsetExpirer returns an expirer of consumer groups that have been empty for OffsetsRetention, and of their offsets.
// It also expires the offsets of topics to which a group with members no longer subscribes, OffsetsRetention after their
// commit. config must be valid.
func NewOffsetExpirer(plane ExpireOffsetsControlPlane, config Config, deps worker.Deps) *Expirer {
	return newExpirer("offset-expirer", "offsets", config.ExpireOffsetsInterval, deps, func(now time.Time) expireStep {
		r := ops.ExpireOffsetsRequest{EmptyBefore: now.Add(-config.OffsetsRetention).UnixMilli(), MaxRows: config.ExpireMaxRows}
		ofEmptyGroups := func(ctx context.Context) (int64, bool, error) {
			response, err := plane.ExpireOffsets(ctx, &r)
			if err != nil {
				return 0, false, err
			}
			r.After = response.Next
			return response.Offsets + response.Groups, response.Next != "", nil
		}
		unsubscribed := &unsubscribedExpiry{plane: plane, committedBefore: r.EmptyBefore}
		return chainSteps(ofEmptyGroups, unsubscribed.expirePage)
	})
}

// NewFenceExpirer returns an expirer of fences on object keys whose time has passed. config must be valid.
func NewFenceExpirer(plane ExpireControlPlane, config Config, deps worker.Deps) *Expirer {
	return newExpirer("fence-expirer", "fences", config.ExpireInterval, deps, func(time.Time) expireStep {
		return func(ctx context.Context) (int64, bool, error) {
			response, err := plane.ExpireFences(ctx, &ops.ExpireFencesRequest{MaxRows: config.ExpireMaxRows})
			if err != nil {
				return 0, false, err
			}
			return response.Removed, response.Removed >= config.ExpireMaxRows, nil
		}
	})
}

// NewReplayExpirer returns an expirer of replays, the stored responses with which a retried commit is recognized.
// config must be valid.
func NewReplayExpirer(plane ExpireControlPlane, config Config, deps worker.Deps) *Expirer {
	return newExpirer("replay-expirer", "replays", config.ExpireInterval, deps, func(time.Time) expireStep {
		return func(ctx context.Context) (int64, bool, error) {
			response, err := plane.ExpireReplays(ctx, &ops.ExpireReplaysRequest{MaxRows: config.ExpireMaxRows})
			if err != nil {
				return 0, false, err
			}
			return response.Removed, response.Removed >= config.ExpireMaxRows, nil
		}
	})
}

// Run runs a cycle every interval until ctx ends.
func (e *Expirer) Run(ctx context.Context) {
	e.worker.Repeat(ctx, func() (time.Duration, error) {
		_, err := e.RunOnce(ctx)
		return e.interval, err
	})
}

// RunOnce removes all rows that are due now. After an error the totals count the rows removed so far.
func (e *Expirer) RunOnce(ctx context.Context) (ExpireTotals, error) {
	var totals ExpireTotals
	err := e.worker.Once(ctx, func(ctx context.Context) error {
		next := e.newCycle(e.worker.Clock.Now())
		for {
			removed, more, err := next(ctx)
			totals.Removed += removed
			e.rows.Add(float64(removed))
			if err != nil || !more {
				return err
			}
		}
	})
	if totals.Removed > 0 {
		e.worker.Logger.Info("removed expired metadata", "rows", totals.Removed)
	}
	return totals, err
}

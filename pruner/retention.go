package pruner

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/worker"
)

// RetentionControlPlane is the part of the control plane that the RetentionEnforcer requires.
type RetentionControlPlane interface {
	ListTopics(context.Context, *ops.ListTopicsRequest, ...api.Option) (*ops.ListTopicsResponse, error)
	DescribeTopic(context.Context, *ops.DescribeTopicRequest, ...api.Option) (*ops.DescribeTopicResponse, error)
	EnforceRetention(context.Context, *ops.EnforceRetentionRequest, ...api.Option) (*ops.EnforceRetentionResponse, error)
	GetLogInfo(context.Context, *ops.GetLogInfoRequest, ...api.Option) (*ops.GetLogInfoResponse, error)
}

var (
	_ RetentionControlPlane = (*api.Embedded)(nil)
	_ RetentionControlPlane = (*api.Client)(nil)
)

// RetentionEnforcer applies retention.ms and retention.bytes to topics whose cleanup.policy includes delete. As in
// Kafka, retention.bytes is the minimum that a partition keeps. Each partition is checked at its own random times,
// which spreads the work over the interval.
type RetentionEnforcer struct {
	worker *worker.Worker
	plane  RetentionControlPlane
	config Config

	// earliestDueMs is when the earliest check in Run's schedule is due, in Unix ms, or 0 if there is none.
	earliestDueMs atomic.Int64

	partitions, tiered     prometheus.Gauge
	capped, batches, bytes prometheus.Counter
}

// RetentionTotals counts the work of one cycle of the RetentionEnforcer.
type RetentionTotals struct {
	Partitions     int64 `json:"partitions"` // partitions checked
	BatchesDeleted int64 `json:"batches_deleted"`
	BytesDeleted   int64 `json:"bytes_deleted"`
}

// NewRetentionEnforcer returns an enforcer that does nothing until Run or RunOnce is called. config must be valid.
func NewRetentionEnforcer(plane RetentionControlPlane, config Config, deps worker.Deps) *RetentionEnforcer {
	m := worker.Metrics{Prefix: "retention_enforcer", Registerer: deps.Registerer}
	e := &RetentionEnforcer{
		worker: worker.New("retention-enforcer", m, deps),
		plane:  plane, config: config,
		partitions: m.Gauge("partitions", "Partitions scheduled for retention; 0 if this node is not the leader."),
		tiered: m.Gauge("tiered_partitions", "Scheduled partitions that have older records in another tier. "+
			"Their leaders enforce retention instead of this worker."),
		capped: m.Counter("capped_turns_total",
			"Retention runs on a partition that reached the batch limit; the next run follows shortly."),
		batches: m.Counter("deleted_batches_total", "Batches removed."),
		bytes:   m.Counter("deleted_bytes_total", "Size of batches removed."),
	}
	m.GaugeFunc("schedule_lag_seconds", "How long the most overdue partition has waited for retention; 0 if none is overdue.", e.lagSeconds)
	return e
}

// lagSeconds returns how long the earliest check is overdue, or 0 if none is.
func (e *RetentionEnforcer) lagSeconds() float64 {
	first := e.earliestDueMs.Load()
	if first == 0 {
		return 0
	}
	return max(0, e.worker.Clock.Since(time.UnixMilli(first)).Seconds())
}

// Run checks each partition when it is due, and reloads the list of topics every RetentionInterval, until ctx ends.
func (e *RetentionEnforcer) Run(ctx context.Context) {
	s := newSchedule(e.plane, e.config.TopicsPerPage, e.config.RetentionInterval, e.worker.Random)
	defer e.updateGauges(&schedule{})
	var refreshAt time.Time
	e.worker.Repeat(ctx, func() (time.Duration, error) {
		err := e.worker.Once(ctx, func(ctx context.Context) error {
			now := e.worker.Clock.Now()
			if refreshAt.Sub(now) > e.config.RetentionInterval { // a clock without monotonic readings was set back
				s = newSchedule(e.plane, e.config.TopicsPerPage, e.config.RetentionInterval, e.worker.Random)
				refreshAt = now
			}
			if !now.Before(refreshAt) {
				if err := s.refresh(ctx, now); err != nil {
					return err
				}
				refreshAt = now.Add(e.config.RetentionInterval)
			}
			e.updateGauges(s)
			return e.enforceDue(ctx, s, now, &RetentionTotals{})
		})
		e.updateGauges(s)
		return e.untilNext(s, refreshAt), err
	})
}

// untilNext returns how long Run sleeps: until the next check or refresh is due, but at least batchingDelay.
func (e *RetentionEnforcer) untilNext(s *schedule, refreshAt time.Time) time.Duration {
	next := refreshAt
	if first := s.earliestDue(); !first.IsZero() && first.Before(next) {
		next = first
	}
	return min(max(e.worker.Clock.Until(next), e.batchingDelay()), e.config.RetentionInterval)
}

// batchingDelay is the shortest sleep between cycles. Checks that become due within it share requests.
func (e *RetentionEnforcer) batchingDelay() time.Duration { return e.config.RetentionInterval / 60 }

// updateGauges exports the size and the earliest due time of a schedule.
func (e *RetentionEnforcer) updateGauges(s *schedule) {
	e.partitions.Set(float64(len(s.due)))
	e.tiered.Set(float64(len(s.tiered)))
	if first := s.earliestDue(); !first.IsZero() {
		e.earliestDueMs.Store(first.UnixMilli())
		return
	}
	e.earliestDueMs.Store(0)
}

// RunOnce checks every partition once, regardless of Run's schedule. It does not return to a partition that reached the
// cap. After an error the totals count the work done so far.
func (e *RetentionEnforcer) RunOnce(ctx context.Context) (RetentionTotals, error) {
	var totals RetentionTotals
	err := e.worker.Once(ctx, func(ctx context.Context) error {
		s := newSchedule(e.plane, e.config.TopicsPerPage, 0, e.worker.Random)
		now := e.worker.Clock.Now()
		if err := s.refresh(ctx, now); err != nil {
			return err
		}
		return e.enforceDue(ctx, s, now, &totals)
	})
	return totals, err
}

// enforceDue runs the checks that are due at now.
func (e *RetentionEnforcer) enforceDue(ctx context.Context, s *schedule, now time.Time, totals *RetentionTotals) error {
	due := s.popDue(now)
	err := sendInChunks(ctx, due, e.config.PartitionsPerRequest, func(due []retentionCheck) error {
		return e.enforce(ctx, s, due, totals)
	})
	// enforce has zeroed the checks that it completed. The others failed or were never sent. They return to the schedule with
	// their old due time, or their partitions would never be checked again.
	for _, t := range due {
		if t.topic != nil {
			s.push(t)
		}
	}
	if totals.BatchesDeleted > 0 {
		e.worker.Logger.Info("deleted batches past their retention",
			"partitions", totals.Partitions, "batches", totals.BatchesDeleted, "bytes", totals.BytesDeleted)
	}
	return err
}

// enforce sends one request for the checks in due. If it succeeds, enforce zeroes those elements of due, and schedules
// the next check of each partition that still exists.
func (e *RetentionEnforcer) enforce(ctx context.Context, s *schedule, due []retentionCheck, totals *RetentionTotals) error {
	request := ops.EnforceRetentionRequest{MaxBatchesPerRequest: e.config.RetentionMaxBatches, KeepAtLeast: true}
	for _, t := range due {
		request.Requests = append(request.Requests, ops.EnforceRetention{TopicID: t.topic.id, Partition: t.partition,
			RetentionBytes: t.topic.policy.bytes, RetentionMs: t.topic.policy.ms})
	}
	response, err := e.plane.EnforceRetention(ctx, &request)
	if err != nil {
		return err
	}
	e.updateTiered(ctx, s, due)
	now := e.worker.Clock.Now()
	for i, a := range response.Responses {
		t := due[i]
		due[i] = retentionCheck{}
		if a.Error != ops.None {
			s.dropPartition(t)
			continue
		}
		totals.Partitions++
		totals.BatchesDeleted += a.BatchesDeleted
		totals.BytesDeleted += a.BytesDeleted
		e.batches.Add(float64(a.BatchesDeleted))
		e.bytes.Add(float64(a.BytesDeleted))
		t.at = now.Add(e.nextCheckDelay(s, a.BatchesDeleted))
		s.push(t)
	}
	return nil
}

// updateTiered records which of the partitions have older records in another tier. Only a metric depends on it, so
// after an error the previous values are kept.
func (e *RetentionEnforcer) updateTiered(ctx context.Context, s *schedule, due []retentionCheck) {
	request := ops.GetLogInfoRequest{}
	for _, t := range due {
		request.Requests = append(request.Requests, ops.LogRef{TopicID: t.topic.id, Partition: t.partition})
	}
	response, err := e.plane.GetLogInfo(ctx, &request, api.Stale())
	if err != nil {
		return
	}
	for i := range response.Responses {
		t := due[i]
		partition := scheduledPartition{t.topic, t.partition}
		delete(s.tiered, partition)
		if response.Responses[i].OlderElsewhere() {
			s.tiered[partition] = true
		}
	}
}

// nextCheckDelay returns the delay until a partition's next check. It is short if the last check reached the cap,
// because more batches are probably due, and random otherwise.
func (e *RetentionEnforcer) nextCheckDelay(s *schedule, deleted int64) time.Duration {
	if e.config.RetentionMaxBatches > 0 && deleted >= e.config.RetentionMaxBatches {
		e.capped.Inc()
		return e.batchingDelay()
	}
	return s.randomDelay()
}

package pruner

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/worker"
)

// ReportControlPlane is the part of the control plane that the CrossTierReporter uses.
type ReportControlPlane interface {
	AdvanceCrossTierLogStart(
		context.Context, *ops.AdvanceCrossTierLogStartRequest, ...api.Option,
	) (*ops.AdvanceCrossTierLogStartResponse, error)
}

var (
	_ ReportControlPlane = (*api.Embedded)(nil)
	_ ReportControlPlane = (*api.Client)(nil)
)

// CrossTierReporter collects each partition's lowest offset in tiered storage, and sends those that have advanced to
// the control plane, at most once per partition and interval. It runs where the offsets become known: in a broker that
// embeds the control plane, or on the leader that brokers report to.
type CrossTierReporter struct {
	worker *worker.Worker
	plane  ReportControlPlane
	config Config

	mu sync.Mutex // guards pending and stored; it is never held during a request
	// pending holds the offsets that are still to be sent, and stored caches those that the control plane is known to
	// have. Each has at most MaxPartitions entries. Losing an entry of stored only costs a redundant request.
	pending, stored map[ops.LogRef]int64

	reported, refused prometheus.Counter
}

// ReportTotals counts the work of one cycle of the CrossTierReporter.
type ReportTotals struct {
	Partitions int64 `json:"partitions"` // partitions whose offset the control plane accepted
	Unknown    int64 `json:"unknown"`    // partitions that do not exist or end before the offset; their reports are dropped
}

// NewCrossTierReporter returns a reporter that sends nothing until Run or RunOnce is called. config must be valid.
func NewCrossTierReporter(plane ReportControlPlane, config Config, deps worker.Deps) *CrossTierReporter {
	m := worker.Metrics{Prefix: "cross_tier_reporter", Registerer: deps.Registerer}
	r := &CrossTierReporter{
		worker: worker.New("cross-tier-reporter", m, deps),
		plane:  plane, config: config,
		pending: map[ops.LogRef]int64{}, stored: map[ops.LogRef]int64{},
		reported: m.Counter("reported_partitions_total", "Offsets accepted by the control plane."),
		refused:  m.Counter("refused_partitions_total", "Offsets rejected because the queue of pending reports was full."),
	}
	m.GaugeFunc("pending_partitions", "Partitions with an offset waiting to be reported.", func() float64 { return float64(r.Pending()) })
	return r
}

// AdvanceRemoteLogStart queues a partition's lowest offset in tiered storage for the next report. It ignores an offset
// that is not above the queued or stored one. It returns false if the queue is full; the caller should then try again
// later.
func (r *CrossTierReporter) AdvanceRemoteLogStart(partition ops.LogRef, offset int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if stored, ok := r.stored[partition]; ok && offset <= stored {
		return true
	}
	pending, ok := r.pending[partition]
	if !ok && len(r.pending) >= r.config.MaxPartitions {
		r.refused.Inc()
		return false
	}
	if !ok || offset > pending {
		r.pending[partition] = offset
	}
	return true
}

// Pending returns the number of partitions whose offset waits to be reported.
func (r *CrossTierReporter) Pending() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.pending)
}

// Run reports every ReportInterval until ctx ends. Offsets that are still pending then are kept for a later Run or
// RunOnce.
func (r *CrossTierReporter) Run(ctx context.Context) {
	r.worker.Repeat(ctx, func() (time.Duration, error) {
		if r.Pending() == 0 {
			return r.config.ReportInterval, nil
		}
		_, err := r.RunOnce(ctx)
		return r.config.ReportInterval, err
	})
}

// RunOnce sends the pending offsets. Those whose request fails stay pending.
func (r *CrossTierReporter) RunOnce(ctx context.Context) (ReportTotals, error) {
	var totals ReportTotals
	err := r.worker.Once(ctx, func(ctx context.Context) error {
		return sendInChunks(ctx, r.snapshot(), r.config.ReportsPerRequest, func(reports []ops.AdvanceLogStart) error {
			return r.report(ctx, reports, &totals)
		})
	})
	return totals, err
}

// snapshot returns a copy of the pending offsets, sorted by topic id and partition.
func (r *CrossTierReporter) snapshot() []ops.AdvanceLogStart {
	r.mu.Lock()
	reports := make([]ops.AdvanceLogStart, 0, len(r.pending))
	for p, offset := range r.pending {
		reports = append(reports, ops.AdvanceLogStart{TopicID: p.TopicID, Partition: p.Partition, RemoteLogStartOffset: offset})
	}
	r.mu.Unlock()
	slices.SortFunc(reports, func(a, b ops.AdvanceLogStart) int {
		return ops.LogRef{TopicID: a.TopicID, Partition: a.Partition}.Compare(ops.LogRef{TopicID: b.TopicID, Partition: b.Partition})
	})
	return reports
}

// report sends one request, and removes the offsets that it settled from pending.
func (r *CrossTierReporter) report(ctx context.Context, reports []ops.AdvanceLogStart, totals *ReportTotals) error {
	response, err := r.plane.AdvanceCrossTierLogStart(ctx, &ops.AdvanceCrossTierLogStartRequest{Requests: reports})
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, a := range response.Responses {
		partition := ops.LogRef{TopicID: a.TopicID, Partition: a.Partition}
		if a.Error == ops.None {
			totals.Partitions++
			r.reported.Inc()
			r.cacheStored(partition, a.RemoteLogStartOffset)
		} else {
			totals.Unknown++
		}
		// A higher offset may have been queued while the request was in progress. It must stay pending.
		if r.pending[partition] <= max(a.RemoteLogStartOffset, reports[i].RemoteLogStartOffset) {
			delete(r.pending, partition)
		}
	}
	return nil
}

// cacheStored records an offset that the control plane has. A full cache is simply cleared. The caller holds mu.
func (r *CrossTierReporter) cacheStored(partition ops.LogRef, offset int64) {
	if len(r.stored) >= r.config.MaxPartitions {
		clear(r.stored)
	}
	r.stored[partition] = offset
}

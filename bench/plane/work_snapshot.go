package plane

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// Snapshots are taken continuously, and the log is compacted after each.
const (
	snapshotInterval  = 100 * time.Millisecond // to twice as much
	snapshotThreshold = 1                      // entries
	snapshotTrailing  = 128                    // entries
)

const (
	snapshotStall  = 2.0 // p99 of commits over that without
	snapshotGrowth = 2.0 // time of one with all batches over that with few
)

// fewBatches are what the time of a snapshot is compared with.
func (r *runner) fewBatches() int { return max(100, r.options.Scale.Batches/100) }

// snapshot compares commits with and without concurrent snapshots. It also times snapshots of a small and a large
// state, with few commits in between, since their changes are synced too.
func (r *runner) snapshot() {
	if !slices.Contains(r.options.Nodes, 3) {
		return
	}
	few := r.newStored(3, r.fewBatches(), storedPartitions(r.fewBatches(), 1000))
	r.step("snapshot: %d batches", few.batches)
	_, small := few.underSnapshots(1, r.options.Duration, few.seldom)
	few.remove()
	many := r.many(3)
	r.step("snapshot: %d batches", many.batches)
	_, large := many.underSnapshots(1, r.options.Duration, many.seldom)
	line := r.add("snapshot", fmt.Sprintf("3 nodes, %d batches, time of one on average", many.batches), "ms", Figures{Rate: large.average()})
	line.against(fmt.Sprintf("%d batches", few.batches), Figures{Rate: small.average()})
	line.atMost("independent of size: at most 2x", line.Floor.RateRatio, snapshotGrowth)
	line.Note = fmt.Sprintf("%.0f snapshots of the large state, %.0f of the small one", large.count, small.count)
	for _, clients := range []int{1, manyClients} {
		r.snapshotPoint(many, clients)
	}
}

// seldom commits a file and pauses.
func (s *stored) seldom(ctx context.Context, r *ops.CommitFileRequest, _ ...api.Option) (*ops.CommitFileResponse, error) {
	answer, err := s.commitFile(ctx, r)
	sleep.For(ctx, snapshotInterval/2)
	return answer, err
}

// snapshotPoint measures commits under snapshots between two halves without.
func (r *runner) snapshotPoint(s *stored, clients int) {
	setup := fmt.Sprintf("3 nodes, %s, %d batches, one after the other", clientsText(clients), s.batches)
	r.step("snapshot: %s", setup)
	d := r.options.Duration
	before := r.measure(clients, d/2, s.commits(s.topic, clients))
	during, taken := s.underSnapshots(clients, d, s.commitFile)
	after := r.measure(clients, d/2, s.commits(s.topic, clients))
	line := r.add("snapshot", setup, "files/s", during.figures()).against("without", join(before, after).figures())
	line.atMost("p99 of commits at most 2x", line.P99/line.Floor.P99, snapshotStall)
	line.Note = fmt.Sprintf("%.0f snapshots", taken.count)
}

// underSnapshots reopens the cluster with continuous snapshots while clients commit through send, then restores
// its settings.
func (s *stored) underSnapshots(clients int, d time.Duration, send commitCall) (during sample, taken timings) {
	was := slices.Clone(s.configs)
	s.close()
	for i := range s.configs {
		c := &s.configs[i]
		c.SnapshotInterval, c.SnapshotThreshold, c.TrailingLogs = snapshotInterval, snapshotThreshold, snapshotTrailing
	}
	s.open()
	commit := newFiles(s.topic, clients, storedPerFile, false).commit(send)
	for !s.failed() && taken.count == 0 { // more than once when points are very short
		during = s.measure(clients, d, commit)
		taken = s.timings(snapshotMetric)
	}
	s.close()
	s.configs = was
	s.open()
	return during, taken
}

// Metrics of nodes that are read here.
const (
	snapshotMetric = "cpnode_snapshot_duration_seconds"
	restoreMetric  = "cpnode_restore_duration_seconds"
)

// timings are the number of some events and how long all of them took, in seconds.
type timings struct{ count, sum float64 }

// average is in milliseconds.
func (t timings) average() float64 { return 1000 * t.sum / max(1, t.count) }

// timings adds up a histogram of all nodes.
func (c *cluster) timings(metric string) (all timings) {
	for i := range c.configs {
		for _, f := range try(c.trial, c.configs[i].Registerer.(prometheus.Gatherer).Gather) {
			if f.GetName() == metric {
				h := f.GetMetric()[0].GetHistogram()
				all.count += float64(h.GetSampleCount())
				all.sum += h.GetSampleSum()
			}
		}
	}
	return all
}

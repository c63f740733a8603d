package mirror

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// metrics holds plain atomic values instead of Prometheus types, because the report and the mirror's note also read them.
type metrics struct {
	caughtUpAt                        atomic.Int64 // Unix ms
	objects, bytes, deleted, failures atomic.Int64
	downloaded, rebuilt               atomic.Int64 // bytes
	rebuildGets, rebuildFailures      atomic.Int64
	pendingBytes                      atomic.Int64
	lost                              lostObjects
	stopped, sweepFails               atomic.Bool
}

// newMetrics registers the mirror's metrics. The lag is the time since caughtUpAt, which starts as the current time, and is later set from
// the copy's note or when the mirror catches up.
func newMetrics(r prometheus.Registerer) *metrics {
	m := &metrics{}
	m.caughtUpAt.Store(time.Now().UnixMilli())
	gauge := func(name, help string, value func() float64) {
		promauto.With(r).NewGaugeFunc(prometheus.GaugeOpts{Name: "cpnode_mirror_" + name, Help: help}, value)
	}
	counter := func(name, help string, value func() float64) {
		promauto.With(r).NewCounterFunc(prometheus.CounterOpts{Name: "cpnode_mirror_" + name, Help: help}, value)
	}
	of := func(n *atomic.Int64) func() float64 { return func() float64 { return float64(n.Load()) } }
	gauge("lag_seconds", "Time since the copy last contained the source's whole archive, or since the initial copy began.",
		func() float64 { return time.Since(time.UnixMilli(m.caughtUpAt.Load())).Seconds() })
	gauge("stopped", "1 if the mirror has stopped, and needs an operator.", oneIf(&m.stopped))
	gauge("sweep_failing", "1 if the last sweep failed, or found a lifecycle rule on the copy.", oneIf(&m.sweepFails))
	gauge("lost_objects", "Objects and table files that the cluster needs, but that are in neither object store.",
		func() float64 { return float64(m.lost.count()) })
	gauge("pending_bytes", "Bytes of objects that remain to be copied during the initial copy or a catch-up.", of(&m.pendingBytes))
	counter("copied_bytes_total", "Bytes of objects, table files and archive segments copied.", of(&m.bytes))
	counter("copied_objects_total", "Objects, table files and archive segments copied.", of(&m.objects))
	counter("downloaded_bytes_total", "Bytes of objects, table files and archive segments downloaded from the source.",
		of(&m.downloaded))
	counter("rebuilt_bytes_total", "Bytes of merged objects that were rebuilt from the copy instead of being downloaded.", of(&m.rebuilt))
	counter("rebuild_gets_total", "GET requests to the copy for rebuilding merged objects.", of(&m.rebuildGets))
	counter("rebuild_failures_total", "Merged objects that were downloaded because a read for rebuilding failed or returned corrupt bytes.",
		of(&m.rebuildFailures))
	counter("deleted_objects_total", "Objects and table files deleted from the copy.", of(&m.deleted))
	counter("failures_total", "Failed mirror steps and sweeps; they are retried.", of(&m.failures))
	return m
}

// oneIf returns a gauge function yielding 1 while the flag is set, and otherwise 0.
func oneIf(holds *atomic.Bool) func() float64 {
	return func() float64 {
		if holds.Load() {
			return 1
		}
		return 0
	}
}

// count records that one object of the given size was copied.
func (m *metrics) count(size int64) {
	m.objects.Add(1)
	m.bytes.Add(size)
}

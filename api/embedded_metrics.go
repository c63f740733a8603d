package api

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/internal/base/budget"
	"github.com/cpnode/cpnode/ops"
)

// durationBuckets run from a stale read in memory (100 us) over a commit (one to
// tens of ms) to the longest wait for an outcome (10 s), in steps of about 2.2.
var durationBuckets = []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10}

const (
	outcomeOK = "OK"
	// unknownName stands for operations that do not exist, whatever was asked for.
	unknownName = "unknown"
)

// metrics count each call at the node where it arrives, over HTTP or in process. A forwarded call is thus counted once, by the node
// that forwards it.
type metrics struct {
	requests     *prometheus.CounterVec
	durations    *prometheus.HistogramVec
	successes    *prometheus.GaugeVec
	inFlight     prometheus.Gauge
	sent, served prometheus.Counter
}

// newMetrics creates the metrics of requests, and registers them with r. memory is the budget whose use is reported.
func newMetrics(r prometheus.Registerer, memory *budget.Budget) *metrics {
	with := promauto.With(r)
	m := &metrics{
		requests: with.NewCounterVec(prometheus.CounterOpts{Name: "cpnode_requests_total",
			Help: "Requests by operation and outcome: OK, or the code of the error object."}, []string{"operation", "outcome"}),
		durations: with.NewHistogramVec(prometheus.HistogramOpts{Name: "cpnode_request_duration_seconds",
			Help: "Request latency, by operation.", Buckets: durationBuckets}, []string{"operation"}),
		successes: with.NewGaugeVec(prometheus.GaugeOpts{Name: "cpnode_request_last_success_timestamp_seconds",
			Help: "Time of this node's last successful request, by operation, in Unix time; 0 if there was none."}, []string{"operation"}),
		inFlight: with.NewGauge(prometheus.GaugeOpts{Name: "cpnode_requests_in_flight",
			Help: "Requests in flight."}),
		sent: with.NewCounter(prometheus.CounterOpts{Name: "cpnode_requests_forwarded_total",
			Help: "Requests that this node forwarded to the leader."}),
		served: with.NewCounter(prometheus.CounterOpts{Name: "cpnode_requests_forwarded_served_total",
			Help: "Requests that other nodes forwarded to this node."}),
	}
	with.NewGaugeFunc(prometheus.GaugeOpts{Name: "cpnode_requests_held_bytes",
		Help: "Memory used by requests in flight, as counted against request.memory.bytes."}, func() float64 {
		return float64(memory.Held())
	})
	return m
}

// requestMetrics are the metrics of one operation. They are resolved once, so that a call does not look up labels.
type requestMetrics struct {
	ok        prometheus.Counter
	byOutcome *prometheus.CounterVec // by outcome
	duration  prometheus.Observer
	// success is the time of the last successful call.
	success prometheus.Gauge
}

// forOperation returns the metrics of one operation.
func (m *metrics) forOperation(operation string) requestMetrics {
	byOutcome := m.requests.MustCurryWith(prometheus.Labels{"operation": operation})
	return requestMetrics{
		ok: byOutcome.WithLabelValues(outcomeOK), byOutcome: byOutcome,
		duration: m.durations.WithLabelValues(operation), success: m.successes.WithLabelValues(operation),
	}
}

// observe counts one finished request. code is empty if it has succeeded.
func (m *requestMetrics) observe(started time.Time, code ops.Code) {
	now := time.Now()
	m.duration.Observe(now.Sub(started).Seconds())
	if code == "" {
		m.ok.Inc()
		m.success.Set(float64(now.UnixMilli()) / 1000)
		return
	}
	// A leader of a later release may return codes that this one does not know. They share a label, which bounds the series.
	if _, known := protocol.Errors[code]; !known {
		code = unknownName
	}
	m.byOutcome.WithLabelValues(string(code)).Inc()
}

package api

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/internal/budget"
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

// metrics count calls where they come in: over HTTP or in process. What a node
// answers for another is counted by the other one.
type metrics struct {
	requests     *prometheus.CounterVec
	durations    *prometheus.HistogramVec
	successes    *prometheus.GaugeVec
	inFlight     prometheus.Gauge
	sent, served prometheus.Counter
}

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

// requestMetrics are those of one operation, found once.
type requestMetrics struct {
	ok       prometheus.Counter
	refused  *prometheus.CounterVec // by outcome
	duration prometheus.Observer
	success  prometheus.Gauge // when the last one was
}

func (m *metrics) of(operation string) requestMetrics {
	refused := m.requests.MustCurryWith(prometheus.Labels{"operation": operation})
	return requestMetrics{
		ok: refused.WithLabelValues(outcomeOK), refused: refused,
		duration: m.durations.WithLabelValues(operation), success: m.successes.WithLabelValues(operation),
	}
}

// done counts one request; code is empty when it was carried out. A leader of a
// later release may have codes that are not known here.
func (m *requestMetrics) done(started time.Time, code ops.Code) {
	now := time.Now()
	m.duration.Observe(now.Sub(started).Seconds())
	if code == "" {
		m.ok.Inc()
		m.success.Set(float64(now.UnixMilli()) / 1000)
		return
	}
	if _, known := protocol.Errors[code]; !known {
		code = unknownName
	}
	m.refused.WithLabelValues(string(code)).Inc()
}

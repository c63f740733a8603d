package glue

import (
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/worker"
)

type metrics struct {
	published, problems, lag, erasures prometheus.Gauge

	restored prometheus.Counter
	requests *prometheus.CounterVec
}

func newMetrics(registerer prometheus.Registerer) *metrics {
	m := worker.Metrics{Prefix: "glue", Registerer: registerer}
	requests := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "cpnode_glue_requests_total",
		Help: "Requests to AWS Glue, by operation and by outcome: ok, conflict, throttled or error.",
	}, []string{"operation", "outcome"})
	requests.WithLabelValues(listOperation, "ok") // so that the metric exists before the first request
	if registerer != nil {
		registerer.MustRegister(requests)
	}
	return &metrics{
		requests:  requests,
		published: m.Gauge("published_tables", "Tables published to AWS Glue. The Glue gauges are 0 except on the leader."),
		problems:  m.Gauge("problem_tables", "Tables that cannot be published to or removed from AWS Glue."),
		lag:       m.Gauge("lag_seconds", "The longest time for which AWS Glue has been out of date for a table."),
		erasures:  m.Gauge("waiting_erasures", "Erasures that are waiting only for AWS Glue to be updated."),
		restored: m.Counter("restored_pointers_total", "Metadata pointers in AWS Glue that the leader restored "+
			"after another writer changed them."),
	}
}

// The values of the label operation.
const (
	getOperation    = "GetTable"
	listOperation   = "GetTables"
	createOperation = "CreateTable"
	updateOperation = "UpdateTable"
	deleteOperation = "DeleteTable"
)

// countRequest counts a request to Glue by its operation and outcome.
func (m *metrics) countRequest(operation string, err error) {
	outcome := "error"
	switch {
	case err == nil:
		outcome = "ok"
	case errors.Is(err, ErrChanged):
		outcome = "conflict"
	case errors.Is(err, ErrThrottled):
		outcome = "throttled"
	}
	m.requests.WithLabelValues(operation, outcome).Inc()
}

// setGauges derives the gauges from the state, so that their values survive a leader change.
func (m *metrics) setGauges(tables []*table, now time.Time) {
	var published, problems, erasures int64
	var lag time.Duration
	for _, t := range tables {
		if t.Glue.Version > 0 {
			published++
		}
		if t.Glue.Problem != "" {
			problems++
		}
		// A table without an entry has nothing in Glue to update, even if a registration gave the table a record. Such a table adds no lag.
		hasNothingToUpdate := t.hasOnlyErasureRecord() && t.Glue.Problem == ""
		if t.Glue.BehindSince != 0 && !hasNothingToUpdate {
			lag = max(lag, now.Sub(time.UnixMilli(t.Glue.BehindSince)))
		}
		erasures += t.ErasuresAwaitingGlue()
	}
	m.published.Set(float64(published))
	m.problems.Set(float64(problems))
	m.erasures.Set(float64(erasures))
	m.lag.Set(lag.Seconds())
}

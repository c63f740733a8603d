package worker

import "github.com/prometheus/client_golang/prometheus"

// Metrics creates and registers the metrics of one worker. They are named cpnode_<prefix>_<name>.
type Metrics struct {
	Prefix string
	// Labels distinguish workers that share a prefix.
	Labels prometheus.Labels
	// Registerer receives the metrics. If it is nil, they are not registered.
	Registerer prometheus.Registerer
}

// Counter creates and registers a counter.
func (m Metrics) Counter(name, help string) prometheus.Counter {
	return register(m, prometheus.NewCounter(prometheus.CounterOpts{Name: m.name(name), Help: help, ConstLabels: m.Labels}))
}

// Gauge creates and registers a gauge.
func (m Metrics) Gauge(name, help string) prometheus.Gauge {
	return register(m, prometheus.NewGauge(prometheus.GaugeOpts{Name: m.name(name), Help: help, ConstLabels: m.Labels}))
}

// GaugeFunc creates and registers a gauge that calls read at collection time.
func (m Metrics) GaugeFunc(name, help string, read func() float64) {
	register(m, prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: m.name(name), Help: help, ConstLabels: m.Labels}, read))
}

func (m Metrics) histogram(name, help string, buckets []float64) prometheus.Histogram {
	opts := prometheus.HistogramOpts{Name: m.name(name), Help: help, Buckets: buckets, ConstLabels: m.Labels}
	return register(m, prometheus.NewHistogram(opts))
}

func (m Metrics) name(suffix string) string { return "cpnode_" + m.Prefix + "_" + suffix }

func register[C prometheus.Collector](m Metrics, c C) C {
	if m.Registerer != nil {
		m.Registerer.MustRegister(c)
	}
	return c
}

// cycleSeconds holds the buckets for cycle durations. They range from 1 ms, for a cycle that finds no work in a single read,
// to about a minute, for one that lasts its whole interval.
var cycleSeconds = prometheus.ExponentialBuckets(0.001, 3, 11)

// cycleMetrics holds the metrics that every worker has.
type cycleMetrics struct {
	cycles, errors, unavailable prometheus.Counter
	duration                    prometheus.Histogram
	backoff, lastSuccess        prometheus.Gauge
}

func newCycleMetrics(m Metrics) *cycleMetrics {
	return &cycleMetrics{
		cycles:      m.Counter("cycles_total", "Cycles started."),
		errors:      m.Counter("errors_total", "Failed cycles, excluding those that found the control plane unavailable."),
		unavailable: m.Counter("unavailable_total", "Cycles that found the control plane unavailable."),
		duration:    m.histogram("cycle_duration_seconds", "Duration of successful cycles.", cycleSeconds),
		backoff:     m.Gauge("backoff_seconds", "Backoff before the next cycle after a failure; 0 while cycles succeed."),
		lastSuccess: m.Gauge("last_success_timestamp_seconds",
			"Time of the last successful cycle on this node, in Unix time; 0 if there was none."),
	}
}

package write

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/cpnode/cpnode/ops"
)

type metrics struct {
	produced, notCommitted, hedged    prometheus.Counter
	inline, inlineSent, inlineRefused prometheus.Counter
	backpressure                      prometheus.Counter
	heldBack                          *prometheus.CounterVec
	putTime, written                  prometheus.Histogram
	interval, budget                  prometheus.Gauge
}

// latencies are buckets that range from a PUT into a local directory to a producer's timeout.
var latencies = prometheus.ExponentialBuckets(0.0005, 2, 17)

func newMetrics(r prometheus.Registerer) *metrics {
	with := promauto.With(r)
	counter := func(name, help string) prometheus.Counter {
		return with.NewCounter(prometheus.CounterOpts{Name: "cpnode_kafka_" + name, Help: help})
	}
	m := &metrics{
		produced: counter("produced_bytes_total", "Bytes of produced records that were committed."),
		notCommitted: counter("batches_not_committed_total",
			"Record batches that were accepted but not committed; the producer received an error."),
		hedged: counter("object_puts_hedged_total", "Slow PUT requests that were hedged with a second request."),
		backpressure: counter("produce_backpressure_seconds_total",
			"Time during which this broker stopped reading from connections because uploads or commits could not keep up with producers."),
		putTime: with.NewHistogram(prometheus.HistogramOpts{Name: "cpnode_kafka_object_put_duration_seconds", Buckets: latencies,
			Help: "Time to upload an object of records to the object store, including retries."}),
		written: with.NewHistogram(prometheus.HistogramOpts{
			Name:    "cpnode_kafka_object_size_bytes",
			Buckets: prometheus.ExponentialBuckets(1<<10, 4, 8),
			Help:    "Size of uploaded objects. Most object stores charge per request, whatever the size.",
		}),
		heldBack: with.NewCounterVec(prometheus.CounterOpts{Name: "cpnode_kafka_held_back_bytes_total",
			Help: "Bytes of records sent through the raft log, and so to every node, because their producer is held back by its " +
				"limit of requests in flight. " + ops.BucketAdvice + " move the producer to the object store. " +
				"Beyond 100 series, the labels are empty."},
			[]string{"client_id", "topic"}),
		interval: with.NewGauge(prometheus.GaugeOpts{Name: "cpnode_kafka_commit_interval_seconds",
			Help: "Commit interval of the latest object; above produce.commit.interval.ms while produce.rows.per.second is exceeded."}),
		budget: with.NewGauge(prometheus.GaugeOpts{Name: "cpnode_kafka_inline_budget_bytes",
			Help: "Bytes per second that held-back producers may send through this broker: produce.inline.budget.bytes or this broker's " +
				"share of inline.budget.bytes, whichever is less."}),
		inline: counter("inline_bytes_total", "Bytes of records stored inline in their commit, without an upload."),
		inlineSent: counter("inline_compressed_bytes_total", "Bytes of inline records as sent to every node, after "+
			"compression where it is worthwhile."),
		inlineRefused: counter("inline_refused_total",
			"Commits whose inline bytes were rejected and uploaded to the object store instead."),
	}
	// Export the series with empty labels from the start.
	m.heldBack.WithLabelValues("", "")
	return m
}

// Counters returns the counters of all committed bytes and of the bytes that were committed inline.
func (w *Writer) Counters() (produced, inline prometheus.Counter) {
	return w.metrics.produced, w.metrics.inline
}

package write

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	produced, notCommitted, hedged prometheus.Counter
	inline, inlineRefused          prometheus.Counter
	putTime, written               prometheus.Histogram
}

// latencies reach from a put into a directory to a producer's time-out.
var latencies = prometheus.ExponentialBuckets(0.0005, 2, 17)

func newMetrics(r prometheus.Registerer) *metrics {
	with := promauto.With(r)
	counter := func(name, help string) prometheus.Counter {
		return with.NewCounter(prometheus.CounterOpts{Name: "cpnode_kafka_" + name, Help: help})
	}
	return &metrics{
		produced:     counter("produced_bytes_total", "Records that producers sent and that were committed."),
		notCommitted: counter("batches_not_committed_total", "Batches of records that were taken and not committed; their producers were told so."),
		hedged:       counter("object_puts_hedged_total", "Puts that took long, and were sent a second time beside the first."),
		putTime: with.NewHistogram(prometheus.HistogramOpts{Name: "cpnode_kafka_object_put_duration_seconds", Buckets: latencies,
			Help: "Time to put an object of records into the object store, with all tries."}),
		written: with.NewHistogram(prometheus.HistogramOpts{Name: "cpnode_kafka_object_size_bytes", Buckets: prometheus.ExponentialBuckets(1<<10, 4, 8),
			Help: "Sizes of those objects: small ones cost as much as large ones in most stores."}),
		inline:        counter("inline_bytes_total", "Records that travelled in their commits, without a put."),
		inlineRefused: counter("inline_refused_total", "Commits whose bytes were refused, and went by the object store."),
	}
}

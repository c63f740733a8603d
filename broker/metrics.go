package broker

import "github.com/prometheus/client_golang/prometheus"

// metrics are what a broker counts. None has a series for a topic, a partition or a client.
type metrics struct {
	connections           prometheus.Gauge
	requests              *prometheus.HistogramVec
	produced, fetched     prometheus.Counter
	notCommitted, hedged  prometheus.Counter
	inline, inlineRefused prometheus.Counter
	putTime, written      prometheus.Histogram
	cacheHits, cacheMiss  prometheus.Counter
}

// latencies reach from a read out of memory to a producer's patience.
var latencies = prometheus.ExponentialBuckets(0.0005, 2, 17)

// newMetrics registers them; a nil registerer keeps none.
func newMetrics(r prometheus.Registerer) *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: "cpnode_kafka_" + name, Help: help})
	}
	m := &metrics{
		connections: prometheus.NewGauge(prometheus.GaugeOpts{Name: "cpnode_kafka_connections", Help: "Connections of Kafka's clients."}),
		requests: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "cpnode_kafka_request_duration_seconds", Buckets: latencies,
			Help: "Time from a request of a Kafka client to its answer; of a Fetch with the time that it was parked."}, []string{"request"}),
		produced:     counter("produced_bytes_total", "Records that producers sent and that were committed."),
		fetched:      counter("fetched_bytes_total", "Records that consumers were sent."),
		notCommitted: counter("batches_not_committed_total", "Batches of records that were taken and not committed; their producers were told so."),
		hedged:       counter("object_puts_hedged_total", "Puts that took long, and were sent a second time beside the first."),
		putTime: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "cpnode_kafka_object_put_duration_seconds", Buckets: latencies,
			Help: "Time to put an object of records into the object store, with all tries."}),
		written: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "cpnode_kafka_object_size_bytes", Buckets: prometheus.ExponentialBuckets(1<<10, 4, 8),
			Help: "Sizes of those objects: small ones cost as much as large ones in most stores."}),
		inline:        counter("inline_bytes_total", "Records that travelled in their commits, without a put."),
		inlineRefused: counter("inline_refused_total", "Commits whose bytes were refused, and went by the object store."),
		cacheHits:     counter("cache_hits_total", "Ranges of objects that were read from memory."),
		cacheMiss:     counter("cache_misses_total", "Ranges of objects that were read from the object store."),
	}
	for _, served := range apis {
		m.requests.WithLabelValues(served.name)
	}
	if r != nil {
		r.MustRegister(m.connections, m.requests, m.produced, m.fetched, m.notCommitted, m.hedged, m.putTime, m.written, m.cacheHits, m.cacheMiss, m.inline, m.inlineRefused)
	}
	return m
}

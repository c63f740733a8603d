package broker

import "github.com/prometheus/client_golang/prometheus"

// metrics are what a broker counts. None has a series for a topic, a partition or a client.
type metrics struct {
	connections          prometheus.Gauge
	requests             *prometheus.HistogramVec
	fetched              prometheus.Counter
	cacheHits, cacheMiss prometheus.Counter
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
		fetched:   counter("fetched_bytes_total", "Records that consumers were sent."),
		cacheHits: counter("cache_hits_total", "Ranges of objects that were read from memory."),
		cacheMiss: counter("cache_misses_total", "Ranges of objects that were read from the object store."),
	}
	for _, served := range apis {
		m.requests.WithLabelValues(served.name)
	}
	if r != nil {
		r.MustRegister(m.connections, m.requests, m.fetched, m.cacheHits, m.cacheMiss)
	}
	return m
}

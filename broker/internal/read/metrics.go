package read

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	fetched, hits, misses, damaged   prometheus.Counter
	gets, getBytes, hedged, getFails prometheus.Counter
	getTime                          prometheus.Histogram
	cached, sessions                 prometheus.Gauge
}

func newMetrics(registerer prometheus.Registerer, r *Reader) *metrics {
	with := promauto.With(registerer)
	counter := func(name, help string) prometheus.Counter {
		return with.NewCounter(prometheus.CounterOpts{Name: "cpnode_kafka_" + name, Help: help})
	}
	gauge := func(name, help string) prometheus.GaugeOpts {
		return prometheus.GaugeOpts{Name: "cpnode_kafka_" + name, Help: help}
	}
	with.NewGaugeFunc(gauge("replaying_consumers", "Connections that read older records, and share the memory for read-ahead."),
		func() float64 { return float64(r.replays.Load()) })
	return &metrics{
		fetched:  counter("fetched_bytes_total", "Records that consumers were sent."),
		hits:     counter("cache_hits_total", "Ranges of objects that were in memory, or being read already."),
		misses:   counter("cache_misses_total", "Ranges of objects that were read from the object store."),
		damaged:  counter("damaged_reads_total", "Reads that found an object missing, truncated, or with a wrong checksum."),
		gets:     counter("object_gets_total", "GET requests for consumers, with retries and hedged requests."),
		getBytes: counter("object_get_bytes_total", "Bytes that these requests returned."),
		hedged:   counter("object_gets_hedged_total", "GET requests that were slow, and were sent a second time beside the first."),
		getFails: counter("object_gets_failed_total", "GET requests that failed or timed out."),
		// From a read of a local file to the longest time-out.
		getTime: with.NewHistogram(prometheus.HistogramOpts{Name: "cpnode_kafka_object_get_duration_seconds", Buckets: prometheus.ExponentialBuckets(0.0005, 2, 17),
			Help: "Time to read a range of an object, with all retries."}),
		cached:   with.NewGauge(gauge("cache_bytes", "Objects in memory, with those that are being read.")),
		sessions: with.NewGauge(gauge("fetch_sessions", "Incremental fetch sessions.")),
	}
}

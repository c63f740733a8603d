package copier

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct{ copied, skipped, errors prometheus.Counter }

func newMetrics(r prometheus.Registerer) *metrics {
	counter := func(name, help string) prometheus.Counter {
		return promauto.With(r).NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	return &metrics{
		copied:  counter("cpnode_migration_copied_bytes_total", "Bytes of record batches that this broker has copied from the source."),
		skipped: counter("cpnode_migration_skipped_offsets_total", "Offsets that the source deleted before this broker had copied them."),
		errors:  counter("cpnode_migration_copy_errors_total", "Fetches, uploads and commits of a copy that failed, and are retried."),
	}
}

package health

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/cpnode/cpnode/api"
)

type metrics struct {
	unhealthy, degraded *prometheus.GaugeVec
	overLimit           prometheus.Gauge
}

func newMetrics(r prometheus.Registerer) metrics {
	with := promauto.With(r)
	return metrics{
		unhealthy: with.NewGaugeVec(prometheus.GaugeOpts{Name: "cpnode_broker_unhealthy",
			Help: "1 while this broker is unhealthy and out of service, by cause: object_store or stale_state. The " +
				"other brokers serve its clients."},
			[]string{"cause"}),
		degraded: with.NewGaugeVec(prometheus.GaugeOpts{Name: "cpnode_object_store_degraded",
			Help: "1 for 30 s after several object store requests were slow (2 s or more), were throttled, or used an " +
				"unresponsive connection, by cause."},
			[]string{"cause"}),
		overLimit: with.NewGauge(prometheus.GaugeOpts{Name: "cpnode_broker_sick_in_service",
			Help: "1 while this broker cannot use the object store, but stays in service because fewer than half of " +
				"the brokers can use the store."}),
	}
}

// export sets the Prometheus gauges from the latest examination and from the broker's service state. The exchange's verdict is the leader's
// latest decision about this process.
func (w *Watcher) export(e *examination) {
	set := func(gauge prometheus.Gauge, holds bool) {
		if holds {
			gauge.Set(1)
		} else {
			gauge.Set(0)
		}
	}
	m := w.metrics
	isOutForStore := w.isOutFor(api.CauseObjectStore)
	hasLostSession := w.service.lost && !isOutForStore
	set(m.unhealthy.WithLabelValues(api.CauseObjectStore), isOutForStore)
	set(m.unhealthy.WithLabelValues(api.CauseStaleState), w.isOutFor(api.CauseStaleState) || hasLostSession)
	// The broker is unhealthy, but must stay in service because too few brokers are healthy.
	set(m.overLimit, e.Sick && w.exchange.verdict.OverLimit)
	set(m.degraded.WithLabelValues("slow"), e.Slow != "")
	set(m.degraded.WithLabelValues("throttled"), e.Throttled != "")
	set(m.degraded.WithLabelValues("silent"), e.Silent != "")
}

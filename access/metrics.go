package access

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

const (
	refusedLogin = "unauthenticated"
	refusedRight = "unauthorized"
)

// newMetrics returns the counter of refusals.
func newMetrics(r prometheus.Registerer, g *Guard) *prometheus.CounterVec {
	refusals := promauto.With(r).NewCounterVec(prometheus.CounterOpts{Name: "cpnode_access_refusals_total",
		Help: "Rejected clients, by reason: unauthenticated (missing or invalid credentials) or unauthorized (missing permission)."}, []string{"port", "reason"})
	for _, port := range []string{PortHTTP, PortKafka} {
		refusals.WithLabelValues(port, refusedLogin)
		refusals.WithLabelValues(port, refusedRight)
	}
	promauto.With(r).NewGaugeFunc(prometheus.GaugeOpts{Name: "cpnode_access_on", Help: "1 while authentication is required on all listeners."}, func() float64 {
		if g.rules().On {
			return 1
		}
		return 0
	})
	return refusals
}

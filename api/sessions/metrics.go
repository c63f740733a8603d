package sessions

import "github.com/prometheus/client_golang/prometheus"

type metrics struct {
	memory, state, expired, crashed prometheus.Counter
}

func newMetrics(s *Sessions, r prometheus.Registerer) *metrics {
	beats := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "cpnode_broker_heartbeats_total",
		Help: "Broker heartbeats handled by this node as the leader, from memory or after reading the state."}, []string{"from"})
	m := &metrics{
		memory: beats.WithLabelValues("memory"), state: beats.WithLabelValues("state"),
		expired: prometheus.NewCounter(prometheus.CounterOpts{Name: "cpnode_broker_sessions_expired_total",
			Help: "Brokers fenced by this node because their session timed out."}),
		crashed: prometheus.NewCounter(prometheus.CounterOpts{Name: "cpnode_broker_crashes_total",
			Help: "Brokers fenced by this node because another broker found that their process had ended."}),
	}
	sessions := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "cpnode_broker_sessions",
		Help: "Unfenced brokers; 0 if this node is not the leader."}, func() float64 {
		s.mu.Lock()
		defer s.mu.Unlock()
		return float64(len(s.brokers))
	})
	if r != nil {
		r.MustRegister(beats, m.expired, m.crashed, sessions)
	}
	return m
}

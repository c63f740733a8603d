package server

import (
	"log/slog"
	"math"
	"net"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/internal/net/connlimit"
)

// reservedFiles are file descriptors kept for the node's log and state, its peers and the object store.
const reservedFiles = 256

// clientConnections is how many of a process's file descriptors may be client connections. A node that runs out of
// descriptors can neither reach its peers nor open its own files.
func clientConnections(files uint64) int {
	files = min(files, math.MaxInt32)
	return int(max(files-min(max(files/4, reservedFiles), files/2), 2))
}

// connectionLimits divides the open file limit, which Go has raised to its maximum, between the two protocols.
func connectionLimits(servesKafka bool) (http, kafka int) {
	limit := syscall.Rlimit{Cur: 1024} // if the call fails
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	all := clientConnections(uint64(limit.Cur))
	if !servesKafka {
		return all, 0
	}
	http = max(all/4, 1) // most clients are Kafka clients
	return http, all - http
}

func shareConnections(limit int, among []*listener) {
	for _, l := range among {
		l.maxConnections = max(limit/len(among), 1)
	}
}

func limitConnections(l net.Listener, name string, limit int, logger *slog.Logger, r prometheus.Registerer) *connlimit.Listener {
	label := prometheus.Labels{"port": name}
	full := promauto.With(r).NewCounter(prometheus.CounterOpts{Name: "cpnode_client_connections_full_total", ConstLabels: label,
		Help: "Connections that arrived while the listener was at its limit. The listener closed its longest-idle connection, " +
			"or made the new connection wait."})
	var lines lograte.Lines
	limited := connlimit.New(l, limit, func() {
		full.Inc()
		lines.Say(name, func() {
			logger.Warn("connection limit reached: idle connections are closed, or new ones wait; "+
				"raise the open file limit (ulimit -n, LimitNOFILE)",
				"port", name, "connections", limit)
		})
	})
	promauto.With(r).NewGaugeFunc(prometheus.GaugeOpts{Name: "cpnode_client_connections", ConstLabels: label,
		Help: "Open client connections, by listener: http, https, kafka, kafka_tls, or the name of a Kafka listener."}, func() float64 {
		return float64(limited.Open())
	})
	promauto.With(r).NewGaugeFunc(prometheus.GaugeOpts{Name: "cpnode_client_connections_max", ConstLabels: label,
		Help: "The listener's connection limit, derived from the open file limit."}, func() float64 { return float64(limit) })
	return limited
}

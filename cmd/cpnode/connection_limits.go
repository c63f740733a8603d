package main

import (
	"log/slog"
	"math"
	"net"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/internal/connlimit"
	"github.com/cpnode/cpnode/internal/lograte"
)

// leastFiles are for the node itself where there are enough: its log and state, the other nodes, objects.
const leastFiles = 256

// forClients is how many of a process's files may be connections of clients. Each takes one, and a node that has none
// left can neither hear the others nor open its own.
func forClients(files uint64) int {
	files = min(files, math.MaxInt32)
	return int(max(files-min(max(files/4, leastFiles), files/2), 2))
}

// places are how many clients the ports of each protocol take: together what the limit of open files leaves, which Go has raised as
// far as it may.
func places(c config.Config) (http, kafka int) {
	limit := syscall.Rlimit{Cur: 1024} // where the system does not say
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	all := forClients(uint64(limit.Cur))
	if !c.ServesKafka() {
		return all, 0
	}
	http = max(all/4, 1) // most clients are Kafka's
	return http, all - http
}

// guard lets at most so many clients in at a port at a time.
func guard(l net.Listener, port string, most int, logger *slog.Logger, r prometheus.Registerer) *connlimit.Listener {
	label := prometheus.Labels{"port": port}
	full := promauto.With(r).NewCounter(prometheus.CounterOpts{Name: "cpnode_client_connections_full_total", ConstLabels: label,
		Help: "Clients for whom the port had no connection left: the one that had been idle for longest made room, or they waited."})
	var lines lograte.Lines
	guarded := connlimit.New(l, most, func() {
		full.Inc()
		lines.Say(port, func() {
			logger.Warn("the port has no connection left for a client: an idle one makes room, or the client waits; raise the limit of open files (ulimit -n, LimitNOFILE)",
				"port", port, "connections", most)
		})
	})
	promauto.With(r).NewGaugeFunc(prometheus.GaugeOpts{Name: "cpnode_client_connections", ConstLabels: label,
		Help: "Connections of clients, by port: http, https, kafka or kafka_tls."}, func() float64 { return float64(guarded.Open()) })
	promauto.With(r).NewGaugeFunc(prometheus.GaugeOpts{Name: "cpnode_client_connections_max", ConstLabels: label,
		Help: "How many the port takes, by the limit of open files."}, func() float64 { return float64(most) })
	return guarded
}

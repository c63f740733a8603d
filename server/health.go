package server

import (
	"github.com/cpnode/cpnode/server/internal/health"
)

// watchHealth lets the host hand its work to others while it is sick. node is nil for a broker without disks.
func (h *host) watchHealth(name string, plane health.Plane, node health.Node) {
	config := health.Config{Name: name, Plane: plane, Node: node, Logger: h.logger, Registerer: h.registry, Listeners: []string{}}
	for _, l := range h.listeners.kafka {
		config.Listeners = append(config.Listeners, l.kafka.Name)
	}
	if h.monitor != nil {
		config.Store = h.monitor.Pulse()
	}
	config.Broker = func() health.Broker {
		if kafka := h.kafka.Load(); kafka != nil && !h.leaving.Load() && !h.kafkaEnded.Load() {
			return kafka
		}
		return nil
	}
	h.health = health.New(config)
	h.onceReady(h.health.Run)
}

func (s *Server) startHealth() error {
	s.watchHealth(s.config.Node.NodeID, s.plane, s.node)
	return nil
}

func (b *Broker) startHealth() error {
	b.watchHealth(b.name, b.plane, nil)
	return nil
}

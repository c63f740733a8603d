package server

import (
	"context"
	"errors"
	"time"

	"github.com/cpnode/cpnode/server/internal/health"
)

// watchHealth lets the host hand its work to others while it is sick. node is nil for a broker without disks.
func (h *host) watchHealth(name string, plane health.Plane, node health.Node) {
	config := health.Config{Name: name, Plane: plane, Node: node, Logger: h.logger, Registerer: h.registry}
	config.OAuthSettings = h.config.oauthSettings()
	if h.config.Tables.StoreURL != "" { // the default follows the object store, which has its own comparison
		config.TableStore = h.config.tableStoreURL()
	}
	config.RejectedCertificate = h.listeners.keys.rejected
	if h.auditLog != nil {
		config.AuditDropped = h.auditLog.Dropped
	}
	for _, l := range h.listeners.kafka {
		config.Addresses = append(config.Addresses, health.Address{Listener: l.kafka.Name, Advertised: l.advertised, Dial: l.dialSelf})
	}
	if h.monitor != nil {
		config.Store = h.monitor.Pulse()
		h.background(func(ctx context.Context) { h.monitor.Pulse().WatchDamage(ctx, h.damagedReads) })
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

func (h *host) damagedReads() int64 {
	if kafka := h.kafka.Load(); kafka != nil {
		return kafka.DamagedReads()
	}
	return 0
}

func (s *Server) startHealth() error {
	s.watchHealth(s.config.Node.NodeID, s.plane, s.node)
	return nil
}

func (b *Broker) startHealth() error {
	b.watchHealth(b.name, b.plane, nil)
	return nil
}

// storeTrial is how long a broker needs at most to leave service after it has started without the object store.
const storeTrial = 12 * time.Second

var errTryingStore = errors.New("this process has not reached the object store since its start")

// checkStoreTrial keeps a host from being ready before it has either reached the store or had the time to leave service.
// Otherwise a rolling restart would spread a wrong credential to all brokers. If none can reach the store, none leaves, and the
// restart goes on.
func (h *host) checkStoreTrial() error {
	opened := h.kafkaOpened.Load()
	if h.monitor == nil || opened == nil || h.monitor.HasWorked() || time.Since(*opened) >= storeTrial {
		return nil
	}
	return errTryingStore
}

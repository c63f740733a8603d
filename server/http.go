package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/internal/net/ownersocket"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/storelocation"
	"github.com/cpnode/cpnode/tables"
)

// shutdownTimeout is how long Close waits for HTTP requests in progress.
const shutdownTimeout = 5 * time.Second

// startHTTP serves the API on the HTTP listeners, and on the Unix socket in the data directory.
func (s *Server) startHTTP() error {
	config := s.httpConfig()
	if err := s.addConsole(&config); err != nil {
		return err
	}
	if s.tableStore != nil {
		config.Catalog = tables.NewCatalog(s.plane, *s.tableStore, s.plane.Guard())
	}
	s.meter.SetMetadataByNode(s.plane.MetadataByNode)
	s.plane.ReportUsage(s.measureUsage(s.node))
	if s.config.Objects == nil && s.config.ObjectStore.Type != objectstore.TypeMemory {
		s.plane.SetStoreURL(storelocation.URL(s.config.ObjectStore))
	}
	s.startSurveyor()
	server := api.NewServer(s.plane, config)
	// A rolling restart must not go on while the Kafka port still refuses clients, nor a script before it can log in.
	if s.config.ServesKafka() || s.config.AccessInitiallyOn {
		server.ReadyWhen(s.Ready)
	}
	if !hostnet.IsSimulated(hostnet.Of(&s.config)) { // simulated time stands still while a goroutine waits for a real socket
		s.serveOwner(server)
	}
	s.serveCatalog(server)
	s.serveHTTP(server, s.listeners.forHTTP())
	return nil
}

func (s *Server) serveOwner(server *api.Server) {
	l, err := ownersocket.Listen(s.config.Node.DataDir)
	if err != nil { // some file systems have no sockets
		s.logger.Warn("commands with --data-dir cannot reach this node", "reason", err)
		return
	}
	go s.serveOrFail(server.ServeOwner, l)
}

func (h *host) httpConfig() api.ServerConfig {
	c := &h.config
	return api.ServerConfig{
		Version: c.Version, Gatherer: h.registry, AllowedHosts: c.allowedHosts(),
		Access: c.withPrincipalRules(networkPolicy(c.Insecure || c.HTTPInsecure)),
	}
}

// httpServer is that of a node, a broker or the schema registry.
type httpServer interface {
	Serve(net.Listener) error
	Shutdown(context.Context) error
}

func (h *host) serveHTTP(server httpServer, on []*listener) {
	for _, l := range on {
		go h.serveOrFail(server.Serve, h.listeners.wrap(l, l.tcp, h.registry))
	}
	h.onClose(func() error {
		ctx, cancel := h.exit.withTimeout(shutdownTimeout)
		defer cancel()
		if err := server.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) { // slow requests are cut off
			return err
		}
		return nil
	})
}

func (h *host) serveOrFail(serve func(net.Listener) error, l net.Listener) {
	if err := serve(l); err != nil {
		h.fail(fmt.Errorf("serving HTTP on %s: %w", l.Addr(), err))
	}
}

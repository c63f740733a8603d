package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/ownersocket"
)

// shutdownTimeout is how long Close waits for HTTP requests in progress.
const shutdownTimeout = 5 * time.Second

// startHTTP serves the API on the HTTP listeners, and on the Unix socket in the data directory.
func (s *Server) startHTTP() error {
	c := &s.config
	server := api.NewServer(s.plane, api.ServerConfig{
		Version: c.Version, Gatherer: s.registry, Access: networkPolicy(c.Insecure || c.HTTPInsecure), AllowedHosts: c.allowedHosts(),
	})
	serve := func(with func(net.Listener) error, l net.Listener) {
		if err := with(l); err != nil {
			s.fail(fmt.Errorf("serving HTTP on %s: %w", l.Addr(), err))
		}
	}
	if l, err := ownersocket.Listen(c.Node.DataDir); err != nil { // some file systems have no sockets
		s.logger.Warn("commands with --data-dir cannot reach this node", "reason", err)
	} else {
		go serve(server.ServeOwner, l)
	}
	for _, l := range s.listeners.forHTTP() {
		go serve(server.Serve, s.listeners.wrap(l, l.tcp, s.registry))
	}
	s.onClose(func() error {
		ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
		defer cancel()
		if err := server.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) { // slow requests are cut off
			return err
		}
		return nil
	})
	return nil
}

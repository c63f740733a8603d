// Package s3test starts a real S3 server for the duration of a test.
package s3test

import (
	"context"
	"errors"
	"testing"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/s3server"
)

// Server is a running server.
type Server struct {
	*s3server.Server
}

// Start builds and starts a server, and stops it when the test ends. It skips the test if the module is neither
// cached nor downloadable; any other error fails it.
func Start(t testing.TB) *Server {
	t.Helper()
	s, err := s3server.New(t.TempDir())
	if errors.Is(err, s3server.ErrOffline) {
		t.Skipf("the S3 server must be downloaded once: %v", err)
	}
	must(t, err)
	server := &Server{s}
	server.Restart(t)
	t.Cleanup(func() { server.Stop(t) })
	return server
}

// Restart starts a server that was stopped, on the same address and objects.
func (s *Server) Restart(t testing.TB) {
	t.Helper()
	must(t, s.Server.Start())
}

// Stop kills the server. It is idempotent.
func (s *Server) Stop(t testing.TB) {
	t.Helper()
	must(t, s.Kill())
}

// Bucket creates a bucket and returns its configuration.
func (s *Server) Bucket(t testing.TB, name string) objectstore.S3Config {
	t.Helper()
	config, err := s.MakeBucket(context.WithoutCancel(t.Context()), name)
	must(t, err)
	return config
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

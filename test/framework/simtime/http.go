package simtime

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// HTTPClient returns a client on Network(t). All calls of one test share their connections.
func HTTPClient(t testing.TB) *http.Client {
	if n, ok := Network(t).(*network); ok {
		return n.http
	}
	return http.DefaultClient
}

// HTTPServer is httptest.NewServer on Network(t). The caller must close it.
func HTTPServer(t testing.TB, handler http.Handler) *httptest.Server {
	t.Helper()
	server := &httptest.Server{Listener: Listen(t), Config: &http.Server{Handler: handler}}
	server.Start()
	return server
}

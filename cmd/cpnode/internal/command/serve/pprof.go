package serve

import (
	"fmt"
	"net"
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/cpnode/cpnode/internal/net/connlimit"
)

// mostProfilers may be connected at a time.
const mostProfilers = 8

// serveProfiles serves Go's profiles until stop is called. It does nothing without an address.
func serveProfiles(addr string) (stop func() error, _ error) {
	if addr == "" {
		return func() error { return nil }, nil
	}
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("pprof.addr: %w", err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second, ConnState: connlimit.HTTP}
	go server.Serve(connlimit.New(listener, mostProfilers, func() {})) //nolint:errcheck // it ends with Close
	return server.Close, nil
}

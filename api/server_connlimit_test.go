package api

import (
	"bufio"
	"context"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/internal/net/connlimit"
)

// Watches are not taken for idle at a port that is full, whichever version of HTTP they speak.
func TestWatchesKeepTheirPlace(t *testing.T) {
	t.Parallel()
	s := single(t, nil)
	server := NewServer(s.embedded, ServerConfig{})
	server.heartbeat = 50 * time.Millisecond
	port, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	guarded, served := connlimit.New(port, 2, func() {}), make(chan error, 1)
	go func() { served <- server.Serve(guarded) }()
	t.Cleanup(func() {
		require.NoError(t, server.Shutdown(context.Background()))
		require.NoError(t, <-served)
	})
	open := func(path string, protocol func(*http.Protocols, bool)) *http.Response {
		var spoken http.Protocols
		protocol(&spoken, true)
		transport := &http.Transport{Protocols: &spoken}
		t.Cleanup(transport.CloseIdleConnections)
		r, err := (&http.Client{Transport: transport}).Get("http://" + port.Addr().String() + path)
		if err != nil {
			t.Error(err)
			return nil
		}
		t.Cleanup(func() { r.Body.Close() })
		return r
	}
	first, second := open(protocol.WatchPath, (*http.Protocols).SetHTTP1), open(protocol.WatchPath, (*http.Protocols).SetUnencryptedHTTP2)
	require.Equal(t, 2, second.ProtoMajor)
	third := make(chan *http.Response, 1)
	go func() { third <- open("/livez", (*http.Protocols).SetHTTP1) }()
	for _, watch := range []*http.Response{first, second} {
		lines := bufio.NewReader(watch.Body)
		for range 60 { // for longer than an idle connection would stay
			_, err := lines.ReadString('\n')
			require.NoError(t, err)
		}
	}
	require.Empty(t, third)
	require.NoError(t, first.Body.Close())
	require.Equal(t, http.StatusOK, (<-third).StatusCode)
}

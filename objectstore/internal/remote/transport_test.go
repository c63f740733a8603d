package remote

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/storeio/storeretry"
	"github.com/cpnode/cpnode/internal/storeio/storestall"
)

// service is an HTTP server on pipes, so that it runs in a bubble of synctest. It numbers its connections from 1.
type service struct {
	*Transport
	conns  chan net.Conn
	dialed atomic.Int32
	closed atomic.Int32
	// isUnreachable fails new connections.
	isUnreachable atomic.Bool
}

type connectionNumber struct{}

type numberedConn struct {
	net.Conn
	number int32
}

func (s *service) Accept() (net.Conn, error) {
	if conn, ok := <-s.conns; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (s *service) Close() error   { close(s.conns); return nil }
func (s *service) Addr() net.Addr { return &net.TCPAddr{} }

func newService(t *testing.T, handle func(connection int32, w http.ResponseWriter, r *http.Request)) *service {
	transport, err := NewTransport(false)
	require.NoError(t, err)
	s := &service{Transport: transport, conns: make(chan net.Conn)}
	transport.pools.template.Proxy = nil
	transport.pools.template.DialContext = func(context.Context, string, string) (net.Conn, error) {
		if s.isUnreachable.Load() {
			return nil, &net.DNSError{Err: "no such host"}
		}
		client, server := net.Pipe()
		s.conns <- numberedConn{server, s.dialed.Add(1)}
		return client, nil
	}
	server := &http.Server{
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, connectionNumber{}, c.(numberedConn).number)
		},
		ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				s.closed.Add(1)
			}
		},
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			handle(r.Context().Value(connectionNumber{}).(int32), w, r)
		}),
	}
	go func() { _ = server.Serve(s) }()
	t.Cleanup(func() {
		transport.CloseIdleConnections()
		require.NoError(t, server.Close())
	})
	return s
}

func (s *service) call(ctx context.Context, method, key string, body []byte) (status int, content []byte, err error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://store/"+key, bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	response, err := s.RoundTrip(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	content, err = io.ReadAll(response.Body)
	return response.StatusCode, content, err
}

func TestOneStallReplacesAllSilentConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var silentUpTo atomic.Int32
		s := newService(t, func(connection int32, _ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			time.Sleep(100 * time.Millisecond)
			if connection <= silentUpTo.Load() {
				<-r.Context().Done()
			}
		})
		var filling sync.WaitGroup
		for range 8 {
			filling.Go(func() { _, _, _ = s.call(t.Context(), http.MethodPut, "a", []byte("x")) })
		}
		filling.Wait()
		silentUpTo.Store(8)

		_, _, err := s.call(t.Context(), http.MethodPut, "b", []byte("x"))
		require.Equal(t, stallError{minStallLimit}, err)
		_, _, err = s.call(t.Context(), http.MethodPut, "b", []byte("x"))
		require.NoError(t, err)
		require.EqualValues(t, 9, s.dialed.Load())
	})
}

func TestATransferMayBeSlowButNotStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, func(_ int32, w http.ResponseWriter, r *http.Request) {
			for err := error(nil); err == nil && r.Method == http.MethodPut; time.Sleep(time.Second) {
				_, err = io.CopyN(io.Discard, r.Body, 32<<10)
			}
			for range 20 {
				_, _ = w.Write([]byte("x"))
				w.(http.Flusher).Flush()
				time.Sleep(time.Second)
			}
			if r.URL.Path == "/stops" {
				<-r.Context().Done()
			}
		})
		_, content, err := s.call(t.Context(), http.MethodPut, "slow", make([]byte, 1<<20))
		require.NoError(t, err)
		require.Len(t, content, 20)
		_, _, err = s.call(t.Context(), http.MethodGet, "stops", nil)
		require.ErrorAs(t, err, new(stallError))
	})
}

func TestAStoreThatIsAlwaysSlowIsStillUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		s := newService(t, func(_ int32, _ http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			sleep.For(r.Context(), 10*time.Second)
		})
		for _, key := range []string{"a", "b", "c"} {
			for status := 0; status != http.StatusOK; {
				status, _, _ = s.call(t.Context(), http.MethodGet, key, nil)
			}
		}
		require.EqualValues(t, 3+2, requests.Load(), "only the first request is given up, after 4 and 8 s")
	})
}

func TestASenderCanAskForMorePatience(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, func(_ int32, _ http.ResponseWriter, r *http.Request) { sleep.For(r.Context(), 10*time.Second) })
		ctx := storestall.Track(storestall.Tolerate(t.Context(), 11*time.Second))
		_, _, err := s.call(ctx, http.MethodPut, "a", nil)
		require.NoError(t, err)
		require.False(t, storestall.Within(ctx, time.Hour))

		ctx = storestall.Track(t.Context())
		_, _, err = s.call(ctx, http.MethodGet, "a", nil)
		require.Error(t, err)
		require.True(t, storestall.Within(ctx, time.Second))
	})
}

func TestPatientRequestsOutlastErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		s := newService(t, func(_ int32, w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			if requests.Add(1)%patientAttempts != 0 {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			_, _ = w.Write(body)
		})
		for method, body := range map[string]string{http.MethodGet: "", http.MethodPut: "claim"} {
			status, content, err := s.call(storeretry.Patient(t.Context()), method, "a", []byte(body))
			require.NoError(t, err)
			require.Equal(t, http.StatusOK, status)
			require.Equal(t, body, string(content))
		}
		status, _, err := s.call(t.Context(), http.MethodGet, "a", nil)
		require.NoError(t, err)
		require.Equal(t, http.StatusServiceUnavailable, status, "a broker retries on its own schedule")
	})
}

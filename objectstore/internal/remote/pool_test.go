package remote

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

const poolSize = 8

// newWarmService has poolSize idle connections that are old enough to be replaced. fault handles the key "fault", and every
// other request takes a second.
func newWarmService(t *testing.T, fault http.HandlerFunc) *service {
	s := newService(t, func(_ int32, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/fault" {
			fault(w, r)
			return
		}
		sleep.For(r.Context(), time.Second)
	})
	s.round(t, "a")
	time.Sleep(minPoolAge)
	return s
}

// round sends poolSize concurrent requests, which must get responses.
func (s *service) round(t *testing.T, key string) {
	var requests sync.WaitGroup
	for range poolSize {
		requests.Go(func() {
			_, _, err := s.call(t.Context(), http.MethodGet, key, nil)
			assert.NoError(t, err)
		})
	}
	requests.Wait()
	synctest.Wait()
}

func TestResponsesThatReplaceConnections(t *testing.T) {
	for _, c := range []struct {
		method          string
		status          int
		azureCode, body string
		replaces        bool
	}{
		{"GET", 500, "", "", true},
		{"GET", 502, "", "<h1>Bad Gateway</h1>", true},
		{"HEAD", 504, "", "", true},
		{"GET", 408, "", "", true},
		{"GET", 421, "", "", true},
		{"PUT", 503, "", "<Error><Code>ServiceUnavailable</Code></Error>", true},
		{"PUT", 503, "", "", true},
		{"PUT", 503, "", "<Error><Code>SlowDown</Code></Error>", false},
		{"PUT", 503, "", "<Error><Code>KMS.ThrottlingException</Code></Error>", false},
		{"PUT", 503, "ServerBusy", "", false},
		{"HEAD", 503, "", "", false},
		{"PUT", 429, "", "", false},
		{"GET", 403, "", "", false},
		{"GET", 404, "", "<Error><Code>NoSuchKey</Code></Error>", false},
		{"PUT", 412, "", "", false},
		{"POST", 501, "", "", false},
		{"PUT", 507, "", "", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newWarmService(t, func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("X-Ms-Error-Code", c.azureCode)
				w.WriteHeader(c.status)
				fmt.Fprint(w, c.body)
			})
			_, body, err := s.call(t.Context(), c.method, "fault", nil)
			require.NoError(t, err)
			require.Equal(t, c.body, string(body))
			s.round(t, "a")
			s.requireReplaced(t, c.replaces, c)
		})
	}
}

func (s *service) requireReplaced(t *testing.T, want bool, what any) {
	t.Helper()
	if want {
		require.EqualValues(t, 2*poolSize, s.dialed.Load(), what)
	} else {
		require.LessOrEqual(t, s.dialed.Load(), int32(poolSize+1), what) // a canceled request loses its own
	}
	require.EqualValues(t, poolSize, s.dialed.Load()-s.closed.Load(), "open connections after %v", what)
}

func TestFailuresThatReplaceConnections(t *testing.T) {
	for _, fault := range []string{"reset", "truncated", "deadline", "canceled"} {
		synctest.Test(t, func(t *testing.T) {
			caller, cancel := context.WithCancel(t.Context())
			defer cancel()
			s := newWarmService(t, func(w http.ResponseWriter, r *http.Request) {
				switch fault {
				case "reset":
					panic(http.ErrAbortHandler)
				case "truncated":
					w.Header().Set("Content-Length", "10")
					return
				case "canceled":
					cancel()
				}
				<-r.Context().Done()
			})
			ctx, stop := context.WithTimeout(caller, time.Second)
			defer stop()
			_, _, err := s.call(ctx, http.MethodPost, "fault", nil)
			require.Error(t, err)
			s.round(t, "a")
			s.requireReplaced(t, fault != "canceled", fault)
		})
	}
}

func TestFailedDialKeepsTheConnectionsThatWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newWarmService(t, nil)
		s.isUnreachable.Store(true)
		time.AfterFunc(time.Second/2, func() { // while all connections are busy
			_, _, err := s.call(t.Context(), http.MethodGet, "a", nil)
			assert.ErrorContains(t, err, "no such host")
		})
		s.round(t, "a")
		s.round(t, "a")
		s.requireReplaced(t, false, "a failed dial")
	})
}

func TestLastingErrorsCauseFewHandshakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newWarmService(t, func(w http.ResponseWriter, _ *http.Request) {
			time.Sleep(minPoolAge / 10)
			w.WriteHeader(http.StatusBadGateway)
		})
		for range 1 + 30 {
			s.round(t, "fault")
		}
		require.EqualValues(t, (1+3)*poolSize, s.dialed.Load())
	})
}

func TestBusyConnectionsAreReusedUntilTheirMaximumAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const download = 10 * time.Second
		s := newWarmService(t, func(w http.ResponseWriter, _ *http.Request) {
			for range download / time.Second {
				_, _ = io.WriteString(w, "x")
				w.(http.Flusher).Flush()
				time.Sleep(time.Second)
			}
		})
		for range (maxPoolAge - minPoolAge - download/2) / time.Second {
			s.round(t, "a")
		}
		require.EqualValues(t, poolSize, s.dialed.Load())

		var hasEnded atomic.Bool
		go func() {
			defer hasEnded.Store(true)
			_, content, err := s.call(t.Context(), http.MethodGet, "fault", nil)
			assert.NoError(t, err, "a request in flight outlasts its pool")
			assert.Len(t, content, 10)
		}()
		for !hasEnded.Load() {
			s.round(t, "a")
		}
		require.EqualValues(t, 2*poolSize+1, s.dialed.Load())
		require.EqualValues(t, poolSize+1, s.closed.Load())
	})
}

func TestHTTP2IsNotNegotiated(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	transport, err := NewTransport(true)
	require.NoError(t, err)
	defer transport.CloseIdleConnections()
	transport.pools.template.TLSClientConfig.RootCAs = server.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs
	response, err := (&http.Client{Transport: transport}).Get(server.URL)
	require.NoError(t, err)
	defer response.Body.Close()
	require.Equal(t, "HTTP/1.1", response.Proto)
}

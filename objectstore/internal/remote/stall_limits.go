package remote

import (
	"net/http"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/storeio/storestall"
)

const (
	// minStallLimit is many times the slowest response of a healthy store, and leaves time for a retry before clients notice.
	minStallLimit = 4 * time.Second
	maxStallLimit = time.Minute
	// bufferedRate gives an upload more time for its size, in bytes a second. Sockets and proxies take megabytes at once,
	// and hide the progress of those.
	bufferedRate = 2 << 20
	// slowestFor is how long a slow response raises the limit of later requests.
	slowestFor = time.Minute
	// maxStalled bounds the requests whose stalls are remembered.
	maxStalled = 1024
)

// stallLimits decides how long a request may be silent. A store that is merely slow must not be taken for a silent one for
// ever: a request that stalled gets twice the time when it is repeated, and a slow response raises the limit of its method.
type stallLimits struct {
	mu      sync.Mutex
	retries map[requestKey]time.Duration // the limit of the next attempt
	slowest map[string]slowResponse      // by method
}

type requestKey struct{ method, path, query string }

func keyOf(r *http.Request) requestKey { return requestKey{r.Method, r.URL.Path, r.URL.RawQuery} }

type slowResponse struct {
	silence time.Duration
	at      time.Time
}

func (r slowResponse) recentSilence() time.Duration {
	if time.Since(r.at) > slowestFor {
		return 0
	}
	return r.silence
}

func newStallLimits() *stallLimits {
	return &stallLimits{retries: map[requestKey]time.Duration{}, slowest: map[string]slowResponse{}}
}

func (l *stallLimits) of(r *http.Request) time.Duration {
	usual := minStallLimit + time.Duration(max(r.ContentLength, 0)/(bufferedRate/1000))*time.Millisecond
	usual = max(usual, storestall.Tolerance(r.Context()))
	l.mu.Lock()
	defer l.mu.Unlock()
	return min(max(usual, 2*l.slowest[r.Method].recentSilence(), l.retries[keyOf(r)]), maxStallLimit)
}

func (l *stallLimits) stalled(r *http.Request, limit time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.retries) >= maxStalled {
		clear(l.retries)
	}
	l.retries[keyOf(r)] = 2 * limit
}

func (l *stallLimits) responded(r *http.Request, silence time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.retries, keyOf(r))
	if silence >= l.slowest[r.Method].recentSilence() {
		l.slowest[r.Method] = slowResponse{silence, time.Now()}
	}
}

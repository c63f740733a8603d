package remote

import (
	"bytes"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// Connections tend to fail together, as when the store's name moves to a new gateway and the old one responds with errors. If
// only the failed connection were closed, the retries would try dozens of idle ones in turn. So the whole pool is replaced.

const (
	// maxPoolAge makes a client follow a change of DNS even if the old address shows no errors.
	maxPoolAge = 5 * time.Minute
	// minPoolAge bounds the handshakes while errors go on: each connection is replaced at most once in that time. It must not
	// exceed minStallLimit, or the retry of a stalled request would take another silent connection.
	minPoolAge = minStallLimit
)

// pool is one generation of connections.
type pool struct {
	*http.Transport
	createdAt time.Time
	hasFailed atomic.Bool
}

func (p *pool) isDue() bool {
	if p.hasFailed.Load() {
		return time.Since(p.createdAt) >= minPoolAge
	}
	return time.Since(p.createdAt) >= maxPoolAge
}

// pools replaces the current pool when it is old or has failed. The failure of an earlier pool does not affect the current
// one, so the many requests that fail together cause one replacement.
type pools struct {
	template *http.Transport // it sends nothing itself

	mu      sync.Mutex
	current *pool // nil before the first request
}

// get returns the pool for the next request.
func (p *pools) get() *pool {
	p.mu.Lock()
	previous := p.current
	if previous == nil || previous.isDue() {
		p.current = &pool{Transport: p.template.Clone(), createdAt: time.Now()}
	}
	current := p.current
	p.mu.Unlock()
	if previous != nil && previous != current {
		// Requests in flight go on, and net/http closes their connections when they end. If one that is just starting undoes
		// that, the idle timeout closes them.
		previous.CloseIdleConnections()
	}
	return current
}

// noteSilence fails the current pool if it existed when a connection of any pool fell silent.
func (p *pools) noteSilence(silence time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.current.createdAt) >= silence {
		p.current.hasFailed.Store(true)
	}
}

func (p *pools) closeIdleConnections() {
	p.mu.Lock()
	current := p.current
	p.mu.Unlock()
	if current != nil {
		current.CloseIdleConnections()
	}
}

// blamesServer reports whether another server behind the store's name might not have given this response. The body stays readable.
func blamesServer(response *http.Response) bool {
	switch response.StatusCode {
	case http.StatusRequestTimeout, http.StatusMisdirectedRequest:
		return true
	case http.StatusNotImplemented, http.StatusInsufficientStorage: // every server of the store would say so
		return false
	case http.StatusServiceUnavailable:
		return !mayBeThrottling(response)
	}
	return response.StatusCode >= http.StatusInternalServerError
}

// mayBeThrottling tells a 503 that asks for fewer requests from one of a broken server. Handshakes would add to the store's load.
func mayBeThrottling(response *http.Response) bool {
	if code := response.Header.Get("X-Ms-Error-Code"); code != "" {
		return code == "ServerBusy"
	}
	if response.Request.Method == http.MethodHead { // S3 has its code in the body, so other requests must decide
		return true
	}
	body := response.Body
	start, _ := io.ReadAll(io.LimitReader(body, maxErrorBytes)) // the caller's read gets the error again
	response.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(start), body), body}
	return bytes.Contains(start, []byte("SlowDown")) || bytes.Contains(start, []byte("ThrottlingException"))
}

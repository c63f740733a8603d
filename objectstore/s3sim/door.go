package s3sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Trouble is what is wrong with a Door. The zero value is nothing.
type Trouble struct {
	// Unavailable fails every request with 503 ServiceUnavailable.
	Unavailable bool
	// UnavailableShare of the requests fail in that way.
	UnavailableShare float64
	// ReadsDenied fails every GET and HEAD of an object with 403 AccessDenied.
	ReadsDenied bool
	// ThrottledShare of the requests fail with 503 SlowDown.
	ThrottledShare float64
	// Delay is added to the latency of every request.
	Delay time.Duration
	// Refused breaks the open connections, and nothing listens for new ones.
	Refused bool
	// SilentOld stops all traffic on the connections that are open, without closing them. SilentNew does that to those that
	// are made from now on. A silent connection is broken when the trouble ends.
	SilentOld, SilentNew bool
}

// Door is one way to a Server's bucket, with faults of its own. Requests that pass it meet the server's latency and hook.
// Its methods may be called from any goroutine.
type Door struct {
	bucket  *Server
	addr    string
	http    *http.Server
	running sync.WaitGroup // the listener and the connections
	trouble atomic.Pointer[Trouble]
	hits    atomic.Int64

	mu       sync.Mutex
	listener net.Listener // nil while connections are refused
	conns    map[*doorConn]struct{}
}

// OpenDoor listens at addr until the door is closed, which must precede the server's Close. The port is given up while
// connections are refused, so it should lie outside the ephemeral range.
func (s *Server) OpenDoor(addr string) (*Door, error) {
	d := &Door{bucket: s, addr: addr, conns: map[*doorConn]struct{}{}}
	d.http = &http.Server{Handler: http.HandlerFunc(d.serve), ConnState: d.connectionChanged}
	if err := d.SetTrouble(Trouble{}); err != nil {
		return nil, err
	}
	return d, nil
}

// Endpoint is the URL of the door.
func (d *Door) Endpoint() string { return "http://" + d.addr }

// Hits counts the requests that trouble has failed or delayed, and the connections that it has broken or silenced.
func (d *Door) Hits() int64 { return d.hits.Load() }

// SetTrouble replaces the door's trouble. It fails if the door cannot listen again.
func (d *Door) SetTrouble(t Trouble) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.trouble.Store(&t)
	for c := range d.conns {
		switch {
		case c.silent.Load():
			_ = c.Close() // it may be closed already
		case t.Refused:
			d.hits.Add(1)
			_ = c.Close()
		case t.SilentOld:
			d.silence(c)
		}
	}
	if t.Refused {
		return d.stopListening()
	}
	return d.listen()
}

func (d *Door) silence(c *doorConn) {
	d.hits.Add(1)
	c.silent.Store(true)
}

// listen needs mu, as stopListening does.
func (d *Door) listen() error {
	if d.listener != nil {
		return nil
	}
	listener, err := net.Listen("tcp", d.addr)
	if err != nil {
		return fmt.Errorf("s3sim: %w", err)
	}
	d.listener = listener
	d.running.Go(func() { _ = d.http.Serve(doorListener{listener}) }) // fails when closed
	return nil
}

func (d *Door) stopListening() error {
	listener := d.listener
	if listener == nil {
		return nil
	}
	d.listener = nil
	return listener.Close()
}

func (d *Door) connectionChanged(conn net.Conn, state http.ConnState) {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := conn.(*doorConn)
	switch state {
	case http.StateNew:
		d.running.Add(1)
		d.admit(c)
	case http.StateClosed:
		delete(d.conns, c)
		d.running.Done()
	}
}

// admit needs mu.
func (d *Door) admit(c *doorConn) {
	d.conns[c] = struct{}{}
	switch t := d.trouble.Load(); {
	case t.Refused: // it was accepted just before the listener closed
		_ = c.Close()
	case t.SilentNew:
		d.silence(c)
	}
}

func (d *Door) serve(w http.ResponseWriter, r *http.Request) {
	switch t := d.trouble.Load(); {
	case t.Unavailable, rand.Float64() < t.UnavailableShare:
		d.reject(w, r, "ServiceUnavailable")
	case t.ReadsDenied && readsObject(r):
		d.hits.Add(1)
		fail(w, http.StatusForbidden)
	case rand.Float64() < t.ThrottledShare:
		d.reject(w, r, "SlowDown")
	default:
		d.delay(r.Context(), t.Delay)
		d.bucket.route(w, r)
	}
}

func readsObject(r *http.Request) bool {
	_, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
	return isRead && key != ""
}

func (d *Door) reject(w http.ResponseWriter, r *http.Request, code string) {
	d.hits.Add(1)
	_, _ = io.Copy(io.Discard, r.Body) // otherwise the client may see a broken connection instead of the response
	failWithCode(w, http.StatusServiceUnavailable, code)
}

func (d *Door) delay(ctx context.Context, by time.Duration) {
	if by > 0 {
		d.hits.Add(1)
		pause(ctx, by)
	}
}

// Close breaks all connections and waits for their requests. It is idempotent.
func (d *Door) Close() error {
	err := d.SetTrouble(Trouble{Refused: true})
	d.running.Wait()
	return errors.Join(err, d.http.Close())
}

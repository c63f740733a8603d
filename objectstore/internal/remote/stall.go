package remote

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/internal/storeio/storestall"
)

// A connection goes silent when a NAT gateway or a load balancer forgets it. TCP needs minutes to notice, while a new
// connection works at once. So a request is given up when none of its bytes has moved for a few seconds. A transfer that
// keeps moving may take as long as it needs.

// stallError is the failure of a request that made no progress. It is a net.Error, which the stores' libraries retry.
type stallError struct{ after time.Duration }

func (e stallError) Error() string {
	return fmt.Sprintf("the request made no progress for %s", e.after.Round(100*time.Millisecond))
}

func (stallError) Timeout() bool   { return true }
func (stallError) Temporary() bool { return true }

// send makes one attempt under a watchdog, which goes on until the body of the response is closed.
func (t *Transport) send(request *http.Request) (*http.Response, error) {
	w := t.watch(request)
	var isConnected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { isConnected.Store(true) }}
	watched := request.WithContext(httptrace.WithClientTrace(w.ctx, trace))
	if request.Body != nil && request.Body != http.NoBody {
		watched.Body = &sentBody{request.Body, w}
	}
	response, err := w.pool.RoundTrip(watched)
	silence := w.responded()
	if err != nil {
		if isConnected.Load() { // while no new connection can be made, the old ones are all that works
			w.noteFailure()
		}
		err = w.explain(err)
		w.cancel(nil)
		return nil, err
	}
	t.limits.responded(request, silence)
	response.Request = request
	response.Body = &receivedBody{response.Body, w, storestall.ProgressOf(request.Context())}
	if blamesServer(response) {
		w.pool.hasFailed.Store(true)
	}
	return response, nil
}

// watchdog cancels one request when it has waited for the store for longer than its limit.
type watchdog struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	pool   *pool
	limit  time.Duration
	timer  *time.Timer

	mu          sync.Mutex // guards these, since net/http sends the request's body from another goroutine
	movedAt     time.Time
	hasResponse bool
}

func (t *Transport) watch(request *http.Request) *watchdog {
	w := &watchdog{pool: t.pools.get(), limit: t.limits.of(request), movedAt: time.Now()}
	w.ctx, w.cancel = context.WithCancelCause(request.Context())
	w.timer = time.AfterFunc(w.limit, func() {
		t.limits.stalled(request, w.limit)
		storestall.Note(request.Context())
		// What silenced this connection has probably silenced the idle ones too, and the retry must not take one of them.
		t.pools.noteSilence(w.limit)
		w.cancel(stallError{w.limit})
	})
	return w
}

// sent notes that the connection has taken more of the request's body.
func (w *watchdog) sent() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.hasResponse {
		w.movedAt = time.Now()
		w.timer.Reset(w.limit)
	}
}

// responded stops the timer, and returns for how long the store was silent before its response.
func (w *watchdog) responded() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hasResponse = true
	w.timer.Stop()
	return time.Since(w.movedAt)
}

// noteFailure fails the request's pool, unless the request was canceled, as the loser of a hedged one is.
func (w *watchdog) noteFailure() {
	if !errors.Is(w.ctx.Err(), context.Canceled) {
		w.pool.hasFailed.Store(true)
	}
}

// explain replaces the error of a request that the watchdog has canceled.
func (w *watchdog) explain(err error) error {
	if stall, ok := errors.AsType[stallError](context.Cause(w.ctx)); ok {
		return stall
	}
	return err
}

type sentBody struct {
	io.ReadCloser
	watchdog *watchdog
}

func (b *sentBody) Read(p []byte) (int, error) {
	defer b.watchdog.sent()
	defer storestall.ProgressOf(b.watchdog.ctx).Note()
	return b.ReadCloser.Read(p)
}

// receivedBody runs the timer only during a Read, because a caller that reads slowly is no fault of the store.
type receivedBody struct {
	io.ReadCloser
	watchdog *watchdog
	progress *storestall.Progress
}

func (b *receivedBody) Read(p []byte) (int, error) {
	w := b.watchdog
	w.timer.Reset(w.limit)
	n, err := b.ReadCloser.Read(p)
	w.timer.Stop()
	if n > 0 {
		b.progress.Note()
	}
	if err != nil && !errors.Is(err, io.EOF) {
		w.noteFailure()
		err = w.explain(err)
	}
	return n, err
}

func (b *receivedBody) Close() error {
	defer b.watchdog.cancel(nil)
	return b.ReadCloser.Close()
}

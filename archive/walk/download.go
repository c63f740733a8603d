package walk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/cpnode/cpnode/internal/storeio/storestall"
	"github.com/cpnode/cpnode/objectstore"
)

// The stall limits are how long a download may make no progress. Ceph never responds to a request for corrupt bytes, so the first
// attempt times out early, and [Diagnose] decides whether a longer wait is worthwhile.
const (
	firstStallLimit = 10 * time.Second
	laterStallLimit = 30 * time.Second
)

// downloadError is the error of a download started by the function open.
type downloadError struct {
	key      string
	received int64 // bytes that arrived before the failure
	error
}

func (e downloadError) Unwrap() error { return e.error }

// open starts a download that times out after a period without progress. failures is the number of earlier failed attempts, and a retry
// gets the longer period. Errors are of type downloadError, from which [Diagnose] learns how many bytes arrived.
func open(ctx context.Context, objects objectstore.Store, key string, failures int) (io.ReadCloser, error) {
	limit := firstStallLimit
	if failures > 0 {
		limit = laterStallLimit
	}
	w := watch(ctx, limit)
	body, err := objects.Get(w.ctx, key)
	if err != nil {
		defer w.stop()
		return nil, downloadError{key, 0, w.explain(err)}
	}
	return &watchedBody{body: body, watchdog: w, key: key}, nil
}

// watchedBody is a response body that counts the received bytes, and reports progress to a watchdog.
type watchedBody struct {
	body     io.ReadCloser
	watchdog *watchdog
	key      string
	received int64
}

// Read counts the received bytes, and notifies the watchdog of progress. Any error but io.EOF is wrapped in a downloadError.
func (b *watchedBody) Read(p []byte) (int, error) {
	n, err := b.body.Read(p)
	b.received += int64(n)
	b.watchdog.progress.Note()
	if err == nil || err == io.EOF { // a wrapped EOF is a failure
		return n, err
	}
	return n, downloadError{b.key, b.received, b.watchdog.explain(err)}
}

func (b *watchedBody) Close() error {
	defer b.watchdog.stop()
	return b.body.Close()
}

// readRange fills the buffer with one ranged read, which times out after the duration limit without progress.
func readRange(ctx context.Context, objects objectstore.Store, key string, from int64, into []byte, limit time.Duration) error {
	w := watch(storestall.Tolerate(ctx, 2*limit), limit) // the store's client must not time out first
	defer w.stop()
	return w.explain(objectstore.ReadRange(w.ctx, objects, key, from, into))
}

// watchdog cancels the context of a request that makes no progress.
type watchdog struct {
	ctx      context.Context
	cancel   context.CancelCauseFunc
	progress storestall.Progress
}

var errStalled = errors.New("the download made no progress")

// watch starts a watchdog that cancels w.ctx after limit has passed without progress. The caller must call stop.
func watch(ctx context.Context, limit time.Duration) *watchdog {
	w := &watchdog{}
	w.progress.Note()
	w.ctx, w.cancel = context.WithCancelCause(storestall.WithProgress(ctx, &w.progress))
	go func() {
		ticker := time.NewTicker(limit / 10)
		defer ticker.Stop()
		for w.progress.Within(limit) {
			select {
			case <-w.ctx.Done():
				return
			case <-ticker.C:
			}
		}
		w.cancel(&objectstore.Error{Cause: objectstore.CauseTimeout, Err: fmt.Errorf("%w for %s", errStalled, limit)})
	}()
	return w
}

func (w *watchdog) stop() { w.cancel(nil) }

// explain returns the watchdog's timeout error if the watchdog canceled the request, and otherwise err.
func (w *watchdog) explain(err error) error {
	if cause := context.Cause(w.ctx); err != nil && errors.Is(cause, errStalled) {
		return cause
	}
	return err
}

// watchedStore wraps a store so that downloads time out when they stall.
type watchedStore struct {
	objectstore.Store
	// unreadable holds the keys, with TablesPrefix, of table files that are treated as missing without a request.
	unreadable map[string]bool
}

// Get starts a download of a table file that times out without progress, or returns ErrNotFound for a file known to be unreadable. Get
// passes a failure count of 1 to open, which selects the longer stall limit.
func (s watchedStore) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if s.unreadable[TablesPrefix+key] {
		return nil, objectstore.ErrNotFound
	}
	return open(ctx, s.Store, key, 1)
}

// FillRange forwards to the wrapped store, so that the wrapper does not hide the store's efficient ranged reads.
func (s watchedStore) FillRange(ctx context.Context, key string, from int64, into []byte) error {
	return objectstore.ReadRange(ctx, s.Store, key, from, into)
}

package objectstore

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/cpnode/cpnode/internal/storeio/downlink"
	"github.com/cpnode/cpnode/internal/storeio/storestall"
	"github.com/cpnode/cpnode/internal/storeio/suspect"
)

// Request is a kind of request to a store.
type Request string

// The kinds of request. Stat and ranged reads count as RequestGet.
const (
	RequestPut    Request = "put"
	RequestGet    Request = "get"
	RequestList   Request = "list"
	RequestDelete Request = "delete"
)

// Interceptor runs around each request. It calls do and returns its error, or refuses the request with another.
type Interceptor func(ctx context.Context, kind Request, do func() error) error

// Failed reports whether the error of a request is a fault of the store. A missing or short object is none, and neither is the
// end of a request that was canceled, such as the loser of a hedged one.
func Failed(ctx context.Context, err error) bool {
	return err != nil && !errors.Is(err, ErrNotFound) && !errors.Is(err, ErrShort) && !errors.Is(ctx.Err(), context.Canceled)
}

// Intercept returns s with an interceptor. Unlike a type that embeds s, it keeps ranged reads efficient.
func Intercept(s Store, around Interceptor) Store {
	return &intercepted{s, around, downlink.Of(s), suspect.Of(s)}
}

type intercepted struct {
	Store
	around   Interceptor
	link     *downlink.Link
	suspects *suspect.Queue
}

// Suspects lets all readers of one store report the objects that they cannot read.
func (i *intercepted) Suspects() *suspect.Queue { return i.suspects }

// Downlink lets the readers and the background workers that were given one store share its link.
func (i *intercepted) Downlink() *downlink.Link { return i.link }

func (i *intercepted) List(ctx context.Context, prefix, after string, fn func(Object) bool) error {
	return i.around(ctx, RequestList, func() error { return i.Store.List(ctx, prefix, after, fn) })
}

func (i *intercepted) Stat(ctx context.Context, key string) (o Object, _ error) {
	ctx = storestall.Track(ctx)
	err := i.around(ctx, RequestGet, func() (err error) {
		o, err = i.Store.Stat(ctx, key)
		return err
	})
	return o, err
}

func (i *intercepted) Get(ctx context.Context, key string) (body io.ReadCloser, _ error) {
	ctx = storestall.Track(ctx)
	err := i.around(ctx, RequestGet, func() (err error) {
		body, err = i.Store.Get(ctx, key)
		return err
	})
	return body, err
}

func (i *intercepted) readRange(ctx context.Context, key string, from int64, into []byte) error {
	ctx = storestall.WithSize(storestall.Track(ctx), int64(len(into)))
	return i.around(ctx, RequestGet, func() error { return ReadRange(ctx, i.Store, key, from, into) })
}

func (i *intercepted) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	ctx = storestall.WithSize(storestall.Track(ctx), size)
	ctx = storestall.WithObject(ctx, key)
	return i.around(ctx, RequestPut, func() error { return i.Store.Put(ctx, key, body, size) })
}

func (i *intercepted) Delete(ctx context.Context, keys []string) (errs []error) {
	err := i.around(ctx, RequestDelete, func() error {
		errs = i.Store.Delete(ctx, keys)
		return cmp.Or(errs...)
	})
	if errs == nil {
		return failAll(len(keys), err)
	}
	return errs
}

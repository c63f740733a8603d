// Package storestall tells the sender of a request to the object store that one of its attempts made no progress. The stores'
// libraries repeat such an attempt, so the request's result does not show it. A sender can also ask for more patience,
// and note the size and the object of its transfer.
package storestall

import (
	"context"
	"sync/atomic"
	"time"
)

type key struct{}

func lastOf(ctx context.Context) *atomic.Pointer[time.Time] {
	last, _ := ctx.Value(key{}).(*atomic.Pointer[time.Time]) // nil without Track
	return last
}

// Track returns a context for one request, which remembers its stalls.
func Track(ctx context.Context) context.Context {
	if lastOf(ctx) != nil {
		return ctx
	}
	return context.WithValue(ctx, key{}, new(atomic.Pointer[time.Time]))
}

// Note records that an attempt was just given up.
func Note(ctx context.Context) {
	if last := lastOf(ctx); last != nil {
		last.Store(new(time.Now()))
	}
}

// Within reports whether an attempt was given up in the last period.
func Within(ctx context.Context, period time.Duration) bool {
	last := lastOf(ctx)
	if last == nil {
		return false
	}
	at := last.Load()
	return at != nil && time.Since(*at) < period
}

type toleranceKey struct{}

// Tolerate returns a context whose requests may be without progress for at least that long.
func Tolerate(ctx context.Context, silence time.Duration) context.Context {
	if silence == 0 {
		return ctx
	}
	return context.WithValue(ctx, toleranceKey{}, silence)
}

// Tolerance is what Tolerate has set, or 0.
func Tolerance(ctx context.Context) time.Duration {
	silence, _ := ctx.Value(toleranceKey{}).(time.Duration) // 0 without Tolerate
	return silence
}

type sizeKey struct{}

// WithSize returns a context for a transfer of so many bytes.
func WithSize(ctx context.Context, size int64) context.Context {
	return context.WithValue(ctx, sizeKey{}, size)
}

// Size is what WithSize has set, or 0.
func Size(ctx context.Context) int64 {
	size, _ := ctx.Value(sizeKey{}).(int64) // 0 without WithSize
	return size
}

type objectKey struct{}

// WithObject returns a context for the upload of the object with that key.
func WithObject(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, objectKey{}, name)
}

// Object is what WithObject has set, or empty.
func Object(ctx context.Context) string {
	name, _ := ctx.Value(objectKey{}).(string) // empty without WithObject
	return name
}

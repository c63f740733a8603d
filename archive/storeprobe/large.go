package storeprobe

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/cpnode/cpnode/objectstore"
)

// LargeBytes is the size of an ordinary object of records. A proxy that limits bodies may pass only smaller ones.
const LargeBytes = 4 << 20

// ErrWrongBytes is returned by Verify.
var ErrWrongBytes = errors.New("the response differs from the bytes that were uploaded")

// contentOf is the same each time, so a cache that keeps an earlier probe does no harm.
func contentOf(size int64) []byte {
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content) // it never fails
	return content
}

// Put puts a probe of that size. The caller must Remove it, also after an error, since the store may have got all of it.
func Put(ctx context.Context, objects objectstore.Store, key string, size int64, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return objects.Put(ctx, key, bytes.NewReader(contentOf(size)), size)
}

// Verify reads the object of Put as consumers read, and compares its content.
func Verify(ctx context.Context, objects objectstore.Store, key string, size int64, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	content, err := objectstore.GetRange(ctx, objects, key, 0, size)
	if err == nil && !bytes.Equal(content, contentOf(size)) {
		return ErrWrongBytes
	}
	return err
}

// Remove deletes probes. It also runs when ctx has ended, but then waits only briefly.
func Remove(ctx context.Context, objects objectstore.Store, keys ...string) {
	deleting, cancel := context.WithTimeout(context.WithoutCancel(ctx), RequestTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(time.Second, cancel) })()
	objects.Delete(deleting, keys) // if that fails, a later probe replaces the objects
}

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

var errWrongBytes = errors.New("the response has other bytes than were put")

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
		return errWrongBytes
	}
	return err
}

// Remove deletes a probe. It also runs when the process stops, so it waits only briefly.
func Remove(ctx context.Context, objects objectstore.Store, key string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	objects.Delete(ctx, []string{key}) // if that fails, the next probe replaces the object
}

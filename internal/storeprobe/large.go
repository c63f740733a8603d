package storeprobe

import (
	"bytes"
	"context"
	"time"

	"github.com/cpnode/cpnode/objectstore"
)

// LargeBytes is the size of an ordinary object of records. A proxy that limits bodies may pass only smaller ones.
const LargeBytes = 4 << 20

// PutLarge puts an object of LargeBytes. The caller must Remove it, also after an error, since the store may have got all of it.
func PutLarge(ctx context.Context, objects objectstore.Store, key string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return objects.Put(ctx, key, bytes.NewReader(make([]byte, LargeBytes)), LargeBytes)
}

// GetLarge reads the object of PutLarge as consumers read.
func GetLarge(ctx context.Context, objects objectstore.Store, key string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return objectstore.ReadRange(ctx, objects, key, 0, make([]byte, LargeBytes))
}

// Remove deletes a probe. It also runs when the process stops, so it waits only briefly.
func Remove(ctx context.Context, objects objectstore.Store, key string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	objects.Delete(ctx, []string{key}) // if that fails, the next probe replaces the object
}

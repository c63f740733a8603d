package simbucket

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/objectstore"
)

// Replica has a bucket's objects as of one moment. Nothing that is written to either reaches the other.
type Replica struct {
	of      *Bucket
	objects *objectstore.Memory

	mu           sync.Mutex
	uploads      []string
	firstUploads map[*Path]time.Time
}

// Replicate copies the bucket, which takes no time.
func (b *Bucket) Replicate(ctx context.Context) (*Replica, error) {
	r := &Replica{of: b, objects: objectstore.NewMemory(nil), firstUploads: map[*Path]time.Time{}}
	var failed error
	err := b.objects.List(ctx, "", "", func(o objectstore.Object) bool {
		failed = copyObject(ctx, b.objects, r.objects, o.Key)
		return failed == nil
	})
	return r, errors.Join(err, failed)
}

// Forward makes the bucket and the replica serve GET and HEAD of a missing object from each other until end is called, as MinIO does.
// Listings are not forwarded.
func (r *Replica) Forward() (end func()) {
	r.of.forwardsTo.Store(r)
	return func() { r.of.forwardsTo.Store(nil) }
}

// withForwarding returns the store that a request to own sees. own has the objects of the bucket or of its replica.
func (b *Bucket) withForwarding(own objectstore.Store) objectstore.Store {
	r := b.forwardsTo.Load()
	switch {
	case r == nil:
		return own
	case own == r.objects:
		return forwarding{own, b.objects, b}
	}
	return forwarding{own, r.objects, b}
}

// forwarding is a store that reads its missing objects from another.
type forwarding struct {
	objectstore.Store
	other  objectstore.Store
	bucket *Bucket
}

func (f forwarding) holder(ctx context.Context, key string) objectstore.Store {
	_, err := f.Store.Stat(ctx, key)
	// MinIO replicates deletions. The keys of probes are reused, so an earlier deletion says nothing about them.
	isDeleted := f.bucket.WasDeleted(key) && !strings.HasPrefix(key, storeprobe.Prefix)
	if errors.Is(err, objectstore.ErrNotFound) && !isDeleted {
		return f.other
	}
	return f.Store
}

func (f forwarding) Stat(ctx context.Context, key string) (objectstore.Object, error) {
	return f.holder(ctx, key).Stat(ctx, key)
}

func (f forwarding) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	return f.holder(ctx, key).Get(ctx, key)
}

// copyObject skips an object that is missing.
func copyObject(ctx context.Context, from, to objectstore.Store, key string) error {
	body, err := from.Get(ctx, key)
	if errors.Is(err, objectstore.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	defer body.Close()
	content, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	return to.Put(ctx, key, bytes.NewReader(content), int64(len(content)))
}

func (r *Replica) put(ctx context.Context, through *Path, key string, content []byte) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !strings.HasPrefix(key, storeprobe.Prefix) {
		r.uploads = append(r.uploads, key)
		if r.firstUploads[through].IsZero() {
			r.firstUploads[through] = time.Now()
		}
	}
	return r.objects.Put(ctx, key, bytes.NewReader(content), int64(len(content)))
}

// FirstUpload is when a path first carried anything but a probe to the replica, or zero.
func (r *Replica) FirstUpload(through *Path) time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.firstUploads[through]
}

// Uploads returns the keys that have been put, without those of probes.
func (r *Replica) Uploads() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.uploads[:len(r.uploads):len(r.uploads)]
}

// CopyBack copies objects to the bucket, as an operator would.
func (r *Replica) CopyBack(ctx context.Context, keys []string) error {
	for _, key := range keys {
		if err := copyObject(ctx, r.objects, r.of.objects, key); err != nil {
			return err
		}
		r.of.notePut(key)
	}
	return nil
}

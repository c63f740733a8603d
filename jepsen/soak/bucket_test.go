//go:build long

package soak

import (
	"context"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/cpnode/cpnode/objectstore"
)

// bucket is an object store in memory that counts its requests.
type bucket struct {
	// Store serves the test's own requests, which are not counted.
	objectstore.Store
	name string

	mu       sync.Mutex
	requests sample // since the last call of takeRequests
}

func newBucket(name string) *bucket {
	return &bucket{Store: objectstore.NewMemory(nil), name: name, requests: sample{}}
}

var fixedName = regexp.MustCompile(`^[a-z_-]+$`)

// kindOf returns the directories of a key whose names are fixed, such as "tables/metadata". Each kind is measured separately, so that a
// leak of one kind is not lost in the fluctuation of another.
func kindOf(key string) string {
	parts := strings.Split(key, "/")
	directories := slices.DeleteFunc(parts[:len(parts)-1], func(part string) bool { return !fixedName.MatchString(part) })
	return "/" + strings.Join(directories, "/")
}

func (b *bucket) count(method, key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requests[method+" requests to "+b.name+kindOf(key)]++
}

func (b *bucket) takeRequests(into sample) {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.Copy(into, b.requests)
	clear(b.requests)
}

func (b *bucket) countObjects(ctx context.Context, into sample) error {
	return b.Store.List(ctx, "", "", func(o objectstore.Object) bool {
		into["objects in "+b.name+kindOf(o.Key)]++
		return true
	})
}

func (b *bucket) List(ctx context.Context, prefix, after string, fn func(objectstore.Object) bool) error {
	b.count("LIST", prefix)
	return b.Store.List(ctx, prefix, after, fn)
}

func (b *bucket) Stat(ctx context.Context, key string) (objectstore.Object, error) {
	b.count("HEAD", key)
	return b.Store.Stat(ctx, key)
}

func (b *bucket) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	b.count("GET", key)
	return b.Store.Get(ctx, key)
}

func (b *bucket) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	b.count("PUT", key)
	return b.Store.Put(ctx, key, body, size)
}

func (b *bucket) Delete(ctx context.Context, keys []string) []error {
	b.count("DELETE", "")
	return b.Store.Delete(ctx, keys)
}

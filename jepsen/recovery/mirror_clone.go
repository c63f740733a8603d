package recovery

import (
	"bytes"
	"context"
	"io"
	"maps"
	"os"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/test/framework/must"
)

// clone is a store in a directory, with what a bucket held at one moment.
type clone struct {
	objects objectstore.Store
	flags   []string
	dir     string
}

func newClone(t *runner.Testbed, name string) *clone {
	c := &clone{dir: t.Path(name)}
	must.Do(os.Mkdir(c.dir, 0o700))
	c.objects = must.Get(objectstore.OpenDirectory(c.dir))
	t.Defer(c.objects.Close)
	c.flags = []string{"--object.store.type", objectstore.TypeDirectory, "--object.store.directory", c.dir}
	return c
}

// update reads what has changed, until two listings in a row are equal. So the bucket's writers must soon rest.
func (c *clone) update(ctx context.Context, from *bucket) {
	must.Retry(ctx, "a bucket that does not change", func() {
		wanted := sizesIn(ctx, from.objects)
		missing := maps.Clone(wanted)
		for key, size := range sizesIn(ctx, c.objects) {
			if wantedSize, isWanted := wanted[key]; isWanted && wantedSize == size {
				delete(missing, key)
			} else {
				must.Do(os.Remove(filepath.Join(c.dir, key)))
			}
		}
		inParallel(missing, func(key string) { c.fetch(ctx, from, key) })
		must.Hold(maps.Equal(wanted, sizesIn(ctx, from.objects)), "two listings differ")
	})
}

// fetch writes the file itself, because a put would wait for the disk.
func (c *clone) fetch(ctx context.Context, from *bucket, key string) {
	body := must.Get(from.objects.Get(ctx, key))
	defer body.Close()
	path := filepath.Join(c.dir, key)
	must.Do(os.MkdirAll(filepath.Dir(path), 0o700))
	must.Do(os.WriteFile(path, must.Get(io.ReadAll(body)), 0o600))
}

func (c *clone) putInto(ctx context.Context, b *bucket) {
	inParallel(sizesIn(ctx, c.objects), func(key string) {
		content := must.Get(os.ReadFile(filepath.Join(c.dir, key)))
		must.Do(b.objects.Put(ctx, key, bytes.NewReader(content), int64(len(content))))
	})
}

func inParallel(objects map[string]int64, step func(key string)) {
	const concurrentRequests = 32
	var group errgroup.Group
	group.SetLimit(concurrentRequests)
	for key := range objects {
		group.Go(func() error { return must.Try(func() { step(key) }) })
	}
	must.Do(group.Wait())
}

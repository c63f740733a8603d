package layout

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/objectstore"
)

const (
	// RequestTimeout is the timeout of a request, plus one second for every timeoutBytes of the body. The minimum rate is deliberately low:
	// a segment that times out is uploaded again with more entries, so the archive would never catch up on a slower link. The store clients
	// abort a request that makes no progress much sooner.
	RequestTimeout = 10 * time.Second
	timeoutBytes   = 16 << 10
	// ListTimeout is the timeout of a whole listing, which may have hundreds of pages.
	ListTimeout = 2 * time.Minute
	// MaxNoteBytes limits the size of the small JSON objects: claims, manifests and ended markers.
	MaxNoteBytes = 4 << 10
	deleteBatch  = 1000
)

// Bucket wraps an object store with timeouts, size limits, and errors that include the key.
type Bucket struct{ Objects objectstore.Store }

func withTimeout(ctx context.Context, size int64) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, RequestTimeout+time.Duration(size/timeoutBytes)*time.Second)
}

// Put stores an object.
func (b Bucket) Put(ctx context.Context, key string, content []byte) error {
	return b.putFrom(ctx, key, bytes.NewReader(content), int64(len(content)))
}

// putFrom uploads size bytes from body, with a timeout that grows with the size.
func (b Bucket) putFrom(ctx context.Context, key string, body io.Reader, size int64) error {
	ctx, cancel := withTimeout(ctx, size)
	defer cancel()
	if err := b.Objects.Put(ctx, key, body, size); err != nil {
		return fmt.Errorf("put %s: %w", key, err)
	}
	return nil
}

// Get downloads an object of at most limit bytes. A larger or persistently unreadable object yields ErrDamaged.
func (b Bucket) Get(ctx context.Context, key string, limit int64) ([]byte, error) {
	content, err := b.get(ctx, key, limit)
	return content, cmp.Or(b.diagnose(ctx, key, err), err)
}

// diagnose decides, with walk.Diagnose, whether a download failed with err because of the object itself, rather than an outage of the
// store. If so, the result is ErrDamaged or ErrInaccessible, and otherwise nil.
func (b Bucket) diagnose(ctx context.Context, key string, err error) error {
	problem := walk.Diagnose(ctx, b.Objects, key, err)
	switch {
	case problem.Kind != walk.Unreadable:
		return nil
	case problem.IsInaccessible():
		return fmt.Errorf("%s %w: %w", key, ErrInaccessible, err)
	}
	return fmt.Errorf("%s %w: it %s", key, ErrDamaged, problem.Text)
}

// get is like Get, but does not diagnose a failed download.
func (b Bucket) get(ctx context.Context, key string, limit int64) ([]byte, error) {
	content := bytes.NewBuffer(make([]byte, 0, limit+bytes.MinRead))
	if _, err := b.getInto(ctx, key, limit, content); err != nil {
		return nil, err
	}
	return content.Bytes(), nil
}

// getInto downloads an object into w, and returns the object's size. The error is ErrDamaged if the object is larger than limit, or fails
// the store's checksum. In the second case, size is the number of bytes received.
func (b Bucket) getInto(ctx context.Context, key string, limit int64, w io.Writer) (size int64, _ error) {
	ctx, cancel := withTimeout(ctx, limit)
	defer cancel()
	body, err := b.Objects.Get(ctx, key)
	if err != nil {
		return 0, fmt.Errorf("get %s: %w", key, err)
	}
	defer body.Close()
	switch size, err = io.Copy(w, io.LimitReader(body, limit+1)); {
	case errors.Is(err, objectstore.ErrChecksum):
		return size, fmt.Errorf("%s %w: %w", key, ErrDamaged, err)
	case err != nil:
		return 0, fmt.Errorf("get %s: %w", key, err)
	case size > limit:
		return 0, fmt.Errorf("%s %w: it is larger than %d bytes", key, ErrDamaged, limit)
	}
	return size, nil
}

// Stat returns the metadata of an object.
func (b Bucket) Stat(ctx context.Context, key string) (objectstore.Object, error) {
	ctx, cancel := withTimeout(ctx, 0)
	defer cancel()
	o, err := b.Objects.Stat(ctx, key)
	if err != nil {
		return o, fmt.Errorf("look up %s: %w", key, err)
	}
	return o, nil
}

// PutJSON stores a small object.
func (b Bucket) PutJSON(ctx context.Context, key string, value any) error {
	content, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return b.Put(ctx, key, append(content, '\n'))
}

// GetJSON reads a small object into value.
func (b Bucket) GetJSON(ctx context.Context, key string, value any) error {
	err := b.getJSON(ctx, key, value)
	return cmp.Or(b.diagnose(ctx, key, err), err)
}

// getJSON is like GetJSON, but does not diagnose a failed download.
func (b Bucket) getJSON(ctx context.Context, key string, value any) error {
	content, err := b.get(ctx, key, MaxNoteBytes)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(content, value); err != nil {
		return fmt.Errorf("%s %w: %w", key, ErrDamaged, err)
	}
	return nil
}

// List calls fn for each object under prefix, in key order. name is the key without the prefix. List sorts the keys itself, because
// some services, such as S3 Express, do not.
func (b Bucket) List(ctx context.Context, prefix string, timeout time.Duration, fn func(name string, o objectstore.Object)) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var listed []objectstore.Object
	err := b.Objects.List(ctx, prefix, "", func(o objectstore.Object) bool {
		listed = append(listed, o)
		return true
	})
	if err != nil {
		return fmt.Errorf("list %s: %w", prefix, err)
	}
	slices.SortFunc(listed, func(x, y objectstore.Object) int { return strings.Compare(x.Key, y.Key) })
	for _, o := range slices.CompactFunc(listed, func(x, y objectstore.Object) bool { return x.Key == y.Key }) {
		if name, ok := strings.CutPrefix(o.Key, prefix); ok {
			fn(name, o)
		}
	}
	return nil
}

// Delete deletes objects in the order of keys, and stops at the first batch with a failure.
func (b Bucket) Delete(ctx context.Context, keys ...string) error {
	_, err := b.deleteExcept(ctx, keys, func(error) bool { return false })
	return err
}

// DeleteUnretained is like Delete, but skips objects that the store's retention policy still protects. The result is the number of deleted
// objects.
func (b Bucket) DeleteUnretained(ctx context.Context, keys ...string) (int64, error) {
	return b.deleteExcept(ctx, keys, walk.IsRetained)
}

// deleteExcept deletes objects in batches, and ignores the errors for which mayStay returns true.
func (b Bucket) deleteExcept(ctx context.Context, keys []string, mayStay func(error) bool) (deleted int64, _ error) {
	for batch := range slices.Chunk(keys, deleteBatch) {
		bounded, cancel := context.WithTimeout(ctx, time.Minute)
		errs := b.Objects.Delete(bounded, batch)
		cancel()
		for i, err := range errs {
			if err == nil {
				deleted++
			} else if !mayStay(err) {
				return deleted, fmt.Errorf("delete %s: %w", batch[i], err)
			}
		}
	}
	return deleted, nil
}

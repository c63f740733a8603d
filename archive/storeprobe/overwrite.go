package storeprobe

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/objectstore"
)

// overwriteBytes is more than a server is likely to buffer before it opens the object.
const overwriteBytes = 1 << 20

// ErrNotAtomic is returned by BreakOffOverwrite for a store that has lost or changed the object.
var ErrNotAtomic = errors.New("an interrupted overwrite has corrupted the existing object")

var errBrokenOff = errors.New("the upload was interrupted on purpose")

// Settle gives a server time to act on what it has received. No response tells when it has.
func Settle(ctx context.Context) {
	select {
	case <-time.After(time.Second):
	case <-ctx.Done():
	}
}

// BreakOffOverwrite puts an object, cancels a second upload to its key halfway, and verifies that the object is still whole. For a
// store behind HTTP, it calls settle before and after it cancels. An error other than ErrNotAtomic leaves the result unknown.
func BreakOffOverwrite(ctx context.Context, objects objectstore.Store, settle func(context.Context)) error {
	key := Prefix + rand.Text()
	defer Remove(ctx, objects, key)
	if err := Put(ctx, objects, key, overwriteBytes, RequestTimeout); err != nil {
		return err
	}

	uploading, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	// The zeros differ from the object, which exposes a store that writes over it without truncating it.
	body := &brokenBody{content: bytes.NewReader(make([]byte, overwriteBytes))}
	body.breakOff = func() {
		if body.isOnTheWire.Load() {
			settle(uploading)
		}
		body.isBrokenOff.Store(true)
		cancel() // otherwise the store's library would repeat the upload
	}
	trace := &httptrace.ClientTrace{WroteHeaders: func() { body.isOnTheWire.Store(true) }}
	err := objects.Put(httptrace.WithClientTrace(uploading, trace), key, body, overwriteBytes)
	if !body.isBrokenOff.Load() {
		return cmp.Or(err, errors.New("the upload ended before it could be interrupted"))
	}
	if body.isOnTheWire.Load() {
		settle(ctx)
	}

	err = Verify(ctx, objects, key, overwriteBytes, RequestTimeout)
	isDamaged := errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrShort) || errors.Is(err, ErrWrongBytes)
	if isDamaged {
		return fmt.Errorf("%w (%w)", ErrNotAtomic, err)
	}
	return err
}

// brokenBody fails in the middle of its transfer. A store behind HTTP uses ReadAt, first for a checksum, which must get all of the
// content, and then for the request. A local store uses Read.
type brokenBody struct {
	content     *bytes.Reader // not embedded, because its WriteTo would bypass Read
	breakOff    func()
	isOnTheWire atomic.Bool // the headers of a request have been written
	isBrokenOff atomic.Bool
}

func (b *brokenBody) Seek(offset int64, whence int) (int64, error) {
	return b.content.Seek(offset, whence)
}

func (b *brokenBody) Read(p []byte) (int, error) {
	n, err := b.readFirstHalf(p, b.content.Size()-int64(b.content.Len()))
	_, _ = b.content.Seek(int64(n), io.SeekCurrent) // it fails only for a negative position
	return n, err
}

func (b *brokenBody) ReadAt(p []byte, offset int64) (int, error) {
	if !b.isOnTheWire.Load() {
		return b.content.ReadAt(p, offset)
	}
	return b.readFirstHalf(p, offset)
}

// readFirstHalf fails every read that would reach the content's end, however large the caller's buffer is.
func (b *brokenBody) readFirstHalf(p []byte, offset int64) (int, error) {
	if offset >= b.content.Size()/2 || offset+int64(len(p)) >= b.content.Size() {
		b.breakOff()
		return 0, errBrokenOff
	}
	return b.content.ReadAt(p, offset)
}

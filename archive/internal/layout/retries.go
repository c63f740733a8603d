package layout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/objectstore"
)

const (
	getAttempts = 4
	putAttempts = 3
)

var requestBackoff = backoff.Policy{First: 150 * time.Millisecond, Max: time.Second}

// retry repeats a failed request, up to the given number of attempts, so that a single failure among thousands of requests does not abort a
// restore, a base or a transfer. A missing, corrupt or inaccessible object is not retried. A checksum mismatch is retried, because the
// bytes may have been corrupted in transit. Mismatches are counted separately from failed requests, so that a single corrupt download after
// an outage is not mistaken for a corrupt object.
func retry(ctx context.Context, attempts int, request func() error) error {
	var failed, corrupt int
	for {
		err := request()
		switch {
		case errors.Is(err, objectstore.ErrChecksum), errors.Is(err, ErrFailsOwnChecksum):
			corrupt++
		case err == nil, IsLost(err), errors.Is(err, ErrInaccessible):
			return err
		default:
			failed++
		}
		if failed == attempts || corrupt == attempts {
			return err
		}
		if interrupted := requestBackoff.Wait(ctx, failed+corrupt-1); interrupted != nil {
			if corrupt > 0 { // too few downloads to conclude that the object is corrupt
				return interrupted
			}
			return err
		}
	}
}

// retryDownload calls download, and retries failures. When walk.IsDiagnosisDue says so, normally after the last attempt, retryDownload
// diagnoses the failure, and returns ErrDamaged or ErrInaccessible if the object itself is the cause.
func (b Bucket) retryDownload(ctx context.Context, key string, download func() error) error {
	failures := 0
	return retry(ctx, getAttempts, func() error {
		err := download()
		if err == nil || IsLost(err) || errors.Is(err, ErrFailsOwnChecksum) {
			return err
		}
		failures++
		if !walk.IsDiagnosisDue(err, failures, getAttempts) {
			return err
		}
		return cmp.Or(b.diagnose(ctx, key, err), err)
	})
}

// GetWithRetries is like Get, but retries a failed request.
func (b Bucket) GetWithRetries(ctx context.Context, key string, limit int64) (content []byte, err error) {
	err = b.retryDownload(ctx, key, func() error {
		content, err = b.get(ctx, key, limit)
		return err
	})
	return content, err
}

// PutWithRetries is like Put, but retries a failed request.
func (b Bucket) PutWithRetries(ctx context.Context, key string, content []byte) error {
	return retry(ctx, putAttempts, func() error { return b.Put(ctx, key, content) })
}

// Download writes an object to the beginning of a file, and calls check to verify the content. The error is ErrDamaged if the object has
// the wrong size, and ErrFailsOwnChecksum if check returns that error for each of several downloads.
func (b Bucket) Download(ctx context.Context, key string, size int64, file io.WriterAt, check func() error) error {
	return b.retryDownload(ctx, key, func() error {
		found, err := b.getInto(ctx, key, size, io.NewOffsetWriter(file, 0))
		if err == nil && found < size {
			return fmt.Errorf("%s %w: it has %d of %d bytes", key, ErrDamaged, found, size)
		}
		if found == size { // the content's own checksums are more precise than the store's checksum
			return cmp.Or(check(), err)
		}
		return err
	})
}

// Upload stores the first size bytes of a file as an object, with retries.
func (b Bucket) Upload(ctx context.Context, key string, size int64, file io.ReaderAt) error {
	return retry(ctx, putAttempts, func() error { return b.putFrom(ctx, key, io.NewSectionReader(file, 0, size), size) })
}

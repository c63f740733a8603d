package objectstore

import (
	"context"
	"fmt"
	"io"
	"math"
)

// GetRange returns the bytes [from, from+size) of an object. Its errors are those of ReadRange.
func GetRange(ctx context.Context, s Store, key string, from, size int64) ([]byte, error) {
	if err := checkRange(key, from, size); err != nil {
		return nil, err
	}
	content := make([]byte, size)
	if err := ReadRange(ctx, s, key, from, content); err != nil {
		return nil, err
	}
	return content, nil
}

// ReadRange fills into with the bytes of an object that begin at from. The error wraps
// ErrNotFound if there is no such object, and ErrShort if it ends too early; after any error the
// content of into is undefined. Nothing writes to into once ReadRange has returned.
//
// On S3 it is one request: the caller retries a transient failure.
func ReadRange(ctx context.Context, s Store, key string, from int64, into []byte) error {
	if err := checkRange(key, from, int64(len(into))); err != nil {
		return err
	}
	if r, ok := s.(rangeReader); ok {
		return r.readRange(ctx, key, from, into)
	}
	body, err := s.Get(ctx, key)
	if err != nil {
		return err
	}
	defer body.Close()
	return rangeError(key, from, into, readAt(body, from, into))
}

// rangeReader is a store that supports range requests.
type rangeReader interface {
	readRange(ctx context.Context, key string, from int64, into []byte) error
}

func checkRange(key string, from, size int64) error {
	if from < 0 || size < 0 || size > math.MaxInt64-from {
		return fmt.Errorf("%q: invalid range of %d bytes at offset %d", key, size, from)
	}
	return nil
}

func rangeError(key string, from int64, into []byte, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%q: reading %d bytes at offset %d: %w", key, len(into), from, err)
}

// readAt skips a number of bytes of body and fills into. Only a clean EOF is ErrShort: io.ReadFull would not
// distinguish it from a broken connection.
func readAt(body io.Reader, skip int64, into []byte) (err error) {
	if seeker, ok := body.(io.Seeker); ok {
		_, err = seeker.Seek(skip, io.SeekStart)
	} else if skip > 0 {
		_, err = io.CopyN(io.Discard, body, skip)
	}
	for err == nil && len(into) > 0 {
		var n int
		n, err = body.Read(into)
		into = into[n:]
	}
	switch {
	case len(into) == 0:
		return nil
	case err == io.EOF: //nolint:errorlint // a wrapped EOF is a connection's, not the object's
		return ErrShort
	}
	return err
}

func (l *Lazy) readRange(ctx context.Context, key string, from int64, into []byte) error {
	s, err := l.get(ctx)
	if err != nil {
		return err
	}
	return ReadRange(ctx, s, key, from, into)
}

func (p *prefixed) readRange(ctx context.Context, key string, from int64, into []byte) error {
	return ReadRange(ctx, p.whole, p.prefix+key, from, into)
}

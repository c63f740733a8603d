package objectstore

import (
	"context"
	"fmt"
	"math"

	"github.com/cpnode/cpnode/objectstore/internal/remote"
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
// On a bucket it is one request: the caller retries a transient failure.
func ReadRange(ctx context.Context, s Store, key string, from int64, into []byte) error {
	if err := checkRange(key, from, int64(len(into))); err != nil {
		return err
	}
	if r, ok := s.(rangeReader); ok {
		return r.readRange(ctx, key, from, into)
	}
	if r, ok := s.(remote.RangeReader); ok {
		if len(into) == 0 {
			return nil
		}
		return rangeError(key, from, into, r.FillRange(ctx, key, from, into))
	}
	body, err := s.Get(ctx, key)
	if err != nil {
		return err
	}
	defer body.Close()
	return rangeError(key, from, into, remote.ReadAt(body, from, into))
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

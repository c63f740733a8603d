package walk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/storeio/storestall"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

const segmentKey = ops.ArchivePrefix + "cluster/segments/1"

func failure(cause objectstore.Cause) error {
	return &objectstore.Error{Cause: cause, Err: errors.New(string(cause))}
}

var (
	errHangs    = errors.New("the request hangs")
	errSlowDown = failure(objectstore.CauseThrottled)
	errInternal = failure(objectstore.CauseUnavailable)
	errKey      = failure(objectstore.CauseEncryption)
	errDenied   = failure(objectstore.CauseDenied)
)

// fault decides about a request for a span of an object, which is empty for HEAD. The result is how many bytes are sent before the error.
type fault func(key string, s span) (sent int64, _ error)

// corrupt fails the requests that touch some bytes of the objects.
func corrupt(bad span, err error, keys ...string) fault {
	return func(key string, s span) (int64, error) {
		if strings.Contains(strings.Join(keys, " "), key) && s.from < bad.to && s.to > bad.from {
			return max(bad.from-s.from, 0), err
		}
		return 0, nil
	}
}

// failing fails all requests for the objects that a function selects.
func failing(err error, isAffected func(key string) bool) fault {
	return func(key string, _ span) (int64, error) {
		if isAffected(key) {
			return 0, err
		}
		return 0, nil
	}
}

// faultyStore is a store in memory with a latency and a fault.
type faultyStore struct {
	objectstore.Store
	t               *testing.T
	fault           fault
	latency         func(key string) time.Duration
	unlistable      string // a listing that includes this key hangs
	content         map[string][]byte
	requests, bytes atomic.Int64
}

func newFaultyStore(t *testing.T) *faultyStore {
	latency := func(string) time.Duration { return 20 * time.Millisecond }
	return &faultyStore{Store: objectstore.NewMemory(nil), t: t, latency: latency, content: map[string][]byte{}}
}

func keyOf(process, sequence int) string { return fmt.Sprintf("cluster/%d/%010d", process, sequence) }

// add puts an object that is newer than all others.
func (s *faultyStore) add(key string, size int64) {
	time.Sleep(time.Second)
	s.content[key] = make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(s.content[key])
	require.NoError(s.t, s.Put(s.t.Context(), key, bytes.NewReader(s.content[key]), size))
}

func (s *faultyStore) need(key string) Need { return Need{Key: key, Size: int64(len(s.content[key]))} }

// respond returns the bytes that are sent, and the error that follows them.
func (s *faultyStore) respond(ctx context.Context, key string, wanted span) ([]byte, error) {
	s.requests.Add(1)
	if err := sleep.For(ctx, s.latency(key)); err != nil {
		return nil, err
	}
	sent, err := s.fault(key, wanted)
	if err == nil {
		sent = wanted.size()
	}
	s.bytes.Add(sent)
	if sent > 0 {
		storestall.ProgressOf(ctx).Note()
	}
	return s.content[key][wanted.from:][:sent], err
}

type hangingReader struct{ ctx context.Context }

func (r hangingReader) Read([]byte) (int, error) {
	<-r.ctx.Done()
	return 0, r.ctx.Err()
}

func hangIfDue(ctx context.Context, err error) error {
	if errors.Is(err, errHangs) {
		_, err = hangingReader{ctx}.Read(nil)
	}
	return err
}

func (s *faultyStore) List(ctx context.Context, prefix, after string, fn func(objectstore.Object) bool) error {
	if strings.HasPrefix(s.unlistable, prefix) && s.unlistable > after {
		return hangIfDue(ctx, errHangs)
	}
	return s.Store.List(ctx, prefix, after, fn)
}

func (s *faultyStore) Stat(ctx context.Context, key string) (objectstore.Object, error) {
	if _, err := s.respond(ctx, key, span{}); err != nil {
		return objectstore.Object{}, hangIfDue(ctx, err)
	}
	return s.Store.Stat(ctx, key)
}

func (s *faultyStore) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	sent, err := s.respond(ctx, key, span{0, s.need(key).Size})
	switch {
	case err == nil:
		return io.NopCloser(bytes.NewReader(sent)), nil
	case len(sent) == 0:
		return nil, hangIfDue(ctx, err)
	case errors.Is(err, errHangs):
		return io.NopCloser(io.MultiReader(bytes.NewReader(sent), hangingReader{ctx})), nil
	}
	return io.NopCloser(io.MultiReader(bytes.NewReader(sent), iotest.ErrReader(err))), nil
}

func (s *faultyStore) FillRange(ctx context.Context, key string, from int64, into []byte) error {
	sent, err := s.respond(ctx, key, span{from, from + int64(len(into))})
	copy(into, sent)
	return hangIfDue(ctx, err)
}

package objectstore_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/s3sim"
)

func TestS3ReusesAllConnections(t *testing.T) {
	t.Parallel()
	const atOnce, rounds = 300, 3
	server, s := openSimulated(t, s3sim.Config{})
	put(t, s, "a", string(make([]byte, 64<<10)))
	for range rounds {
		var arrived atomic.Int64
		all := make(chan struct{})
		server.SetHook(func(s3sim.Request) s3sim.Fault {
			if arrived.Add(1) == atOnce {
				close(all)
			}
			return s3sim.Fault{Stall: all}
		})
		var reads errgroup.Group
		for i := range int64(atOnce) {
			reads.Go(func() error { return objectstore.ReadRange(t.Context(), s, "a", i, make([]byte, 10_000)) })
		}
		require.NoError(t, reads.Wait())
	}
	stats := server.Stats()
	require.EqualValues(t, atOnce*rounds, stats.Gets)
	require.EqualValues(t, atOnce, stats.PeakGets)
	require.EqualValues(t, atOnce, stats.Connections)
}

func TestS3PutIsOneUnsignedRequest(t *testing.T) {
	t.Parallel()
	const size = 20 << 20 // minio-go splits from 16 MiB on
	server, _ := openSimulated(t, s3sim.Config{})
	config := server.S3Config()
	var signature atomic.Value
	config.Endpoint = before(t, config.Endpoint, func(_ http.ResponseWriter, r *http.Request) bool {
		signature.Store(r.Header.Get("X-Amz-Content-Sha256"))
		return false
	})
	s, err := objectstore.OpenS3(t.Context(), config)
	require.NoError(t, err)
	content := bytes.Repeat([]byte("0123456789"), size/10)
	require.NoError(t, s.Put(t.Context(), "a", bytes.NewReader(content), size))
	require.Equal(t, "UNSIGNED-PAYLOAD", signature.Load())
	require.Equal(t, s3sim.KeyStats{Puts: 1, PutBytes: size}, server.Stats().Keys["a"])
	require.True(t, string(content) == get(t, s, "a"))
}

func TestWrappedStoresReadOnlyTheRange(t *testing.T) {
	t.Parallel()
	server, s := openSimulated(t, s3sim.Config{})
	put(t, s, "in/a", "0123456789")
	server.Reset()
	lazy := objectstore.NewLazy(func(context.Context) (objectstore.Store, error) { return objectstore.WithPrefix(s, "in/"), nil })
	got, err := objectstore.GetRange(t.Context(), lazy, "a", 6, 3)
	require.NoError(t, err)
	require.Equal(t, "678", string(got))
	stats := server.Stats()
	require.Equal(t, map[string]s3sim.KeyStats{"in/a": {Gets: 1, GetBytes: 3}}, stats.Keys)
	require.Zero(t, stats.Heads)
}

// A local store's range must not cost by the bytes before it.
func TestLocalStoresSeek(t *testing.T) {
	t.Parallel()
	for _, s := range []objectstore.Store{objectstore.NewMemory(nil), openDirectory(t, t.TempDir())} {
		put(t, s, "a", "x")
		body, err := s.Get(t.Context(), "a")
		require.NoError(t, err)
		require.Implements(t, (*io.Seeker)(nil), body)
		require.NoError(t, body.Close())
	}
}

func TestS3RangeUnderFaults(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		fault s3sim.Fault
		want  string // in the error
	}{
		"range ignored": {fault: s3sim.Fault{IgnoreRange: true}},
		"short":         {s3sim.Fault{Short: true}, objectstore.ErrShort.Error()},
		"short, whole":  {s3sim.Fault{Short: true, IgnoreRange: true}, objectstore.ErrShort.Error()},
		"truncated":     {s3sim.Fault{Truncate: true}, "unexpected EOF"},
		"cut, whole":    {s3sim.Fault{Truncate: true, IgnoreRange: true}, "unexpected EOF"},
		"dropped":       {s3sim.Fault{Drop: true}, "EOF"},
		"failed":        {s3sim.Fault{Status: http.StatusInternalServerError}, "500"},
		"throttled":     {s3sim.Fault{Status: http.StatusServiceUnavailable}, "503"},
	} {
		t.Run(name, func(t *testing.T) {
			server, s := openSimulated(t, s3sim.Config{})
			put(t, s, "a", "0123456789")
			require.NoError(t, s.Close()) // net/http repeats a request that a reused connection drops
			server.SetHook(func(s3sim.Request) s3sim.Fault { return c.fault })
			got, err := objectstore.GetRange(t.Context(), s, "a", 4, 4)
			require.EqualValues(t, 1, server.Stats().Gets)
			if c.want == "" {
				require.NoError(t, err)
				require.Equal(t, "4567", string(got))
				return
			}
			require.ErrorContains(t, err, c.want)
			require.NotErrorIs(t, err, context.Canceled)
			if !c.fault.Short {
				require.NotErrorIs(t, err, objectstore.ErrShort)
			}
		})
	}
}

func TestS3StalledRangeEndsWithItsContext(t *testing.T) {
	t.Parallel()
	server, s := openSimulated(t, s3sim.Config{})
	server.SetHook(func(s3sim.Request) s3sim.Fault { return s3sim.Fault{Stall: make(chan struct{})} })
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	_, err := objectstore.GetRange(ctx, s, "a", 0, 1)
	require.ErrorIs(t, err, context.DeadlineExceeded)
}

func TestS3AnswersWithAnotherRange(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ contentRange, body, want string }{
		{"bytes 2-8/10", "2345678", ""},
		{"bytes 4-7/*", "4567", ""},
		{"bytes 0-3/10", "0123", "another range"},
		{"bytes 5-8/10", "5678", "another range"},
		{"bytes 4-5/10", "45", "another range"},
		{"bytes 4-5/6", "45", objectstore.ErrShort.Error()},
		{"bytes 4-7/10", "0123456789", "invalid Content-Range"},
		{"pages 1", "4567", "invalid Content-Range"},
		{"", "4567", "without Content-Range"},
	} {
		server, _ := openSimulated(t, s3sim.Config{})
		config := server.S3Config()
		config.Endpoint = before(t, config.Endpoint, func(w http.ResponseWriter, r *http.Request) bool {
			if r.Header.Get("Range") == "" {
				return false
			}
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			w.Header().Set("Content-Range", c.contentRange)
			w.WriteHeader(http.StatusPartialContent)
			_, _ = io.WriteString(w, c.body)
			return true
		})
		s, err := objectstore.OpenS3(t.Context(), config)
		require.NoError(t, err)
		got, err := objectstore.GetRange(t.Context(), s, "a", 4, 4)
		if c.want != "" {
			require.ErrorContains(t, err, c.want, c.contentRange)
			continue
		}
		require.NoError(t, err, c.contentRange)
		require.Equal(t, "4567", string(got))
	}
}

// BenchmarkS3 includes the CPU time of the endpoint, which runs in the same process.
func BenchmarkS3(b *testing.B) {
	const size = 8 << 20
	_, s := openSimulated(b, s3sim.Config{})
	content := make([]byte, size)
	b.Run("put", func(b *testing.B) {
		b.SetBytes(size)
		for b.Loop() {
			require.NoError(b, s.Put(b.Context(), "a", bytes.NewReader(content), size))
		}
	})
	b.Run("get", func(b *testing.B) {
		require.NoError(b, s.Put(b.Context(), "a", bytes.NewReader(content), size))
		b.SetBytes(size)
		for b.Loop() {
			require.NoError(b, objectstore.ReadRange(b.Context(), s, "a", 0, content))
		}
	})
}

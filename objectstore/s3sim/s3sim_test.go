package s3sim

import (
	"bytes"
	"context"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
)

// The tests of package objectstore run the stores' conformance suite and the faults of GETs here.

func start(t *testing.T, config Config) (*Server, objectstore.Store) {
	t.Helper()
	server, err := Start(config)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Close()) })
	store, err := objectstore.OpenS3(t.Context(), server.S3Config())
	require.NoError(t, err)
	return server, store
}

func TestStats(t *testing.T) {
	server, store := start(t, Config{})
	for _, key := range []string{"produced/1", "produced/2", "merged/1"} {
		require.NoError(t, store.Put(t.Context(), key, strings.NewReader("0123456789"), 10))
	}
	for _, key := range []string{"produced/1", "produced/1", "merged/1"} {
		require.NoError(t, objectstore.ReadRange(t.Context(), store, key, 2, make([]byte, 3)))
	}
	require.Equal(t, []error{nil}, store.Delete(t.Context(), []string{"produced/2"}))
	stats := server.Reset()
	require.EqualValues(t, 2, stats.ObjectsRead())
	require.Equal(t, Stats{Gets: 2, GetBytes: 6, Puts: 2, PutBytes: 20, Keys: map[string]KeyStats{
		"produced/1": {Gets: 2, GetBytes: 6, Puts: 1, PutBytes: 10}, "produced/2": {Puts: 1, PutBytes: 10},
	}}, stats.WithPrefix("produced/"))
	require.Equal(t, []int64{3, 9, 3, 30, 1}, []int64{stats.Gets, stats.GetBytes, stats.Puts, stats.PutBytes, stats.Deleted})
	require.Equal(t, Stats{Objects: 2, StoredBytes: 20, Keys: map[string]KeyStats{}}, server.Stats())
}

func TestLatency(t *testing.T) {
	latency := S3Latency()
	latency.TailShare = 0
	require.Equal(t, 130*time.Millisecond, latency.duration(latency.Get, 9e6))
	latency.TailShare = 1
	require.Equal(t, 600*time.Millisecond, latency.duration(latency.Put, 9e6))

	_, store := start(t, Config{Latency: Latency{Get: time.Hour}})
	require.NoError(t, store.Put(t.Context(), "a", strings.NewReader("x"), 1))
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, objectstore.ReadRange(ctx, store, "a", 0, make([]byte, 1)), context.DeadlineExceeded)
}

func TestAnOpenObjectOutlastsItsKey(t *testing.T) {
	server, store := start(t, Config{Directory: t.TempDir()})
	require.NoError(t, store.Put(t.Context(), "a", strings.NewReader("old"), 3))
	opened, err := server.bucket.open("a")
	require.NoError(t, err)
	defer opened.close()
	require.NoError(t, store.Put(t.Context(), "a", strings.NewReader("new"), 3))
	var content bytes.Buffer
	require.NoError(t, opened.writeRange(&content, 0, opened.size))
	require.Equal(t, "old", content.String())
}

// Released nodes sign their payload in chunks, and upload large objects in parts.
func TestSignedMultipartUpload(t *testing.T) {
	const partSize = 5 << 20
	dir := t.TempDir()
	server, store := start(t, Config{Directory: dir})
	config := server.S3Config()
	client, err := minio.New(strings.TrimPrefix(config.Endpoint, "http://"), &minio.Options{Creds: credentials.NewStaticV4(config.AccessKey, config.SecretKey, "")})
	require.NoError(t, err)
	content := bytes.Repeat([]byte("1234567"), 1<<20)
	size := int64(len(content))
	_, err = client.PutObject(t.Context(), config.Bucket, "a", bytes.NewReader(content), size, minio.PutObjectOptions{PartSize: partSize})
	require.NoError(t, err)
	require.Equal(t, KeyStats{Puts: 4, PutBytes: size}, server.Stats().Keys["a"])
	got, err := objectstore.GetRange(t.Context(), store, "a", 0, size)
	require.NoError(t, err)
	require.True(t, bytes.Equal(content, got))

	server.SetHook(func(Request) Fault { return Fault{Status: http.StatusForbidden} })
	require.Error(t, store.Put(t.Context(), "refused", strings.NewReader("x"), 1))
	require.NoError(t, server.Close())
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestCloseEndsStalledRequests(t *testing.T) {
	server, store := start(t, Config{})
	arrived, ended := make(chan struct{}), make(chan error)
	server.SetHook(func(Request) Fault {
		close(arrived)
		return Fault{Stall: make(chan struct{})}
	})
	go func() { ended <- objectstore.ReadRange(t.Context(), store, "a", 0, make([]byte, 1)) }()
	<-arrived
	require.NoError(t, server.Close())
	require.Error(t, <-ended)
}

package objectstore_test

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/objectstore"
)

// gateway is a proxy that can ignore the CRC32C header, as Ceph 16 does, and flip a bit of each upload.
type gateway struct {
	ignoresCRC, flips atomic.Bool
	uploads, withMD5  atomic.Int64
}

func openBehindGateway(t *testing.T) (*gateway, *objectstore.S3) {
	g := &gateway{}
	return g, mustOpenS3(t, intercepted(t, func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodPut {
			return false
		}
		g.uploads.Add(1)
		if r.Header.Get("Content-Md5") != "" {
			g.withMD5.Add(1)
		}
		if g.ignoresCRC.Load() {
			r.Header.Del("X-Amz-Checksum-Crc32c")
		}
		if g.flips.Load() {
			content, err := io.ReadAll(r.Body)
			assert.NoError(t, err)
			content[0] ^= 1
			r.Body = io.NopCloser(bytes.NewReader(content))
		}
		return false
	}))
}

func TestS3NeverConfirmsACorruptUpload(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ earlierUploads, earlierIgnoreCRC, ignoresCRC bool }{
		"first upload":                  {},
		"later upload":                  {earlierUploads: true},
		"first upload, CRC32C ignored":  {ignoresCRC: true},
		"later upload, CRC32C ignored":  {earlierUploads: true, earlierIgnoreCRC: true, ignoresCRC: true},
		"CRC32C is no longer supported": {earlierUploads: true, ignoresCRC: true},
	} {
		g, s := openBehindGateway(t)
		g.ignoresCRC.Store(c.earlierIgnoreCRC)
		if c.earlierUploads {
			put(t, s, "earlier", "content")
		}
		g.ignoresCRC.Store(c.ignoresCRC)
		g.flips.Store(true)
		require.Error(t, s.Put(t.Context(), "a", strings.NewReader("content"), 7), name)
		g.flips.Store(false)
		put(t, s, "a", "content")
		require.Equal(t, "content", get(t, s, "a"), name)
	}
}

func TestS3ComputesMD5OnlyUntilCRC32CIsConfirmed(t *testing.T) {
	t.Parallel()
	g, s := openBehindGateway(t)
	uploadThree := func(wantUploads, wantWithMD5 int64) {
		t.Helper()
		for range 3 {
			put(t, s, "a", "content")
		}
		require.Equal(t, wantUploads, g.uploads.Swap(0))
		require.Equal(t, wantWithMD5, g.withMD5.Swap(0))
	}
	uploadThree(3, 1)
	g.ignoresCRC.Store(true)
	uploadThree(4, 3)
	g.ignoresCRC.Store(false) // gateways of two versions may share the endpoint
	uploadThree(3, 3)
}

func TestS3ThatRejectsMD5GetsOnlyCRC32C(t *testing.T) {
	t.Parallel()
	var rejections atomic.Int64
	s := mustOpenS3(t, intercepted(t, func(w http.ResponseWriter, r *http.Request) bool {
		return r.Header.Get("Content-Md5") != "" && rejections.Add(1) > 0 && refuse(w, http.StatusBadRequest, "InvalidRequest")
	}))
	put(t, s, "a", "content")
	rejections.Store(0)
	put(t, s, "b", "content")
	require.Zero(t, rejections.Load())
}

func TestS3ThatRejectsChecksumHeadersCanBeReadWithoutAnUpload(t *testing.T) {
	t.Parallel()
	for status, code := range map[int]string{http.StatusBadRequest: "InvalidArgument", http.StatusNotImplemented: "NotImplemented"} {
		var rejections atomic.Int64
		config := intercepted(t, func(w http.ResponseWriter, r *http.Request) bool {
			hasHeader := r.Header.Get("X-Amz-Checksum-Mode")+r.Header.Get("X-Amz-Checksum-Crc32c") != ""
			return hasHeader && rejections.Add(1) > 0 && refuse(w, status, code)
		})
		put(t, mustOpenS3(t, config), "a", "content")
		reader := mustOpenS3(t, config)
		require.ErrorIs(t, download(t, reader, "missing"), objectstore.ErrNotFound)
		require.Equal(t, "content", get(t, reader, "a"))
		rejections.Store(0)
		require.Equal(t, "content", get(t, reader, "a"))
		require.Zero(t, rejections.Load())
	}
}

// AWS reports the type of a checksum, which would make minio-go return a mismatch as an error of its own.
func TestS3ReportsAMismatchOfAFullObjectChecksum(t *testing.T) {
	t.Parallel()
	for header, sum := range map[string]string{ // of 123456789
		"X-Amz-Checksum-Crc32c": "4waSgw==", "X-Amz-Checksum-Crc32": "y/Q5Jg==", "X-Amz-Checksum-Crc64nvme": "rosUhgp5mIg=",
	} {
		s := mustOpenS3(t, intercepted(t, func(w http.ResponseWriter, r *http.Request) bool {
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			w.Header().Set("X-Amz-Checksum-Type", "FULL_OBJECT")
			w.Header().Set(header, sum)
			_, _ = io.WriteString(w, strings.TrimPrefix(r.URL.Path, "/records/"))
			return true
		}))
		require.NoError(t, download(t, s, "123456789"), header)
		require.ErrorIs(t, download(t, s, "123456788"), objectstore.ErrChecksum, header)
	}
}

func TestWrongChecksumExposesAStoreThatVerifiesNone(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		checksum string
		ignored  []string
		want     storeprobe.ChecksumResult
	}{
		{"", nil, storeprobe.ChecksumVerified},
		{"", []string{"X-Amz-Checksum-Crc32c"}, storeprobe.ChecksumVerified},
		{"", []string{"X-Amz-Checksum-Crc32c", "Content-Md5"}, storeprobe.ChecksumUnverified},
		{objectstore.ChecksumNone, nil, storeprobe.ChecksumUnverified},
	} {
		config := intercepted(t, func(_ http.ResponseWriter, r *http.Request) bool {
			for _, header := range c.ignored {
				r.Header.Del(header)
			}
			return false
		})
		config.Checksum = c.checksum
		s := mustOpenS3(t, config)
		result, err := storeprobe.SendWrongChecksum(t.Context(), s)
		require.NoError(t, err)
		require.Equal(t, c.want, result, "%+v", c)
		require.Empty(t, list(t, s, "", "", 10))
	}
	result, err := storeprobe.SendWrongChecksum(t.Context(), openDirectory(t, t.TempDir()))
	require.NoError(t, err)
	require.Empty(t, result)
}

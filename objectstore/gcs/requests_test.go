package gcs_test

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
)

const itemJSON = `{"name":"a","size":"5000000000","updated":"2026-01-02T03:04:05.678Z"}`

// emulate opens a store on an emulator, which passes every request to handler, also the listing that opens the store.
func emulate(t *testing.T, path string, handler http.HandlerFunc) objectstore.Store {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	t.Setenv("STORAGE_EMULATOR_HOST", server.Listener.Addr().String()+path)
	return open(t, objectstore.Config{URL: "gs://records"})
}

type upload struct {
	Name, CRC32C string
	content      []byte
}

// readUpload parses a multipart upload, as the service does.
func readUpload(t *testing.T, r *http.Request) (u upload) {
	mediaType, parameters, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	assert.Equal(t, "multipart/related", mediaType)
	assert.Equal(t, "multipart", r.URL.Query().Get("uploadType"))
	parts := multipart.NewReader(r.Body, parameters["boundary"])
	next := func(contentType string) []byte {
		part, err := parts.NextPart()
		if !assert.NoError(t, err) {
			return nil
		}
		assert.Equal(t, contentType, part.Header.Get("Content-Type"))
		content, err := io.ReadAll(part)
		assert.NoError(t, err)
		return content
	}
	assert.NoError(t, json.Unmarshal(next("application/json"), &u))
	u.content = next("application/octet-stream")
	_, err := parts.NextPart()
	assert.Equal(t, io.EOF, err)
	return u
}

func checksum(content []byte) string {
	sum := crc32.Checksum(content, crc32.MakeTable(crc32.Castagnoli))
	return base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, sum))
}

func TestNamesAreEscaped(t *testing.T) {
	for key, escaped := range map[string]string{
		"a/b//c/":     "a%2Fb%2F%2Fc%2F",
		"../a":        "..%2Fa",
		"a b+c":       "a%20b%2Bc",
		"a?b#c%2F":    "a%3Fb%23c%252F",
		"$&,:;=@*":    "%24%26%2C%3A%3B%3D%40%2A",
		`"é"\{b}-_.~`: "%22%C3%A9%22%5C%7Bb%7D-_.~",
	} {
		s := open(t, mock(t, "valid", func(w http.ResponseWriter, r *http.Request) {
			path, _, _ := strings.Cut(r.RequestURI, "?")
			switch path {
			case "/upload/storage/v1/b/records/o":
				assert.Equal(t, key, readUpload(t, r).Name)
			case "/storage/v1/b/records/o":
				assert.Equal(t, key, r.URL.Query().Get("prefix"))
				assert.Equal(t, key+"1", r.URL.Query().Get("startOffset"))
			default:
				assert.Equal(t, "/storage/v1/b/records/o/"+escaped, path)
			}
			fmt.Fprint(w, itemJSON)
		}))
		for name, call := range calls {
			assert.NoError(t, call(t.Context(), s, key), "%s %s", name, key)
		}
	}
}

func TestRequestsToAnEmulator(t *testing.T) {
	requests := make(chan *http.Request, 1)
	s := emulate(t, "/base/", func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		requests <- r
		fmt.Fprint(w, itemJSON)
	})
	require.Equal(t, "1", (<-requests).URL.Query().Get("maxResults"))
	for name, want := range map[string]struct{ request, query string }{
		"list":   {"GET /base/storage/v1/b/records/o", "maxResults=1000&fields=nextPageToken,items(name,size,updated)"},
		"stat":   {"GET /base/storage/v1/b/records/o/a", "alt=json&fields=name,size,updated"},
		"get":    {"GET /base/storage/v1/b/records/o/a", "alt=media"},
		"range":  {"GET /base/storage/v1/b/records/o/a", "alt=media"},
		"put":    {"POST /upload/storage/v1/b/records/o", "uploadType=multipart&fields=name"},
		"delete": {"DELETE /base/storage/v1/b/records/o/a", ""},
	} {
		require.NoError(t, calls[name](t.Context(), s, "a"), name)
		r := <-requests
		assert.Equal(t, want.request, r.Method+" "+r.URL.Path)
		query, err := url.ParseQuery(want.query)
		require.NoError(t, err)
		assert.Subset(t, r.URL.Query(), query, name)
		assert.NotContains(t, r.URL.Query(), "kmsKeyName")
		assert.Empty(t, r.Header.Get("Authorization"), name)
		// Without this header the service decompresses an object that is stored with gzip, so ranges and whole reads agree.
		assert.Empty(t, r.Header.Get("Accept-Encoding"), name)
	}
}

func TestUploadsArriveWhole(t *testing.T) {
	for _, content := range [][]byte{{}, []byte("\r\n--\r\n\r\n"), bytes.Repeat([]byte("\x00\xffrecord"), 200_000)} {
		s := open(t, mock(t, "valid", func(w http.ResponseWriter, r *http.Request) {
			u := readUpload(t, r)
			assert.True(t, bytes.Equal(content, u.content), "%d bytes", len(content))
			assert.Equal(t, checksum(content), u.CRC32C)
			assert.Greater(t, r.ContentLength, int64(len(content)))
			fmt.Fprint(w, "{}")
		}))
		require.NoError(t, s.Put(t.Context(), "a", bytes.NewReader(content), int64(len(content))))
	}
}

func TestChecksumMismatchFailsThePut(t *testing.T) {
	var puts atomic.Int64
	s := open(t, mock(t, "valid", func(w http.ResponseWriter, r *http.Request) {
		puts.Add(1)
		u := readUpload(t, r)
		u.content[0] ^= 1 // damage on the way
		if u.CRC32C != "" && u.CRC32C != checksum(u.content) {
			http.Error(w, `{"error":{"code":400,"message":"The CRC32C does not match."}}`, http.StatusBadRequest)
			return
		}
		fmt.Fprint(w, "{}")
	}))
	require.ErrorContains(t, calls["put"](t.Context(), s, "a"), "responded 400: The CRC32C does not match.")
	require.EqualValues(t, 1, puts.Load())
}

func TestStatDecodesMetadata(t *testing.T) {
	s, _ := respond(t, http.StatusOK, itemJSON)
	got, err := s.Stat(t.Context(), "a")
	require.NoError(t, err)
	require.Equal(t, objectstore.Object{Key: "a", Size: 5e9, ModifiedAt: time.Date(2026, 1, 2, 3, 4, 5, 678e6, time.UTC)}, got)

	s, _ = respond(t, http.StatusOK, `{"name":"a","size":"1"}`)
	_, err = s.Stat(t.Context(), "a")
	require.ErrorContains(t, err, "invalid modification time")
}

func TestInstanceTokenHasTheStorageScope(t *testing.T) {
	config := mock(t, "valid", nil)
	instance := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("scopes") != "https://www.googleapis.com/auth/devstorage.read_write" {
			http.NotFound(w, r)
			return
		}
		fmt.Fprint(w, `{"access_token":"token","expires_in":3600}`)
	}))
	t.Cleanup(instance.Close)
	t.Setenv("GCE_METADATA_HOST", instance.Listener.Addr().String())
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", "")
	t.Setenv("HOME", t.TempDir()) // which hides gcloud's login
	open(t, config)
}

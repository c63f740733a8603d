package gcs_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
	_ "github.com/cpnode/cpnode/objectstore/gcs"
)

// mock serves the token endpoint, an instance without a service account, and the listing that opens a store. handler gets the rest.
// The credentials' file is saved as Windows would save it.
func mock(t *testing.T, refreshToken string, handler http.HandlerFunc) objectstore.Config {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/token" && r.FormValue("refresh_token") != "valid":
			http.Error(w, `{"error":"invalid_grant"}`, http.StatusBadRequest)
		case r.URL.Path == "/token":
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprint(w, `{"access_token":"token","expires_in":3600}`)
		case r.Header.Get("Authorization") != "Bearer token":
			http.NotFound(w, r)
		case r.URL.Query().Get("maxResults") == "1":
			fmt.Fprint(w, "{}")
		default:
			handler(w, r)
		}
	}))
	t.Cleanup(server.Close)
	path := filepath.Join(t.TempDir(), "key.json")
	key := fmt.Sprintf("\ufeff"+`{"type":"authorized_user","refresh_token":%q,"token_uri":"%s/token"}`+"\r\n", refreshToken, server.URL)
	require.NoError(t, os.WriteFile(path, []byte(key), 0o600))
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", path+"\r")
	t.Setenv("GCE_METADATA_HOST", server.Listener.Addr().String())
	return objectstore.Config{URL: "gs://records?endpoint=" + server.URL}
}

func open(t *testing.T, config objectstore.Config) objectstore.Store {
	s, err := objectstore.Open(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

func TestCredentials(t *testing.T) {
	config := mock(t, "revoked", nil)
	_, err := objectstore.Open(t.Context(), config)
	require.Equal(t, objectstore.CauseBadCredentials, objectstore.CauseOf(err), err)

	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", filepath.Join(t.TempDir(), "none"))
	_, err = objectstore.Open(t.Context(), config)
	require.Equal(t, objectstore.CauseNoCredentials, objectstore.CauseOf(err), err)
}

func TestPutIsRetriedWithChecksumAndKey(t *testing.T) {
	var puts atomic.Int64
	config := mock(t, "valid", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		assert.Contains(t, string(body), `"crc32c":"4waSgw=="`)
		assert.Contains(t, string(body), "123456789")
		assert.Equal(t, "key", r.URL.Query().Get("kmsKeyName"))
		if puts.Add(1) == 1 {
			w.WriteHeader(http.StatusTooManyRequests)
		}
		fmt.Fprint(w, "{}")
	})
	config.S3.KMSKey = "key"
	require.NoError(t, open(t, config).Put(t.Context(), "a", strings.NewReader("123456789"), 9))
	require.EqualValues(t, 2, puts.Load())
}

func TestRangeResponses(t *testing.T) {
	for _, c := range []struct {
		status                   int
		contentRange, body, want string
	}{
		{206, "bytes 4-7/10", "4567", ""},
		{200, "", "0123456789", ""},
		{206, "bytes 0-3/10", "0123", "another range"},
		{206, "", "45678901", "without Content-Range"},
		{206, "bytes 4-5/6", "45", objectstore.ErrShort.Error()},
		{404, "", "No such object: records/a", "the object does not exist"},
		{404, "", "The specified bucket does not exist.", "the bucket or directory does not exist"},
		{403, "", "", "roles/storage.objectUser"},
		{429, "", "", "throttles"},
	} {
		var requests atomic.Int64
		s := open(t, mock(t, "valid", func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			assert.Equal(t, "bytes=4-7", r.Header.Get("Range"))
			w.Header().Set("Content-Range", c.contentRange)
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		}))
		got, err := objectstore.GetRange(t.Context(), s, "a", 4, 4)
		require.EqualValues(t, 1, requests.Load())
		require.Contains(t, objectstore.Explain(err), c.want)
		if c.want == "" {
			require.Equal(t, "4567", string(got), err)
		}
	}
}

func TestDeleteIsConfirmedOnlyByTheService(t *testing.T) {
	for _, c := range []struct {
		status     int
		body, want string
	}{
		{204, "", ""},
		{404, `{"error":{"code":404,"message":"No such object: records/a"}}`, ""},
		{404, `{"error":{"code":404,"message":"Not Found"}}`, ""},
		{404, `{"error":{"code":404,"message":"The specified bucket does not exist."}}`, "the bucket or directory does not exist"},
		{404, "<h1>404 Not Found</h1>", "the endpoint"},
		{404, "", "the endpoint"},
		{403, `{"error":{"code":403,"errors":[{"reason":"retentionPolicyNotMet"}]}}`, "retention policy"},
	} {
		s := open(t, mock(t, "valid", func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		}))
		err := s.Delete(t.Context(), []string{"a"})[0]
		assert.Equal(t, c.want == "", err == nil, "%s: %v", c.body, err)
		assert.Contains(t, objectstore.Explain(err), c.want)
	}
}

func TestPutIsRetriedAfterAnUntypedConnectionError(t *testing.T) {
	var puts atomic.Int64
	s := open(t, mock(t, "valid", func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if puts.Add(1) > 1 {
			fmt.Fprint(w, "{}")
		} else if conn, _, err := http.NewResponseController(w).Hijack(); assert.NoError(t, err) {
			fmt.Fprint(conn, "HTT\r\n")
			conn.Close()
		}
	}))
	require.NoError(t, s.Put(t.Context(), "a", strings.NewReader("1"), 1))
	require.EqualValues(t, 2, puts.Load())
}

func TestListingPages(t *testing.T) {
	const item = `{"items":[{"name":%q,"updated":"2026-01-02T03:04:05.678Z"}],"nextPageToken":%q}`
	for _, c := range []struct {
		pages      map[string]string // by their token
		keys, want string
	}{
		{map[string]string{"": fmt.Sprintf(item, "a", "1"), "1": `{"nextPageToken":"2"}`, "2": fmt.Sprintf(item, "b", "")}, "ab", ""},
		{map[string]string{"": fmt.Sprintf(item, "b", "1"), "1": fmt.Sprintf(item, "a", "")}, "b", `"a" after "b"`},
		{map[string]string{"": fmt.Sprintf(item, "a", "1"), "1": `{"nextPageToken":"1"}`}, "a", "repeats its continuation token"},
	} {
		var requests atomic.Int64
		s := open(t, mock(t, "valid", func(w http.ResponseWriter, r *http.Request) {
			if requests.Add(1) <= int64(len(c.pages)) {
				fmt.Fprint(w, c.pages[r.URL.Query().Get("pageToken")])
			}
		}))
		keys := ""
		err := s.List(t.Context(), "", "", func(o objectstore.Object) bool { keys += o.Key; return true })
		assert.Equal(t, c.keys, keys)
		assert.Equal(t, c.want == "", err == nil, err)
		assert.Contains(t, objectstore.Explain(err), c.want)
	}
}

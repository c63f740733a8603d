package objectstore_test

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/s3test"
)

// before puts a proxy before a server, which answers some requests itself.
func before(t *testing.T, endpoint string, answers func(http.ResponseWriter, *http.Request) bool) string {
	target, err := url.Parse(endpoint)
	require.NoError(t, err)
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.Out.Host = r.In.Host // which is signed
	}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !answers(w, r) {
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func refuse(w http.ResponseWriter, status int, code string) bool {
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	_, _ = w.Write([]byte("<Error><Code>" + code + "</Code></Error>"))
	return true
}

// Google Cloud Storage takes no request for many keys, and says of an absent one that it is not
// there. An absent object is what a deletion wants.
func TestS3ThatDeletesOneByOne(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("-short: starts an S3 server process")
	}
	server := s3test.Start(t)
	config := server.Bucket(t, "objects")
	config.Endpoint = before(t, server.Endpoint, func(w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.URL.Query().Has("delete"):
			return refuse(w, http.StatusNotImplemented, "NotImplemented")
		case r.Method == http.MethodDelete && r.URL.Path == "/objects/none":
			return refuse(w, http.StatusNotFound, "NoSuchKey")
		}
		return false
	})
	s, err := objectstore.OpenS3(t.Context(), config)
	require.NoError(t, err)
	put(t, s, "a", "x")
	put(t, s, "b", "x")
	for range 2 {
		require.Equal(t, []error{nil, nil}, s.Delete(t.Context(), []string{"a", "none"}))
	}
	require.Equal(t, []string{"b"}, list(t, s, "", "", 10))
}

// The usual policy of a program is good for the objects below one prefix, and for nothing else.
func TestS3KeysThatKnowNothingOfTheBucket(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("-short: starts an S3 server process")
	}
	server := s3test.Start(t)
	config := server.Bucket(t, "objects")
	config.Endpoint = before(t, server.Endpoint, func(w http.ResponseWriter, r *http.Request) bool {
		return r.URL.Path == "/objects/" && !r.URL.Query().Has("delete") && refuse(w, http.StatusForbidden, "AccessDenied")
	})
	s, err := objectstore.OpenS3(t.Context(), config)
	require.NoError(t, err)
	put(t, s, "mine/a", "x")
	require.Equal(t, "x", get(t, s, "mine/a"))
	require.Equal(t, []error{nil}, s.Delete(t.Context(), []string{"mine/a"}))
}

func TestS3SaysWhatIsOdd(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("-short: starts an S3 server process")
	}
	server := s3test.Start(t)
	config := server.Bucket(t, "objects")
	endpoint := before(t, server.Endpoint, func(w http.ResponseWriter, r *http.Request) bool {
		if !r.URL.Query().Has("versioning") {
			return false
		}
		_, _ = w.Write([]byte("<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"))
		return true
	})
	config.Endpoint = endpoint + "/some/path"
	var log bytes.Buffer
	s, err := objectstore.Open(t.Context(), objectstore.Config{Type: objectstore.TypeS3, S3: config, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	require.NoError(t, err)
	put(t, s, "a", "x")
	require.Contains(t, log.String(), "the path of the endpoint is not used")
	require.Contains(t, log.String(), "NoncurrentVersionExpiration")
}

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
)

// revoking is a service whose tokens are the name of their key and their number. It can revoke the first, or all.
type revoking struct {
	objectstore.Store
	url, keyFile             string
	tokens, requests         atomic.Int32
	revokesFirst, revokesAll atomic.Bool
	accepted                 atomic.Value // the last token
}

func newRevoking(t *testing.T) *revoking {
	s := &revoking{keyFile: filepath.Join(t.TempDir(), "key.json")}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/token" {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"access_token":"%s-%d","expires_in":3600}`, r.FormValue("refresh_token"), s.tokens.Add(1))
			return
		}
		s.requests.Add(1)
		body, _ := io.ReadAll(r.Body)
		if r.Method == http.MethodPost {
			assert.Contains(t, string(body), "\r\ncontent\r\n")
		}
		token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		isRevokedFirst := s.revokesFirst.Load() && token == "old-1"
		if isRevokedFirst || s.revokesAll.Load() {
			http.Error(w, "Invalid Credentials", http.StatusUnauthorized)
			return
		}
		s.accepted.Store(token)
		fmt.Fprint(w, itemJSON)
	}))
	t.Cleanup(server.Close)
	s.url = server.URL
	s.writeKey(t, "old")
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", s.keyFile)
	t.Setenv("GCE_METADATA_HOST", server.Listener.Addr().String())
	s.Store = open(t, objectstore.Config{URL: "gs://records?endpoint=" + server.URL})
	s.requests.Store(0)
	return s
}

func (s *revoking) writeKey(t *testing.T, name string) {
	key := fmt.Sprintf(`{"type":"authorized_user","refresh_token":%q,"token_uri":"%s/token"}`, name, s.url)
	require.NoError(t, os.WriteFile(s.keyFile, []byte(key), 0o600))
}

func TestRevokedTokenFailsNoRequest(t *testing.T) {
	for name, call := range calls {
		s := newRevoking(t)
		s.revokesFirst.Store(true)
		require.NoError(t, call(t.Context(), s.Store, "a"), name)
		require.EqualValues(t, 2, s.requests.Load(), name)
		require.EqualValues(t, 2, s.tokens.Load(), name)
	}
}

func TestRejectedRequestIsRepeatedOnlyOnce(t *testing.T) {
	s := newRevoking(t)
	s.revokesAll.Store(true)
	require.Equal(t, objectstore.CauseBadCredentials, objectstore.CauseOf(calls["put"](t.Context(), s, "a")))
	require.EqualValues(t, 2, s.requests.Load())
}

func TestRenewalRereadsTheKeyFile(t *testing.T) {
	for want, change := range map[string]func(*revoking){
		"new-2": func(s *revoking) { s.writeKey(t, "new") },
		"old-2": func(s *revoking) { require.NoError(t, os.Truncate(s.keyFile, 10)) },
	} {
		s := newRevoking(t)
		change(s)
		s.revokesFirst.Store(true)
		require.NoError(t, calls["stat"](t.Context(), s, "a"))
		require.Equal(t, want, s.accepted.Load())
	}
}

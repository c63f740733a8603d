package clientconfig

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const withOAuth = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=oauthbearer\n"

func TestOAuthClientCredentials(t *testing.T) {
	var issued atomic.Int32
	provider := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if id, secret, _ := r.BasicAuth(); id != "shop" || secret != "sesame" || r.FormValue("scope") != "kafka" {
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprintf(w, `{"error":"invalid_client","error_description":%q}`, r.Form.Encode())
			return
		}
		fmt.Fprintf(w, `{"access_token":"token-%d","expires_in":3600}`, issued.Add(1))
	}))
	defer provider.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: provider.Certificate().Raw}), 0o600))
	common := withOAuth + tokenEndpointKey + "=" + provider.URL + "\n"
	librdkafka := common + "https.ca.location=" + ca + "\nsasl.oauthbearer.scope=kafka\nsasl.oauthbearer.extensions=pool=1\n" +
		"sasl.oauthbearer.client.id=shop\nsasl.oauthbearer.client.secret="
	java := common + `sasl.jaas.config=a.OAuthBearerLoginModule required clientId="shop" clientSecret="sesame" scope="kafka" ` +
		`extension_pool="1" ssl.truststore.location="` + ca + `";`
	for i, text := range []string{java, librdkafka + "sesame"} {
		c, err := configOf(t, text)
		require.NoError(t, err)
		require.Equal(t, map[string]string{"pool": "1"}, c.Extensions)
		for range 2 {
			token, err := c.Token(t.Context())
			require.NoError(t, err)
			require.Equal(t, fmt.Sprint("token-", i+1), token)
		}
	}
	c, err := configOf(t, librdkafka+"hunter2")
	require.NoError(t, err)
	_, err = c.Token(t.Context())
	require.ErrorContains(t, err, `status 401, error "invalid_client"`)
	require.NotContains(t, err.Error(), "hunter2")
	_, err = configOf(t, librdkafka)
	require.ErrorContains(t, err, "sasl.oauthbearer.client.secret: are required")
	_, err = configOf(t, withOAuth)
	require.ErrorContains(t, err, tokenEndpointKey)
}

func TestOAuthTokenOutlastsTheProvider(t *testing.T) {
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"access_token":"token","expires_in":3600}`)
	}))
	g := &credentialsGrant{client: provider.Client()}
	g.config.TokenURL = provider.URL
	_, err := g.token(t.Context())
	require.NoError(t, err)
	provider.Close()
	g.renewAt = time.Now()
	_, err = g.token(t.Context())
	require.NoError(t, err)
	g.renewAt, g.current.Expiry = time.Now(), time.Now()
	_, err = g.token(t.Context())
	require.ErrorContains(t, err, "cannot get a token")
}

func TestOAuthTokenInAFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	c, err := configOf(t, withOAuth+tokenEndpointKey+"=file://"+path)
	require.NoError(t, err)
	for _, want := range []string{"first", "second"} {
		require.NoError(t, os.WriteFile(path, []byte(want+"\r\n"), 0o600))
		token, err := c.Token(t.Context())
		require.NoError(t, err)
		require.Equal(t, want, token)
	}
}

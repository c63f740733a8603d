package oauth_test

import (
	"encoding/json"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/test/framework/oidc"
)

const patience = 30 * time.Second

func verify(t *testing.T, v *oauth.Verifier, token string) error {
	_, err := v.Verify(t.Context(), token)
	return err
}

func TestInvalidTokensAreRejectedWithTheirReason(t *testing.T) {
	t.Parallel()
	p, other := oidc.Start(t), oidc.Start(t)
	v := oidc.Run(t, p.Config(), "")
	now := time.Now().Unix()
	grant, err := v.Verify(t.Context(), p.Token("ada", oidc.Claims{"aud": []string{"web", "kafka"}, "exp": now - 1}))
	require.NoError(t, err, "within the clock skew")
	require.Equal(t, "ada", grant.Name)
	require.WithinDuration(t, time.Unix(now+29, 0), grant.Expires, time.Millisecond)

	ada, root := strings.Split(p.Token("ada", nil), "."), strings.Split(p.Token("root", nil), ".")
	symmetric := jose.SigningKey{Algorithm: jose.HS256, Key: make([]byte, 32)}
	for _, c := range []struct{ reason, token string }{
		{"has expired", p.Token("ada", oidc.Claims{"exp": now - 60})},
		{"no exp claim", p.Token("ada", oidc.Claims{"exp": nil})},
		{"not valid yet", p.Token("ada", oidc.Claims{"nbf": now + 600})},
		{"audience is not", p.Token("ada", oidc.Claims{"aud": "web"})},
		{"audience is not", p.Token("ada", oidc.Claims{"aud": nil})},
		{"issuer is not", other.Token("ada", nil)},
		{"any of the provider's keys", other.Token("ada", oidc.Claims{"iss": p.URL})},
		{"signature is invalid", ada[0] + "." + root[1] + "." + ada[2]},
		{"unsigned", "eyJhbGciOiJub25lIn0." + ada[1] + "."},
		{"not asymmetric", p.Sign(symmetric, "ada", nil)},
		{"no usable name", p.Token("", nil)},
		{"no usable name", p.Token("ada\nroot", nil)},
		{"claims are malformed", p.Token("ada", oidc.Claims{"exp": "soon"})},
		{"not a signed JWT", "opaque"},
		{"longer than", p.Token("ada", oidc.Claims{"groups": strings.Repeat("g", oauth.MaxTokenBytes)})},
	} {
		err := verify(t, v, c.token)
		require.ErrorAs(t, err, new(*oauth.Rejection), c.reason)
		require.ErrorContains(t, err, c.reason)
	}
}

func TestTokensWithANewKeyShareOneFetch(t *testing.T) {
	t.Parallel()
	p := oidc.Start(t)
	config := p.Config()
	config.RefreshInterval = time.Hour
	began, v, old := time.Now(), oidc.Run(t, config, ""), p.Token("ada", nil)
	require.Eventually(t, func() bool { return v.Export() != nil }, patience, time.Millisecond)
	p.Rotate()
	var clients sync.WaitGroup
	for range 20 {
		token := p.Token("ada", nil)
		clients.Go(func() { assert.NoError(t, verify(t, v, token)) })
	}
	clients.Wait()
	require.ErrorAs(t, verify(t, v, old), new(*oauth.Rejection), "its key was withdrawn")
	require.LessOrEqual(t, float64(p.Fetches.Load()), 1+time.Since(began).Seconds(), "one fetch a second")
}

func TestKnownKeysOutlastTheProviderAndARestart(t *testing.T) {
	t.Parallel()
	p, cache := oidc.Start(t), filepath.Join(t.TempDir(), "keys")
	v, token := oidc.Run(t, p.Config(), cache), p.Token("ada", nil)
	require.NoError(t, verify(t, v, token))
	require.Eventually(t, func() bool { _, err := os.Stat(cache); return err == nil }, patience, time.Millisecond)
	p.Unavailable.Store(true)
	require.ErrorIs(t, verify(t, v, oidc.Start(t).Token("ada", oidc.Claims{"iss": p.URL})), oauth.ErrNoKeys)
	require.NoError(t, verify(t, v, token))

	restarted, err := oauth.New(p.Config(), cache, nil)
	require.NoError(t, err)
	require.NoError(t, verify(t, restarted, token))
	moved := p.Config()
	moved.JWKSURL = p.URL + "/elsewhere"
	require.ErrorIs(t, verify(t, oidc.Run(t, moved, cache), token), oauth.ErrNoKeys, "the saved keys are of another URL")

	fresh := oidc.Run(t, p.Config(), "")
	require.ErrorIs(t, verify(t, fresh, token), oauth.ErrNoKeys)
	p.Unavailable.Store(false)
	require.NoError(t, verify(t, fresh, token))
}

func TestKeysFromAFileOrAPrivateCA(t *testing.T) {
	t.Parallel()
	p, dir := oidc.StartTLS(t), t.TempDir()
	token, config := p.Token("1234", oidc.Claims{"client_id": "shop"}), p.Config()
	require.ErrorIs(t, verify(t, oidc.Run(t, config, ""), token), oauth.ErrNoKeys)
	config.CAFile = filepath.Join(dir, "ca.pem")
	require.NoError(t, os.WriteFile(config.CAFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Certificate().Raw}), 0o600))
	require.NoError(t, verify(t, oidc.Run(t, config, ""), token))

	file := filepath.Join(dir, "keys.json")
	config.JWKSURL, config.SubjectClaim = "file://"+file, "client_id"
	const unusable = `{"kty":"oct","k":"c2VjcmV0"},{"kty":"future"}`
	require.NoError(t, os.WriteFile(file, []byte(`{"keys":[`+unusable+`]}`), 0o600))
	_, err := oauth.New(config, "", nil)
	require.ErrorContains(t, err, "sasl.oauthbearer.jwks.endpoint.url: "+file+" has no signing key")
	key, err := json.Marshal(p.Keys().Keys[0])
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, []byte("\ufeff"+`{"keys":[`+unusable+","+string(key)+"]}\r\n"), 0o600))
	grant, err := oidc.Run(t, config, "").Verify(t.Context(), token)
	require.NoError(t, err)
	require.Equal(t, "shop", grant.Name)
}

func TestValidateNamesTheKey(t *testing.T) {
	for key, change := range map[string]func(*oauth.Config){
		"expected.issuer: is required": func(c *oauth.Config) { c.Issuer = "" },
		"expected.issuer: discovery":   func(c *oauth.Config) { c.Issuer = "http://login.example.com" },
		"expected.audience":            func(c *oauth.Config) { c.Audiences = nil },
		"jwks.endpoint.url":            func(c *oauth.Config) { c.JWKSURL = "http://login.example.com/keys" },
		"groups.claim.name":            func(c *oauth.Config) { c.GroupsClaim = "$.groups" },
		"shared.names":                 func(c *oauth.Config) { c.SharedNames = "yes" },
		"sub.claim.name":               func(c *oauth.Config) { c.SubjectClaim = "" },
	} {
		c := oauth.DefaultConfig()
		c.Issuer, c.Audiences = "https://login.example.com", []string{"kafka"}
		require.NoError(t, c.Validate())
		change(&c)
		require.ErrorContains(t, c.Validate(), "sasl.oauthbearer."+key)
	}
}

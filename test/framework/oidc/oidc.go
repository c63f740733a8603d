// Package oidc is an OpenID Connect provider for tests: discovery, keys, and tokens with any claims.
package oidc

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/access/oauth"
)

// Claims replace those of a valid token. A nil value removes one.
type Claims = map[string]any

// Provider has one signing key at a time.
type Provider struct {
	*httptest.Server
	// Unavailable makes every request fail.
	Unavailable atomic.Bool
	// Fetches counts the responses with keys.
	Fetches atomic.Int32
	// Demands is the Authorization header that every request needs, unless it is nil.
	Demands atomic.Pointer[string]

	t   testing.TB
	key atomic.Pointer[jose.JSONWebKey]
}

// Start serves a provider on loopback until the test ends.
func Start(t testing.TB) *Provider { return start(t, httptest.NewServer) }

// StartTLS is Start with https.
func StartTLS(t testing.TB) *Provider { return start(t, httptest.NewTLSServer) }

func start(t testing.TB, serve func(http.Handler) *httptest.Server) *Provider {
	p := &Provider{t: t}
	p.Rotate()
	p.Server = serve(http.HandlerFunc(p.respond))
	t.Cleanup(p.Close)
	return p
}

func (p *Provider) respond(w http.ResponseWriter, r *http.Request) {
	var document any
	switch demanded := p.Demands.Load(); {
	case demanded != nil && r.Header.Get("Authorization") != *demanded:
		w.WriteHeader(http.StatusForbidden)
	case p.Unavailable.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.URL.Path == "/.well-known/openid-configuration":
		document = map[string]string{"issuer": p.URL, "jwks_uri": p.URL + "/keys"}
	default:
		p.Fetches.Add(1)
		document = p.Keys()
	}
	_ = json.NewEncoder(w).Encode(document) // the client may have left
}

// Keys returns the public keys.
func (p *Provider) Keys() jose.JSONWebKeySet {
	return jose.JSONWebKeySet{Keys: []jose.JSONWebKey{p.key.Load().Public()}}
}

// Rotate withdraws the key, and makes another.
func (p *Provider) Rotate() {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(p.t, err)
	p.key.Store(&jose.JSONWebKey{Key: key, KeyID: rand.Text(), Use: "sig"})
}

// Token returns a token for a subject, which is valid for an hour unless changes say otherwise.
func (p *Provider) Token(subject string, changes Claims) string {
	return p.Sign(jose.SigningKey{Algorithm: jose.ES256, Key: p.key.Load()}, subject, changes)
}

// Sign is Token with any key.
func (p *Provider) Sign(key jose.SigningKey, subject string, changes Claims) string {
	return p.sign(key, nil, subject, changes)
}

// Typed is Token with a typ header.
func (p *Provider) Typed(typ, subject string, changes Claims) string {
	options := new(jose.SignerOptions).WithType(jose.ContentType(typ))
	return p.sign(jose.SigningKey{Algorithm: jose.ES256, Key: p.key.Load()}, options, subject, changes)
}

func (p *Provider) sign(key jose.SigningKey, options *jose.SignerOptions, subject string, changes Claims) string {
	claims := Claims{"iss": p.URL, "aud": "kafka", "sub": subject, "exp": time.Now().Add(time.Hour).Unix()}
	maps.Copy(claims, changes)
	maps.DeleteFunc(claims, func(_ string, value any) bool { return value == nil })
	signer, err := jose.NewSigner(key, options)
	require.NoError(p.t, err)
	token, err := jwt.Signed(signer).Claims(claims).Serialize()
	require.NoError(p.t, err)
	return token
}

// Config accepts the provider's tokens, and follows its changes quickly.
func (p *Provider) Config() oauth.Config {
	c := oauth.DefaultConfig()
	c.Issuer, c.Audiences, c.RefreshInterval = p.URL, []string{"kafka"}, 20*time.Millisecond
	return c
}

// Run returns a verifier that runs until the test ends.
func Run(t testing.TB, config oauth.Config, cacheFile string) *oauth.Verifier {
	v, err := oauth.New(config, cacheFile, nil)
	require.NoError(t, err)
	var running sync.WaitGroup
	running.Go(func() { v.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return v
}

package oauth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

const (
	// MaxTokenBytes bounds a token. Those that list many groups or roles take more than 10 KiB.
	MaxTokenBytes = 32 << 10
	// maxNameBytes bounds the name of a principal.
	maxNameBytes = 1024
)

// algorithms are the asymmetric ones. With a symmetric one, whoever can verify a token could also sign it.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// ErrNoKeys is returned for a token that may be valid: its key is unknown, and the provider's keys cannot be fetched.
var ErrNoKeys = errors.New("the token's key is unknown, and the keys of the OAuth provider cannot be fetched")

// Rejection says why a token is invalid. It never contains the token.
type Rejection struct {
	// Reason is one of a few fixed sentences.
	Reason string
	// Found is what the token has instead, if anything. The client chose it, and it is not bounded.
	Found string
}

// Error returns the reason.
func (r *Rejection) Error() string { return r.Reason }

// Grant is what a valid token proves.
type Grant struct {
	// Name is the value of Config.SubjectClaim.
	Name string
	// Expires is when the token is no longer accepted, which includes the clock skew.
	Expires time.Time
}

// Verifier verifies tokens. It is safe for concurrent use.
type Verifier struct {
	config    Config
	cacheFile string
	logger    *slog.Logger
	pause     time.Duration // the least time between two fetches

	keys   atomic.Pointer[keySet] // nil until there are any
	wanted chan struct{}          // a token waits for the next fetch

	mu   sync.Mutex
	next *fetch // has not begun
}

// New returns a verifier, which needs Run. It reads the files that config names, but does not contact the provider.
// cacheFile keeps the keys for a restart while the provider is unavailable; it may be empty, and logger may be nil.
func New(config Config, cacheFile string, logger *slog.Logger) (*Verifier, error) {
	if !config.Enabled() {
		return nil, errors.New("sasl.oauthbearer.expected.issuer: is required for OAuth")
	}
	if err := config.Validate(); err != nil {
		return nil, err
	}
	v := &Verifier{
		config: config, cacheFile: cacheFile, logger: cmp.Or(logger, slog.New(slog.DiscardHandler)),
		pause: min(fetchPause, config.RefreshInterval), wanted: make(chan struct{}, 1), next: newFetch(),
	}
	if _, err := v.trustedCAs(); err != nil {
		return nil, err
	}
	if filePath(config.JWKSURL) == "" {
		v.readCache()
		return v, nil
	}
	keys, err := v.fetchKeys(context.Background())
	if err != nil {
		return nil, fmt.Errorf("sasl.oauthbearer.jwks.endpoint.url: %w", err)
	}
	v.keys.Store(keys)
	return v, nil
}

// IsJWT reports whether a secret has the form of a JSON Web Token, which the tokens of cpnode itself do not.
func IsJWT(secret string) bool { return strings.Count(secret, ".") == 2 }

// Verify returns what a token proves. Its error is a *Rejection or ErrNoKeys.
func (v *Verifier) Verify(ctx context.Context, text string) (Grant, error) {
	token, err := parse(text)
	if err != nil {
		return Grant{}, err
	}
	// The claims come first, so that a token of another provider gets its true reason, and causes no fetch.
	grant, err := v.checkClaims(token, time.Now())
	if err != nil {
		return Grant{}, err
	}
	if err := v.checkSignature(ctx, token); err != nil {
		return Grant{}, err
	}
	return grant, nil
}

func parse(text string) (*jwt.JSONWebToken, error) {
	if len(text) > MaxTokenBytes {
		return nil, &Rejection{Reason: fmt.Sprintf("the token is longer than %d bytes", MaxTokenBytes)}
	}
	token, err := jwt.ParseSigned(text, algorithms)
	if other, ok := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); ok {
		return nil, &Rejection{"the token is unsigned, or its algorithm is not asymmetric", string(other.Got)}
	}
	if err != nil { // which may quote the token
		return nil, &Rejection{Reason: "the token is not a signed JWT; the provider may issue opaque tokens"}
	}
	return token, nil
}

func (v *Verifier) checkClaims(token *jwt.JSONWebToken, now time.Time) (Grant, error) {
	var claims jwt.Claims
	var all map[string]any
	if err := token.UnsafeClaimsWithoutVerification(&claims, &all); err != nil {
		return Grant{}, &Rejection{Reason: "the token's claims are malformed"}
	}
	c := &v.config
	err := claims.ValidateWithLeeway(jwt.Expected{Issuer: c.Issuer, AnyAudience: c.Audiences, Time: now}, c.ClockSkew)
	name, _ := all[c.SubjectClaim].(string)
	switch {
	case errors.Is(err, jwt.ErrInvalidIssuer):
		return Grant{}, &Rejection{"the token's issuer is not sasl.oauthbearer.expected.issuer", claims.Issuer}
	case errors.Is(err, jwt.ErrInvalidAudience):
		return Grant{}, &Rejection{"the token's audience is not in sasl.oauthbearer.expected.audience", strings.Join(claims.Audience, ",")}
	case errors.Is(err, jwt.ErrExpired):
		return Grant{}, &Rejection{"the token has expired", claims.Expiry.Time().UTC().Format(time.RFC3339)}
	case err != nil:
		return Grant{}, &Rejection{Reason: "the token is not valid yet; compare the clocks, or raise sasl.oauthbearer.clock.skew.seconds"}
	case claims.Expiry == nil:
		return Grant{}, &Rejection{Reason: "the token has no exp claim"}
	case strings.TrimSpace(name) == "" || len(name) > maxNameBytes || strings.ContainsFunc(name, unicode.IsControl):
		return Grant{}, &Rejection{Reason: "the token has no usable name in the claim of sasl.oauthbearer.sub.claim.name"}
	}
	const century = 100 * 365 * 24 * time.Hour // a later time could overflow as a number of milliseconds
	return Grant{name, now.Add(min(claims.Expiry.Time().Sub(now), century) + c.ClockSkew)}, nil
}

func (v *Verifier) checkSignature(ctx context.Context, token *jwt.JSONWebToken) error {
	valid, named := v.keys.Load().verify(token)
	if !valid && !named {
		refreshed := v.awaitFetch(ctx)
		valid, named = v.keys.Load().verify(token)
		if !valid && !named && !refreshed {
			return ErrNoKeys
		}
	}
	switch id := token.Headers[0].KeyID; {
	case valid:
		return nil
	case named:
		return &Rejection{"the token's signature is invalid", id}
	default:
		return &Rejection{"the token is not signed with any of the provider's keys", id}
	}
}

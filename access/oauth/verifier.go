package oauth

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// MaxTokenBytes bounds a token. Those that list many groups or roles take more than 10 KiB.
const MaxTokenBytes = 32 << 10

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
	// Groups are those in Config.GroupsClaim.
	Groups Groups
	// Certificate is empty, or the SHA-256 of a client certificate in base64url. The token then proves nothing unless the
	// caller finds that certificate on the connection (RFC 8705).
	Certificate string
	// OtherLists is set if the token lacks Config.GroupsClaim. It names, for a log, the claims that might have been meant.
	OtherLists string
}

// Verifier verifies tokens. It is safe for concurrent use.
type Verifier struct {
	config    Config
	cacheFile string
	logger    *slog.Logger
	pause     time.Duration // the least time between two fetches

	keys   atomic.Pointer[keySet] // nil until there are any
	wanted chan struct{}          // a token waits for the next fetch

	saving sync.Mutex // keeps older keys from replacing newer ones in cacheFile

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
	if _, err := v.readProviderToken(); err != nil {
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
	if len(keys.Keys) == 0 {
		return nil, fmt.Errorf("sasl.oauthbearer.jwks.endpoint.url: %s %s", filePath(config.JWKSURL), noUsableKey)
	}
	v.keys.Store(keys)
	v.warnOfSkippedKeys(nil, keys)
	return v, nil
}

// SharedNames returns Config.SharedNames, which is for the caller to enforce.
func (v *Verifier) SharedNames() string { return cmp.Or(v.config.SharedNames, SharedNamesAuto) }

// IsJWT reports whether a secret has the form of a JSON Web Token, which the tokens of cpnode itself do not.
func IsJWT(secret string) bool { return strings.Count(secret, ".") == 2 }

// Verify returns what a token proves. Its error is a *Rejection or ErrNoKeys.
func (v *Verifier) Verify(ctx context.Context, text string) (Grant, error) {
	token, err := parse(text)
	if err != nil {
		return Grant{}, err
	}
	// The claims come first, so that a token of another provider gets its true reason, and causes no fetch.
	grant, err := v.config.checkClaims(token, time.Now())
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
	if !isUTF8(text) {
		return nil, &Rejection{Reason: "the token's header or claims are not UTF-8"}
	}
	return token, nil
}

// isUTF8 checks the header and the claims of a token that has been parsed, as RFC 8725 requires. The JSON decoder replaces invalid
// bytes, so different subjects would get one name.
func isUTF8(token string) bool {
	header, rest, _ := strings.Cut(token, ".")
	claims, _, _ := strings.Cut(rest, ".")
	for _, part := range []string{header, claims} {
		decoded, err := base64.RawURLEncoding.DecodeString(part)
		if err != nil || !utf8.Valid(decoded) {
			return false
		}
	}
	return true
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

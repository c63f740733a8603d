package oauth

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"unicode"

	"github.com/cpnode/cpnode/internal/base/textfile"
)

const tokenFileKey = "sasl.oauthbearer.server.bearer.token.location"

// readProviderToken returns the content of Config.TokenFile, or nothing if there is none.
func (v *Verifier) readProviderToken() (string, error) {
	if v.config.TokenFile == "" {
		return "", nil
	}
	data, err := readFile(v.config.TokenFile)
	if err != nil {
		return "", fmt.Errorf("%s: %w", tokenFileKey, err)
	}
	token := textfile.Value(string(textfile.Decode(data)))
	if token == "" || strings.ContainsFunc(token, unicode.IsControl) {
		return "", fmt.Errorf("%s: %s must contain a token on one line", tokenFileKey, v.config.TokenFile)
	}
	return token, nil
}

// authorizing returns a transport that logs in at the provider. It reads the token anew, since Kubernetes replaces it.
func (v *Verifier) authorizing(transport *http.Transport) (http.RoundTripper, error) {
	token, err := v.readProviderToken()
	if err != nil || token == "" {
		return transport, err
	}
	server, err := url.Parse(cmp.Or(v.config.JWKSURL, v.config.Issuer))
	return &bearerTransport{transport, server, token}, err
}

// bearerTransport sends a token only to the configured server, and not to one that a response names.
type bearerTransport struct {
	*http.Transport
	server *url.URL
	token  string
}

// RoundTrip implements http.RoundTripper.
func (t *bearerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme == t.server.Scheme && strings.EqualFold(r.URL.Host, t.server.Host) {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+t.token)
	}
	return t.Transport.RoundTrip(r)
}

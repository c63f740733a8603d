package oauth

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/net/keyfiles"
)

// The bounds of one fetch, with its discovery.
const (
	fetchTimeout     = 10 * time.Second
	maxDocumentBytes = 1 << 20
	maxRedirects     = 5
)

// fetchKeys returns the provider's present keys.
func (v *Verifier) fetchKeys(ctx context.Context) (*keySet, error) {
	from, data, err := v.keyDocument(ctx)
	if err != nil {
		return nil, err
	}
	keys, err := parseKeys(data)
	if err != nil {
		return nil, fmt.Errorf("%s %w", safetext.WithoutCredentials(from), err)
	}
	return keys, nil
}

func (v *Verifier) keyDocument(ctx context.Context) (from string, data []byte, err error) {
	from = v.config.JWKSURL
	if path := filePath(from); path != "" {
		data, err = readFile(path)
		return path, data, err
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	client, err := v.newClient()
	if err != nil {
		return "", nil, err
	}
	defer client.CloseIdleConnections()
	if from == "" {
		if from, err = v.discover(ctx, client); err != nil {
			return "", nil, err
		}
	}
	data, err = get(ctx, client, from)
	return from, data, err
}

// discover returns the URL of the keys, by OpenID Connect Discovery.
func (v *Verifier) discover(ctx context.Context, client *http.Client) (string, error) {
	issuer := v.config.Issuer
	data, err := get(ctx, client, strings.TrimSuffix(issuer, "/")+"/.well-known/openid-configuration")
	if err != nil {
		return "", err
	}
	var document struct {
		Issuer  string `json:"issuer"`
		JWKSURL string `json:"jwks_uri"`
	}
	switch err := json.Unmarshal(data, &document); {
	case err != nil:
		return "", fmt.Errorf("the discovery document is not JSON; set sasl.oauthbearer.jwks.endpoint.url: %w", err)
	case document.Issuer != issuer:
		return "", fmt.Errorf("the provider reports its issuer as %.200q; correct sasl.oauthbearer.expected.issuer", document.Issuer)
	case !mayLeadTo(issuer, document.JWKSURL):
		return "", fmt.Errorf("the provider's jwks_uri %.200q is not https; set sasl.oauthbearer.jwks.endpoint.url", document.JWKSURL)
	}
	return document.JWKSURL, nil
}

// mayLeadTo reports whether a response may name the next URL. Only one from loopback may name a plaintext one.
func mayLeadTo(from, to string) bool {
	return isSecure(to) && (strings.HasPrefix(to, "https:") || strings.HasPrefix(from, "http:"))
}

// newClient reads the CA file for each fetch, since it may have been replaced.
func (v *Verifier) newClient() (*http.Client, error) {
	roots, err := v.trustedCAs()
	if err != nil {
		return nil, err
	}
	transport, err := v.authorizing(&http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true,
	})
	if err != nil {
		return nil, err
	}
	return &http.Client{
		Transport: transport,
		CheckRedirect: func(r *http.Request, via []*http.Request) error {
			if len(via) > maxRedirects || !mayLeadTo(via[len(via)-1].URL.String(), r.URL.String()) {
				return errors.New("too many redirects, or one to a URL without TLS")
			}
			return nil
		},
	}, nil
}

// trustedCAs returns nil for those of the system.
func (v *Verifier) trustedCAs() (*x509.CertPool, error) {
	keys, err := keyfiles.Files{CAFile: v.config.CAFile}.Read()
	if err != nil {
		return nil, fmt.Errorf("sasl.oauthbearer.ca.file: %w", err)
	}
	return keys.Pool, nil
}

func get(ctx context.Context, client *http.Client, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	response, err := client.Do(request)
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		return nil, fmt.Errorf("%w; specify its CA with sasl.oauthbearer.ca.file", err)
	}
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusUnauthorized || response.StatusCode == http.StatusForbidden {
		return nil, fmt.Errorf("%s returned HTTP status %d; the token of %s is sent only to the server in "+
			"sasl.oauthbearer.jwks.endpoint.url, or else to the issuer", request.URL.Redacted(), response.StatusCode, tokenFileKey)
	}
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s returned HTTP status %d", request.URL.Redacted(), response.StatusCode)
	}
	return readDocument(request.URL.Redacted(), response.Body)
}

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // it was only read
	return readDocument(path, f)
}

func readDocument(name string, r io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxDocumentBytes+1))
	if len(data) > maxDocumentBytes {
		return nil, fmt.Errorf("%s is larger than %d bytes", name, maxDocumentBytes)
	}
	return data, err
}

package clientconfig

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/cpnode/cpnode/internal/base/properties"
	"github.com/cpnode/cpnode/internal/base/textfile"
)

const (
	tokenEndpointKey = "sasl.oauthbearer.token.endpoint.url"
	tokenTimeout     = 8 * time.Second
	// maxTokenFileBytes is more than any broker accepts.
	maxTokenFileBytes = 1 << 20
)

// TokenSource returns a current OAuth token. It is called for each authentication, from any goroutine.
type TokenSource func(context.Context) (string, error)

// jaasOptions are those of the login module in sasl.jaas.config.
type jaasOptions map[string]string

// Get returns the value of the first key that has one.
func (o jaasOptions) Get(keys ...string) (value string) {
	for _, key := range keys {
		value = cmp.Or(value, o[key])
	}
	return value
}

// setOAuth takes the keys of Java, of librdkafka and of Strimzi's login handler.
func (c *Config) setOAuth(f properties.File, jaas jaasOptions) (err error) {
	c.Extensions = extensions(f, jaas)
	endpoint := cmp.Or(f.Get(tokenEndpointKey), jaas.Get("oauth.token.endpoint.uri"))
	u, err := url.Parse(endpoint)
	switch {
	case err == nil && u.Scheme == "file":
		c.Token = tokenInFile(u.Opaque + u.Path)
		return nil
	case err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http":
		return errors.New(tokenEndpointKey + ": must be the URL of the provider's token endpoint, or file:///PATH of a token")
	}
	grant := &credentialsGrant{config: clientcredentials.Config{
		TokenURL: endpoint,
		ClientID: cmp.Or(f.Get("sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.id"),
			jaas.Get("clientId", "oauth.client.id")),
		ClientSecret: cmp.Or(f.Get("sasl.oauthbearer.client.credentials.client.secret", "sasl.oauthbearer.client.secret"),
			jaas.Get("clientSecret", "oauth.client.secret")),
		Scopes: strings.Fields(cmp.Or(f.Get("sasl.oauthbearer.scope"), jaas.Get("scope", "oauth.scope"))),
	}}
	switch {
	case grant.config.ClientID == "" || grant.config.ClientSecret == "":
		return errors.New("sasl.oauthbearer.client.id, sasl.oauthbearer.client.secret: are required, or clientId and clientSecret in " +
			"sasl.jaas.config; only the client credentials grant is supported")
	case f.Get("config.providers") != "" && strings.HasPrefix(grant.config.ClientSecret, "${"):
		return errors.New("config.providers: are not supported; write the client secret into the file")
	}
	c.Token = grant.token
	grant.client, err = providerClient(f, jaas)
	return err
}

func extensions(f properties.File, jaas jaasOptions) map[string]string {
	all := map[string]string{}
	for _, pair := range properties.List(f.Get("sasl.oauthbearer.extensions")) {
		key, value, _ := strings.Cut(pair, "=")
		all[key] = value
	}
	for option, value := range jaas {
		if key, ok := strings.CutPrefix(option, "extension_"); ok {
			all[key] = value
		}
	}
	return all
}

// providerClient trusts the store that the login module names, or https.ca.location, or else the system's CAs.
func providerClient(f properties.File, jaas jaasOptions) (*http.Client, error) {
	trusted, err := pemOf(f, "https.ca.pem", "https.ca.location")
	if jaas[trustStoreKey] != "" {
		trusted, err = readStore(jaas, trustStoreKey)
	}
	if err != nil {
		return nil, fmt.Errorf("the trust store for the OAuth provider: %w", err)
	}
	secure := &tls.Config{}
	if trusted != nil {
		if secure.RootCAs = x509.NewCertPool(); !secure.RootCAs.AppendCertsFromPEM(trusted) {
			return nil, errors.New("the trust store for the OAuth provider contains no valid certificate")
		}
	}
	return &http.Client{
		Timeout:   tokenTimeout,
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: secure, DisableKeepAlives: true},
		// A redirect could take the secret to another host.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}, nil
}

// tokenInFile reads the file each time, since whoever wrote the token replaces it before it expires.
func tokenInFile(path string) TokenSource {
	return func(context.Context) (string, error) {
		data, err := readAtMost(path, maxTokenFileBytes)
		if err != nil {
			return "", fmt.Errorf("%s: %w", tokenEndpointKey, err)
		}
		token, err := textfile.Secret(data)
		if err != nil {
			return "", fmt.Errorf("%s: %s %w", tokenEndpointKey, path, err)
		}
		return token, nil
	}
}

// credentialsGrant gets tokens by OAuth's client credentials grant. All connections of a client share one.
type credentialsGrant struct {
	config clientcredentials.Config
	client *http.Client

	mu      sync.Mutex
	current *oauth2.Token
	renewAt time.Time
}

// token renews a token after four fifths of its lifetime, as Kafka's clients do. While the provider fails, it returns the
// old one until that expires.
func (g *credentialsGrant) token(ctx context.Context) (string, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Now().Before(g.renewAt) {
		return g.current.AccessToken, nil
	}
	fresh, err := g.config.Token(context.WithValue(ctx, oauth2.HTTPClient, g.client))
	if err == nil {
		g.current = fresh
	} else if g.current == nil || !time.Now().Before(g.current.Expiry) {
		return "", explainGrant(err)
	}
	g.renewAt = time.Now().Add(max(time.Until(g.current.Expiry), 0) / 5 * 4)
	return g.current.AccessToken, nil
}

// explainGrant leaves out the body of a response, which may repeat the request.
func explainGrant(err error) error {
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return fmt.Errorf("%s: the provider returned HTTP status %d, error %.64q; check the URL, the client id, its secret and the scope",
			tokenEndpointKey, refusal.Response.StatusCode, refusal.ErrorCode)
	}
	// Not wrapped: a Kafka client would take a network error for the broker's.
	return errors.New(tokenEndpointKey + ": cannot get a token: " + err.Error())
}

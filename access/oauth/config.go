package oauth

import (
	"errors"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/net/hostport"
)

// Config names the provider, and what its tokens must contain. Start from DefaultConfig. Errors name Kafka's configuration keys.
type Config struct {
	// Issuer must equal a token's iss claim.
	Issuer string
	// Audiences must include one value of a token's aud claim.
	Audiences []string
	// JWKSURL is where the public keys are: https, http on loopback, or file. Empty finds it by discovery from Issuer.
	JWKSURL string
	// CAFile has the PEM certificates that sign the provider's; empty trusts those of the system.
	CAFile string
	// SubjectClaim is the claim that holds the name of the principal.
	SubjectClaim string
	// ClockSkew is allowed on a token's times.
	ClockSkew time.Duration
	// RefreshInterval is how often the keys are fetched. It bounds how long a withdrawn key is accepted.
	RefreshInterval time.Duration
	// ClientIDs admit a token without an aud claim, if they include its client_id claim.
	ClientIDs []string
	// GroupsClaim is the claim that holds the names of groups. If it is empty, the groups of every token are unknown.
	// Here and in SubjectClaim, dots lead into nested claims.
	GroupsClaim string
	// GroupsClaimRequired rejects a token without GroupsClaim, whose groups would otherwise be unknown.
	GroupsClaimRequired bool
	// AccessTokensOnly rejects ID tokens.
	AccessTokensOnly bool
	// TokenFile has a bearer token with which the keys are fetched; it may be empty.
	TokenFile string
	// SharedNames says whether a token may be named like a stored user, a certificate's subject or ANONYMOUS. Empty is
	// SharedNamesAuto.
	SharedNames string
}

// The values of Config.SharedNames.
const (
	SharedNamesAuto   = "auto" // reject, unless the cluster began before 0.5.0
	SharedNamesAllow  = "allow"
	SharedNamesReject = "reject"
)

// DefaultConfig has Kafka's defaults, and no provider.
func DefaultConfig() Config {
	return Config{SubjectClaim: "sub", ClockSkew: 30 * time.Second, RefreshInterval: time.Hour, SharedNames: SharedNamesAuto}
}

// Enabled reports whether anything of a provider is set.
func (c *Config) Enabled() bool {
	return c.Issuer != "" || len(c.Audiences) > 0 || c.JWKSURL != "" || c.CAFile != "" || len(c.ClientIDs) > 0 || c.TokenFile != ""
}

// Validate checks the configuration without reading a file.
func (c *Config) Validate() error {
	switch {
	case !c.Enabled():
		return nil
	case c.Issuer == "":
		return errors.New("sasl.oauthbearer.expected.issuer: is required for OAuth: set it to the iss claim of the provider's tokens")
	case len(c.Audiences)+len(c.ClientIDs) == 0 || slices.Contains(c.Audiences, ""):
		return errors.New("sasl.oauthbearer.expected.audience: is required for OAuth, or tokens for other services would be accepted: " +
			"set it to the aud claim of the tokens for this cluster, or sasl.oauthbearer.expected.client.id if they have none")
	case slices.Contains(c.ClientIDs, ""):
		return errors.New("sasl.oauthbearer.expected.client.id: must not have an empty value")
	case strings.HasPrefix(c.GroupsClaim, "$.") || strings.HasPrefix(c.GroupsClaim, "$[") || strings.HasPrefix(c.GroupsClaim, "["):
		return errors.New("sasl.oauthbearer.groups.claim.name: is not a JSONPath; write a nested claim as realm_access.roles")
	case c.GroupsClaimRequired && c.GroupsClaim == "":
		return errors.New("sasl.oauthbearer.groups.claim.required: needs sasl.oauthbearer.groups.claim.name")
	case !slices.Contains([]string{"", SharedNamesAuto, SharedNamesAllow, SharedNamesReject}, c.SharedNames):
		return errors.New("sasl.oauthbearer.shared.names: must be auto, allow or reject")
	case c.JWKSURL == "" && !isSecure(c.Issuer):
		return errors.New("sasl.oauthbearer.expected.issuer: discovery needs an https URL, or http on loopback; " +
			"for another issuer, set sasl.oauthbearer.jwks.endpoint.url")
	case c.JWKSURL != "" && !isSecure(c.JWKSURL) && filePath(c.JWKSURL) == "":
		return errors.New("sasl.oauthbearer.jwks.endpoint.url: must be an https URL, http on loopback, or file:///PATH")
	case c.SubjectClaim == "":
		return errors.New("sasl.oauthbearer.sub.claim.name: must name a claim, such as sub")
	case c.ClockSkew < 0:
		return errors.New("sasl.oauthbearer.clock.skew.seconds: must not be negative")
	case c.RefreshInterval <= 0:
		return errors.New("sasl.oauthbearer.jwks.endpoint.refresh.ms: must be positive")
	}
	return nil
}

// isSecure reports whether nobody on the network can change what a URL returns.
func isSecure(text string) bool {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" {
		return false
	}
	return u.Scheme == "https" || u.Scheme == "http" && hostport.Loopback(net.JoinHostPort(u.Hostname(), "80"))
}

// filePath returns the path of a file URL, and nothing for any other.
func filePath(text string) string {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "file" || u.Host != "" && u.Host != "localhost" {
		return ""
	}
	return u.Opaque + u.Path
}

package config

import (
	"time"

	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/internal/base/quantity"
)

var oauthKeys = []Key{
	{"sasl.oauthbearer.expected.issuer", false, func(c *Config) value { return text(&c.OAuth.Issuer, "") },
		"Expected iss claim of the provider's tokens. Setting this key enables OAuth for Kafka and " +
			"HTTP; use the same settings on all nodes and brokers."},
	{"sasl.oauthbearer.expected.audience", false, func(c *Config) value { return nameList(&c.OAuth.Audiences) },
		"Accepted audiences. A token's aud claim must contain one of these values. OAuth requires " +
			"this key or sasl.oauthbearer.expected.client.id."},
	{"sasl.oauthbearer.expected.client.id", false, func(c *Config) value { return nameList(&c.OAuth.ClientIDs) },
		"Accepted values of the client_id claim for tokens without an aud claim, such as Amazon Cognito access tokens."},
	{"sasl.oauthbearer.check.access.token.type", false, func(c *Config) value { return boolean(&c.OAuth.AccessTokensOnly) },
		"Accept only access tokens, and reject ID tokens. Leave this key disabled for Google and Kubernetes."},
	{"sasl.oauthbearer.jwks.endpoint.url", false, func(c *Config) value { return text(&c.OAuth.JWKSURL, "") },
		"Location of the provider's public keys (JWKS): an https URL, http on loopback, or " +
			"file:///PATH; empty uses discovery from the issuer."},
	{"sasl.oauthbearer.jwks.endpoint.refresh.ms", false, func(c *Config) value { return millis(&c.OAuth.RefreshInterval, 100, year) },
		"How often the provider's keys are fetched, and therefore how long a revoked key is still " +
			"accepted. A token with an unknown key also triggers a fetch."},
	{"sasl.oauthbearer.ca.file", false, func(c *Config) value { return path(&c.OAuth.CAFile) },
		"PEM certificates of the CAs that sign the provider's certificate; empty uses the system trust store."},
	{"sasl.oauthbearer.server.bearer.token.location", false, func(c *Config) value { return path(&c.OAuth.TokenFile) },
		"File with a bearer token for fetching the provider's keys, as Kubernetes requires. The file is read for each fetch."},
	{"sasl.oauthbearer.sub.claim.name", false, func(c *Config) value { return text(&c.OAuth.SubjectClaim, "") },
		"The claim that contains the name of the principal, User:NAME. Use dots to select a nested claim."},
	{"sasl.oauthbearer.groups.claim.name", false, func(c *Config) value { return text(&c.OAuth.GroupsClaim, "") },
		"The claim that lists a token's groups, for ACLs that name Group:NAME. Use dots to select a nested claim."},
	{"sasl.oauthbearer.groups.claim.required", false, func(c *Config) value { return boolean(&c.OAuth.GroupsClaimRequired) },
		"Reject a token without the groups claim. Otherwise the deny ACLs of all groups apply to such a token."},
	{"sasl.oauthbearer.shared.names", false, sharedNames,
		"Whether a token's principal may have the same name as a stored user, a certificate subject or ANONYMOUS, and so get " +
			"that principal's permissions. auto rejects such tokens, unless the cluster was created before 0.5.0."},
	{"sasl.oauthbearer.clock.skew.seconds", false, func(c *Config) value { return seconds(&c.OAuth.ClockSkew, 0, 86_400) },
		"Clock skew allowed when checking a token's exp, nbf and iat claims."},
	{"connections.max.reauth.ms", false, func(c *Config) value { return millis(&c.Kafka.MaxReauth, 0, year) },
		"Maximum time before a SASL client of any mechanism must reauthenticate; 0 requires " +
			"reauthentication only when the client's token expires."},
}

func sharedNames(c *Config) value {
	return oneOf(&c.OAuth.SharedNames, oauth.SharedNamesAuto, oauth.SharedNamesAllow, oauth.SharedNamesReject)
}

// seconds is a time that Kafka counts in seconds.
func seconds(to *time.Duration, least, most int64) value {
	parse := func(text string) (int64, error) { return quantity.Time(text, time.Second) }
	return number(to, least, most, time.Second, unit{"int", " seconds, or the equivalent in s, m or h", parse})
}

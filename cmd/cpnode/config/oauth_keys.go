package config

import (
	"time"

	"github.com/cpnode/cpnode/internal/quantity"
)

var oauthKeys = []Key{
	{"sasl.oauthbearer.expected.issuer", false, func(c *Config) value { return text(&c.OAuth.Issuer, "") },
		"The iss claim of the provider's tokens. Enables OAuth for Kafka and HTTP; use the same settings on all nodes and brokers."},
	{"sasl.oauthbearer.expected.audience", false, func(c *Config) value { return nameList(&c.OAuth.Audiences) },
		"Values of which a token's aud claim must have one; required for OAuth."},
	{"sasl.oauthbearer.jwks.endpoint.url", false, func(c *Config) value { return text(&c.OAuth.JWKSURL, "") },
		"The provider's public keys: an https URL, http on loopback, or file:///PATH; empty uses discovery from the issuer."},
	{"sasl.oauthbearer.jwks.endpoint.refresh.ms", false, func(c *Config) value { return millis(&c.OAuth.RefreshInterval, 100, year) },
		"How often the keys are fetched, and so how long a withdrawn key is accepted. An unknown key causes a fetch too."},
	{"sasl.oauthbearer.ca.file", false, func(c *Config) value { return path(&c.OAuth.CAFile) },
		"PEM certificates of the CAs that sign the provider's certificate; empty uses the system's."},
	{"sasl.oauthbearer.sub.claim.name", false, func(c *Config) value { return text(&c.OAuth.SubjectClaim, "") },
		"The claim that names the principal, User:NAME."},
	{"sasl.oauthbearer.clock.skew.seconds", false, func(c *Config) value { return seconds(&c.OAuth.ClockSkew, 0, 86_400) },
		"Tolerance for a token's exp, nbf and iat claims."},
	{"connections.max.reauth.ms", false, func(c *Config) value { return millis(&c.Kafka.MaxReauth, 0, year) },
		"How soon a SASL client of any mechanism must authenticate again; 0 requires it only when its token expires."},
}

// seconds is a time that Kafka counts in seconds.
func seconds(to *time.Duration, least, most int64) value {
	parse := func(text string) (int64, error) { return quantity.Time(text, time.Second) }
	return number(to, least, most, time.Second, unit{"int", " seconds, or the equivalent in s, m or h", parse})
}

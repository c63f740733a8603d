package oauth

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/go-jose/go-jose/v4/jwt"
)

const (
	// maxNameBytes bounds the name of a principal.
	maxNameBytes = 1024
	// googleIssuer is the one provider whose tokens may also name it without the scheme.
	googleIssuer = "https://accounts.google.com"
	// longestValidity keeps an expiry from overflowing as a number of milliseconds.
	longestValidity = 100 * 365 * 24 * time.Hour
)

// claimSet is the payload of a token.
type claimSet map[string]any

// find returns a claim, or nil. Dots lead into nested objects, but may also be part of a name, as in kubernetes.io.namespace.
func (c claimSet) find(path string) any {
	if value, found := c[path]; found {
		return value
	}
	for i, r := range path {
		if r != '.' {
			continue
		}
		inner, isObject := c[path[:i]].(map[string]any)
		if !isObject {
			continue
		}
		if value := claimSet(inner).find(path[i+1:]); value != nil {
			return value
		}
	}
	return nil
}

// text returns a claim that is a string, and nothing for any other.
func (c claimSet) text(path string) string {
	text, _ := c.find(path).(string)
	return text
}

// has reports whether one of the claims is present.
func (c claimSet) has(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return c[name] != nil })
}

// hasUnverifiedEmail reports whether the provider says that anybody may have entered the address. Many tokens do not say, and some
// providers write the value as a string.
func (c claimSet) hasUnverifiedEmail() bool {
	verified := c["email_verified"]
	return verified != nil && verified != true && verified != "true"
}

// checkClaims returns what a token proves if its signature is valid.
func (c *Config) checkClaims(token *jwt.JSONWebToken, now time.Time) (Grant, error) {
	var registered jwt.Claims
	var all claimSet
	if err := token.UnsafeClaimsWithoutVerification(&registered, &all); err != nil {
		return Grant{}, &Rejection{Reason: "the token's claims are malformed"}
	}
	if err := c.checkIssuer(registered.Issuer); err != nil {
		return Grant{}, err
	}
	if err := c.checkKind(headerType(token), all); err != nil {
		return Grant{}, err
	}
	certificate, err := boundCertificate(all)
	if err != nil {
		return Grant{}, err
	}
	if headerType(token) == accessTokenType && len(registered.Audience) == 0 { // RFC 9068 admits it by no other claim
		return Grant{}, &Rejection{Reason: "the token has the type at+jwt, which requires an aud claim, but has none"}
	}
	if err := c.checkAudience(registered.Audience, all.text("client_id")); err != nil {
		return Grant{}, err
	}
	if err := c.checkTimes(&registered, now); err != nil {
		return Grant{}, err
	}
	name := all.text(c.SubjectClaim)
	if strings.TrimSpace(name) == "" || len(name) > maxNameBytes || strings.ContainsFunc(name, unicode.IsControl) {
		return Grant{}, &Rejection{Reason: "the token has no usable name in the claim of sasl.oauthbearer.sub.claim.name"}
	}
	if c.SubjectClaim == "email" && all.hasUnverifiedEmail() {
		return Grant{}, &Rejection{Reason: "the token's name comes from its email claim, but its email_verified claim is not true"}
	}
	validity := min(registered.Expiry.Time().Sub(now), longestValidity) + c.ClockSkew
	grant := Grant{Name: name, Expires: now.Add(validity), Groups: all.groups(c.GroupsClaim), Certificate: certificate}
	if c.GroupsClaim != "" && !all.isWithheld(c.GroupsClaim) && all.find(c.GroupsClaim) == nil {
		if c.GroupsClaimRequired {
			return Grant{}, &Rejection{"the token does not have the required claim named by sasl.oauthbearer.groups.claim.name", name}
		}
		grant.OtherLists = fmt.Sprint(all.lists(maxListDepth))
	}
	return grant, nil
}

func (c *Config) checkIssuer(issuer string) error {
	if issuer == c.Issuer || (c.Issuer == googleIssuer && "https://"+issuer == googleIssuer) {
		return nil
	}
	return &Rejection{"the token's issuer is not sasl.oauthbearer.expected.issuer", issuer}
}

// checkAudience goes by the client only if the token names no audience: one that names another is meant for another service.
func (c *Config) checkAudience(audience jwt.Audience, clientID string) error {
	switch {
	case slices.ContainsFunc(c.Audiences, audience.Contains):
		return nil
	case len(audience) > 0 || (len(c.ClientIDs) == 0 && clientID == ""):
		return &Rejection{"the token's audience is not in sasl.oauthbearer.expected.audience", strings.Join(audience, ",")}
	case !slices.Contains(c.ClientIDs, clientID):
		return &Rejection{"the token has no audience, and its client_id is not in sasl.oauthbearer.expected.client.id", clientID}
	}
	return nil
}

func (c *Config) checkTimes(claims *jwt.Claims, now time.Time) error {
	switch err := claims.ValidateWithLeeway(jwt.Expected{Time: now}, c.ClockSkew); {
	case errors.Is(err, jwt.ErrExpired):
		return &Rejection{"the token has expired", claims.Expiry.Time().UTC().Format(time.RFC3339)}
	case err != nil:
		return &Rejection{Reason: "the token is not valid yet; compare the clocks, or raise sasl.oauthbearer.clock.skew.seconds"}
	case claims.Expiry == nil:
		return &Rejection{Reason: "the token has no exp claim"}
	}
	return nil
}

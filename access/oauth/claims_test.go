package oauth_test

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/test/framework/oidc"
)

const logoutEvent = "http://schemas.openid.net/event/backchannel-logout"

type object = map[string]any

func TestKindsOfToken(t *testing.T) {
	t.Parallel()
	p := oidc.Start(t)
	config := p.Config()
	lenient := oidc.Run(t, config, "")
	config.AccessTokensOnly = true
	strict := oidc.Run(t, config, "")
	const accessToken, idToken = "", "is an ID token"
	for name, c := range map[string]struct {
		header string
		claims oidc.Claims
		reason string
	}{
		"RFC 9068":               {"at+jwt", nil, accessToken},
		"RFC 9068, in full":      {"application/AT+JWT", nil, accessToken},
		"Keycloak":               {"JWT", oidc.Claims{"typ": "Bearer", "nonce": "n"}, accessToken},
		"token_type":             {"JWT", oidc.Claims{"token_type": "Bearer"}, accessToken},
		"Cognito":                {"", oidc.Claims{"token_use": "access"}, accessToken},
		"Entra ID, a user":       {"JWT", oidc.Claims{"scp": "kafka"}, accessToken},
		"Entra ID, an app":       {"JWT", oidc.Claims{"azpacr": "1"}, accessToken},
		"Okta":                   {"", oidc.Claims{"cid": "c", "scp": []string{"kafka"}}, accessToken},
		"Auth0, an app":          {"JWT", oidc.Claims{"gty": "client-credentials"}, accessToken},
		"a plain ID token":       {"JWT", oidc.Claims{"azp": "kafka"}, idToken},
		"an ID token with scope": {"JWT", oidc.Claims{"scope": "openid", "at_hash": "h"}, idToken},
		"Keycloak's ID token":    {"JWT", oidc.Claims{"typ": "ID", "scope": "openid"}, idToken},
		"Cognito's ID token":     {"", oidc.Claims{"token_use": "id"}, idToken},
		"logout, by its header":  {"logout+jwt", nil, "logout token"},
		"logout, by its event":   {"JWT", oidc.Claims{"events": object{logoutEvent: object{}}}, "logout"},
		"Keycloak's refresh":     {"JWT", oidc.Claims{"typ": "Refresh"}, "type is neither"},
		"introspection":          {"token-introspection+jwt", nil, "type is neither"},
		"DPoP":                   {"at+jwt", oidc.Claims{"cnf": object{"jkt": "k"}}, "DPoP"},
		"another binding":        {"at+jwt", oidc.Claims{"cnf": object{"kid": "k"}}, "cnf claim"},
	} {
		token := p.Typed(c.header, "ada", c.claims)
		if c.reason == accessToken {
			require.NoError(t, verify(t, strict, token), name)
		} else {
			require.ErrorContains(t, verify(t, strict, token), c.reason, name)
		}
		if c.reason == accessToken || c.reason == idToken {
			require.NoError(t, verify(t, lenient, token), name)
		} else {
			require.ErrorContains(t, verify(t, lenient, token), c.reason, name)
		}
	}
}

func TestAClientAdmitsOnlyTokensWithoutAnAudience(t *testing.T) {
	t.Parallel()
	p := oidc.Start(t)
	config := p.Config()
	config.Audiences = nil
	config.ClientIDs = []string{"shop"}
	v := oidc.Run(t, config, "")
	require.NoError(t, verify(t, v, p.Token("ada", oidc.Claims{"aud": nil, "client_id": "shop"})))
	require.ErrorContains(t, verify(t, v, p.Token("ada", oidc.Claims{"aud": nil, "client_id": "web"})), "expected.client.id")
	require.ErrorContains(t, verify(t, v, p.Token("ada", oidc.Claims{"aud": nil})), "expected.client.id")
	require.ErrorContains(t, verify(t, v, p.Token("ada", oidc.Claims{"aud": "billing", "client_id": "shop"})), "audience is not")
	require.ErrorContains(t, verify(t, v, p.Typed("at+jwt", "ada", oidc.Claims{"aud": nil, "client_id": "shop"})), "requires an aud")
}

func TestClaimsMustBeUTF8(t *testing.T) {
	t.Parallel()
	p := oidc.Start(t)
	v := oidc.Run(t, p.Config(), "")
	token := p.Token("jürgen", nil)
	require.NoError(t, verify(t, v, token))
	parts := strings.Split(token, ".")
	claims, err := base64.RawURLEncoding.DecodeString(parts[1])
	require.NoError(t, err)
	parts[1] = base64.RawURLEncoding.EncodeToString(bytes.Replace(claims, []byte("ü"), []byte{0xfc}, 1))
	require.ErrorContains(t, verify(t, v, strings.Join(parts, ".")), "not UTF-8")
}

func TestGoogleHasTwoSpellings(t *testing.T) {
	t.Parallel()
	p := oidc.Start(t)
	config := p.Config()
	config.Issuer = "https://accounts.google.com"
	config.JWKSURL = p.URL + "/keys"
	require.NoError(t, verify(t, oidc.Run(t, config, ""), p.Token("ada", oidc.Claims{"iss": "accounts.google.com"})))
	config.Issuer = "https://login.example.com"
	require.ErrorContains(t, verify(t, oidc.Run(t, config, ""), p.Token("ada", oidc.Claims{"iss": "login.example.com"})), "issuer")
}

func TestGroupsOfAToken(t *testing.T) {
	t.Parallel()
	p := oidc.Start(t)
	var many []string
	for i := range 500 {
		many = append(many, fmt.Sprintf("%036d", i))
	}
	const unknown = oauth.Groups("")
	some := []string{"/team/a", "CN=b,O=c"}
	for _, c := range []struct {
		claim  string
		claims oidc.Claims
		want   oauth.Groups
	}{
		{"groups", oidc.Claims{"groups": []string{"b", "a", "b", "", "x\ny"}}, "\na\nb\n"},
		{"groups", oidc.Claims{"groups": many}, oauth.GroupsOf(many...)},
		{"groups", oidc.Claims{"groups": "Domain Users"}, oauth.GroupsOf("Domain Users")},
		{"groups", nil, unknown},
		{"cognito:groups", oidc.Claims{"cognito:groups": some}, oauth.GroupsOf(some...)},
		{"https://example.com/groups", oidc.Claims{"https://example.com/groups": some}, oauth.GroupsOf(some...)},
		{"realm_access.roles", oidc.Claims{"realm_access": object{"roles": some}}, oauth.GroupsOf(some...)},
		{"access.a.b.roles", oidc.Claims{"access": object{"a": object{}, "a.b": object{"roles": some}}}, oauth.GroupsOf(some...)},
		{"kubernetes.io.namespace", oidc.Claims{"kubernetes.io": object{"namespace": "shop"}}, oauth.GroupsOf("shop")},
		{"roles", oidc.Claims{"roles": some, "_claim_names": object{"groups": "src1"}}, oauth.GroupsOf(some...)},
		{"groups", oidc.Claims{"_claim_names": object{"groups": "src1"}}, unknown},
		{"groups", oidc.Claims{"hasgroups": true}, unknown},
		{"groups", oidc.Claims{"groups": []any{"a", 7}}, unknown},
		{"groups", oidc.Claims{"groups": object{"a": true}}, unknown},
		{"", oidc.Claims{"groups": some}, unknown},
	} {
		config := p.Config()
		config.GroupsClaim = c.claim
		config.RefreshInterval = time.Hour
		grant, err := oidc.Run(t, config, "").Verify(t.Context(), p.Token("ada", c.claims))
		require.NoError(t, err)
		require.Equal(t, c.want, grant.Groups, "%s in %.200v", c.claim, c.claims)
	}
	require.Equal(t, some, slices.Collect(oauth.GroupsOf(some...).All()))
	require.True(t, oauth.GroupsOf().Known())
}

func TestAnEmptiedKeySetWithdrawsAllKeys(t *testing.T) {
	t.Parallel()
	p := oidc.Start(t)
	cache := filepath.Join(t.TempDir(), "keys")
	var document atomic.Pointer[string]
	keys := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if text := document.Load(); text != nil {
			fmt.Fprint(w, *text)
			return
		}
		http.Redirect(w, r, p.URL+"/keys", http.StatusFound)
	}))
	t.Cleanup(keys.Close)
	config := p.Config()
	config.JWKSURL = keys.URL
	v := oidc.Run(t, config, cache)
	token := p.Token("ada", nil)
	require.NoError(t, verify(t, v, token))
	stranger := oidc.Start(t).Token("ada", oidc.Claims{"iss": p.URL}) // its verification waits for a fetch

	document.Store(new(`{"error":"maintenance"}`))
	require.ErrorIs(t, verify(t, v, stranger), oauth.ErrNoKeys)
	require.NoError(t, verify(t, v, token), "that was no key set")

	document.Store(new(`{"keys":[]}`))
	require.ErrorAs(t, verify(t, v, stranger), new(*oauth.Rejection))
	require.ErrorContains(t, verify(t, v, token), "any of the provider's keys")
	require.Eventually(t, func() bool {
		restarted, err := oauth.New(config, cache, nil)
		return err == nil && string(restarted.Export()) == string(v.Export())
	}, patience, time.Millisecond, "a restart must not bring the keys back")
}

func TestKeysAreFetchedWithAToken(t *testing.T) {
	t.Parallel()
	p := oidc.Start(t)
	file := filepath.Join(t.TempDir(), "token")
	p.Demands.Store(new("Bearer second"))
	config := p.Config()
	config.TokenFile = file
	_, err := oauth.New(config, "", nil)
	require.ErrorContains(t, err, "sasl.oauthbearer.server.bearer.token.location")
	require.NoError(t, os.WriteFile(file, []byte("first\n"), 0o600))
	v := oidc.Run(t, config, "")
	token := p.Token("ada", nil)
	require.ErrorIs(t, verify(t, v, token), oauth.ErrNoKeys)
	require.NoError(t, os.WriteFile(file, []byte("second\n"), 0o600))
	require.NoError(t, verify(t, v, token))

	redirecting := httptest.NewServer(http.RedirectHandler(p.URL+"/keys", http.StatusFound))
	t.Cleanup(redirecting.Close)
	config.JWKSURL = redirecting.URL
	require.ErrorIs(t, verify(t, oidc.Run(t, config, ""), token), oauth.ErrNoKeys, "another server does not get the token")
}

func TestAnEmailAsNameMustNotBeUnverified(t *testing.T) {
	t.Parallel()
	p := oidc.Start(t)
	config := p.Config()
	bySubject := oidc.Run(t, config, "")
	config.SubjectClaim = "email"
	byEmail := oidc.Run(t, config, "")
	token := func(verified any) string {
		return p.Token("ada", oidc.Claims{"email": "ada@example.com", "email_verified": verified})
	}
	for _, verified := range []any{nil, true, "true"} {
		require.NoError(t, verify(t, byEmail, token(verified)), verified)
	}
	for _, verified := range []any{false, "false", []bool{true}} {
		require.ErrorContains(t, verify(t, byEmail, token(verified)), "email_verified", verified)
		require.NoError(t, verify(t, bySubject, token(verified)), verified)
	}
}

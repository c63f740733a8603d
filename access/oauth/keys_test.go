package oauth_test

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/test/framework/oidc"
)

func TestWhichPublishedKeysVerify(t *testing.T) {
	t.Parallel()
	p := oidc.Start(t)
	private, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	token := p.Sign(jose.SigningKey{Algorithm: jose.RS256, Key: jose.JSONWebKey{Key: private, KeyID: "k"}}, "ada", nil)
	type members = map[string]any
	for name, c := range map[string]struct {
		members  members
		verifies bool
		warning  string
	}{
		"plain":                {verifies: true},
		"padded":               {members: members{"n": base64.URLEncoding.EncodeToString(private.N.Bytes())}, verifies: true},
		"standard base64":      {members: members{"n": base64.StdEncoding.EncodeToString(private.N.Bytes())}, verifies: true},
		"a damaged thumbprint": {members: members{"x5t": "?"}, verifies: true},
		"for verifying":        {members: members{"key_ops": []string{"verify"}}, verifies: true},
		"for signing":          {members: members{"key_ops": []string{"sign"}}, verifies: true},
		"for wrapping keys":    {members: members{"key_ops": []string{"wrapKey"}}},
		"for nothing":          {members: members{"key_ops": []string{}}},
		"for encryption":       {members: members{"use": "enc", "key_ops": []string{"verify"}}},
		"too short":            {members: members{"n": base64.RawURLEncoding.EncodeToString(private.N.Bytes()[:99])}, warning: "fewer"},
		"damaged":              {members: members{"n": "?"}, warning: "cannot be used"},
	} {
		key := members{"kty": "RSA", "kid": "k", "e": "AQAB", "n": base64.RawURLEncoding.EncodeToString(private.N.Bytes())}
		maps.Copy(key, c.members)
		set, err := json.Marshal(members{"keys": []any{key, p.Keys().Keys[0]}})
		require.NoError(t, err)
		config := p.Config()
		path := filepath.Join(t.TempDir(), "keys.json")
		require.NoError(t, os.WriteFile(path, set, 0o600))
		config.JWKSURL = "file://" + path
		var log bytes.Buffer
		v, err := oauth.New(config, "", slog.New(slog.NewTextHandler(&log, nil)))
		require.NoError(t, err)
		require.Equal(t, c.verifies, bytes.Contains(v.Export(), []byte(`"kid":"k"`)), name)
		if c.verifies {
			require.NoError(t, verify(t, v, token), name)
		}
		require.Contains(t, log.String(), c.warning, name)
		require.Equal(t, c.warning == "", log.Len() == 0, name)
	}
}

func TestTheGroupsClaimCanBeRequired(t *testing.T) {
	t.Parallel()
	p := oidc.Start(t)
	config := p.Config()
	config.GroupsClaimRequired = true
	config.GroupsClaim = ""
	require.ErrorContains(t, config.Validate(), "needs sasl.oauthbearer.groups.claim.name")
	config.GroupsClaim = "groups"
	v := oidc.Run(t, config, "")
	require.ErrorContains(t, verify(t, v, p.Token("ada", nil)), "does not have the required claim")
	require.NoError(t, verify(t, v, p.Token("ada", oidc.Claims{"groups": []string{}})))
	grant, err := v.Verify(t.Context(), p.Token("ada", oidc.Claims{"hasgroups": true}))
	require.NoError(t, err)
	require.False(t, grant.Groups.Known(), "a claim that was withheld for its size brings all denials")
}

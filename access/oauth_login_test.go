package access

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/oidc"
)

func TestOAuthTokenIsNoStoredUser(t *testing.T) {
	t.Parallel()
	w, p := oauthWorld(t, oauth.SharedNamesAllow)
	w.user("ada", "secret")
	w.do(&ops.PutUserRequest{Name: "ada", Role: ops.RoleAdmin})
	w.acls("ALLOW ada READ LITERAL orders *")
	ada, err := w.Token(t.Context(), client, p.Token("ada", nil))
	require.NoError(t, err)
	require.True(t, w.Allows(ada, Read.Topic("orders")))
	require.False(t, w.Allows(ada, Write.Topic("orders")), "the stored user's admin flag")
	root, err := w.Token(t.Context(), client, p.Token("root", nil))
	require.NoError(t, err)
	require.True(t, w.Allows(root, Alter.Cluster()))
	require.Equal(t, "the token has expired", w.rules().lapsed(root, func() time.Time { return time.Now().Add(2 * time.Hour) }))

	cleartext := Peer{Port: PortKafka}
	require.NotContains(t, w.Mechanisms(cleartext), OAuthBearer)
	_, err = w.SASL(cleartext, OAuthBearer)
	require.ErrorContains(t, err, reasonCleartext)
	token := p.Token("ada", oidc.Claims{"aud": "web"})
	_, err = w.Token(t.Context(), client, token)
	require.EqualError(t, err, "UNAUTHENTICATED: invalid or expired credentials")
	require.Contains(t, w.log.String(), `expected.audience" found=web`)
	require.NotContains(t, w.log.String(), strings.Split(token, ".")[1])
}

func TestOAuthMessages(t *testing.T) {
	token, actAs, ok := parseOAuthMessage([]byte("n,a=x=2Cy=3D,\x01host=h\x01auth=bearer t.o.k\x01traceId=a=b\x01\x01"))
	require.True(t, ok)
	require.Equal(t, []string{"t.o.k", "x,y="}, []string{token, actAs})
	for _, message := range []string{
		"", "\x01", "n,,\x01\x01", "n,,\x01auth=Bearer t\x01", "p=tls-unique,,\x01auth=Bearer t\x01\x01", "n,,\x01auth=Basic t\x01\x01",
		"n,,\x01auth=Bearer t\x01auth=Bearer u\x01\x01", "n,,\x01auth=Bearer t\x01flag\x01\x01",
	} {
		_, _, ok := parseOAuthMessage([]byte(message))
		require.False(t, ok, "%q", message)
	}
}

func TestAFailedOAuthLoginIsExplainedFirst(t *testing.T) {
	t.Parallel()
	w, p := oauthWorld(t, "", 9)
	for message, status := range map[string]string{
		"n,,\x01auth=\x01\x01": "invalid_request", "n,,\x01auth=Bearer t.o.k\x01\x01": "invalid_token",
	} {
		exchange, err := w.SASL(client, OAuthBearer)
		require.NoError(t, err)
		challenge, id, err := exchange(t.Context(), []byte(message))
		require.NoError(t, err)
		require.Nil(t, id)
		require.JSONEq(t, `{"status":"`+status+`"}`, string(challenge))
		_, id, err = exchange(t.Context(), []byte("n,,\x01auth=Bearer "+p.Token("ada", nil)+"\x01\x01"))
		require.Error(t, err, "there is no second attempt")
		require.Nil(t, id)
	}
}

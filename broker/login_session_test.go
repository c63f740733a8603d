package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/test/framework/oidc"
)

func bearer(token string) sasl.Mechanism {
	return oauth.Auth{Token: token, Extensions: map[string]string{"traceId": "1"}}.AsMechanism()
}

// sendToken begins a login, and returns the request with its token.
func (l line) sendToken(token string) kmsg.Request {
	l.ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: access.OAuthBearer})
	r := &kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte("n,,\x01auth=Bearer " + token + "\x01\x01")}
	l.send(r)
	return r
}

// sessionOf logs in, and returns the lifetime of the session.
func (l line) sessionOf(token string) time.Duration {
	response := l.receive(l.sendToken(token)).(*kmsg.SASLAuthenticateResponse)
	require.Zero(l.t, response.ErrorCode)
	require.Empty(l.t, response.SASLAuthBytes)
	return time.Duration(response.SessionLifetimeMillis) * time.Millisecond
}

func TestOAuthSessions(t *testing.T) {
	t.Parallel()
	p, objects := oidc.Start(t), objectstore.NewMemory(nil)
	config := p.Config()
	config.ClockSkew = 0
	b := startGuarded(t, objects, func(plane *api.EmbeddedConfig, c *Config) {
		plane.OAuth, plane.SuperUsers, c.MaxReauth = oidc.Run(t, config, ""), "User:root", 10*time.Minute
	})
	asking, root := b.listen(t, beyondLoopback), p.Token("root", nil)

	t.Run("both handshakes take a large token, and report a bad one", func(t *testing.T) {
		t.Parallel()
		for version := range int16(2) {
			l := dialLine(t, asking)
			require.NoError(t, l.logIn(version, bearer(p.Token("root", oidc.Claims{"groups": strings.Repeat("g", 20<<10)}))))
			require.Empty(t, codesIn(l.ask(&kmsg.DescribeClusterRequest{})))
		}
		l := dialLine(t, asking)
		challenge := l.receive(l.sendToken(p.Token("root", oidc.Claims{"aud": "web"}))).(*kmsg.SASLAuthenticateResponse)
		require.JSONEq(t, `{"status":"invalid_token"}`, string(challenge.SASLAuthBytes))
		last := l.ask(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte{1}}).(*kmsg.SASLAuthenticateResponse)
		require.Equal(t, kerr.SaslAuthenticationFailed.Code, last.ErrorCode)
		l.requireEnd("a failed login")
		require.ErrorIs(t, dialLine(t, asking).logIn(1, oauth.Auth{Zid: "ada", Token: root}.AsMechanism()), kerr.SaslAuthenticationFailed)
	})

	t.Run("a re-authentication keeps the principal and the mechanism", func(t *testing.T) {
		t.Parallel()
		l := dialLine(t, asking)
		require.InDelta(t, 10*time.Minute, l.sessionOf(root), float64(patience))
		require.ErrorIs(t, l.logIn(1, bearer(p.Token("ada", nil))), kerr.SaslAuthenticationFailed)
		l.requireEnd("another principal")
		b.addAdmin(t, "bob")
		l = dialAs(t, asking, "bob")
		require.NoError(t, l.logIn(1, mechanisms("bob", password)[1]))
		require.ErrorIs(t, l.logIn(1, bearer(p.Token("bob", nil))), kerr.IllegalSaslState)
	})

	t.Run("the expiry spares requests in flight and links", func(t *testing.T) {
		t.Parallel()
		pool := startPoolOn(t, b.embedded, objects, 2)
		until(t, "all brokers are known", func() bool {
			return len(pool.brokers[0].brokers.List(t.Context())) == 3 && len(pool.brokers[1].brokers.List(t.Context())) == 3
		})
		group, renewed, lapsed := pool.groupAt(t, 1), dialLine(t, pool.direct[0]), dialLine(t, asking)
		topic := dialLine(t, b.addr).addTopic("orders")
		expiry := time.Unix(time.Now().Unix()+3, 0)
		brief := p.Token("root", oidc.Claims{"exp": expiry.Unix()})
		require.LessOrEqual(t, renewed.sessionOf(brief), 3*time.Second)
		lapsed.sessionOf(brief)
		fetch := topic.request(kmsg.Fetch, 12).(*kmsg.FetchRequest)
		fetch.MinBytes, fetch.MaxWaitMillis = 1<<20, int32(time.Until(expiry).Milliseconds()+400)
		lapsed.send(fetch)
		heartbeat := renewed.joinAlone(group)

		require.Empty(t, codesIn(lapsed.receive(fetch)))
		until(t, "the token has expired", func() bool { return time.Since(expiry) > 10*time.Millisecond })
		lapsed.send(&kmsg.MetadataRequest{})
		lapsed.requireEnd("the next request")
		require.Greater(t, renewed.sessionOf(root), time.Minute)
		require.NoError(t, renewed.beat(heartbeat))
	})
}

func TestUndecidedLoginClosesTheConnection(t *testing.T) {
	t.Parallel()
	p := oidc.Start(t)
	p.Unavailable.Store(true)
	b := startGuarded(t, objectstore.NewMemory(nil), func(plane *api.EmbeddedConfig, _ *Config) {
		plane.OAuth = oidc.Run(t, p.Config(), "")
	})
	l := dialLine(t, b.addr)
	l.sendToken(p.Token("ada", nil))
	l.requireEnd("clients would not retry after an error")
}

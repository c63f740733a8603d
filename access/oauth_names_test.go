package access

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/oidc"
)

// oauthWorld is a cluster with a provider, which has been at the given feature levels.
func oauthWorld(t *testing.T, sharedNames string, levels ...uint64) (*world, *oidc.Provider) {
	w := newWorld(t)
	p := oidc.Start(t)
	config := p.Config()
	config.SharedNames = sharedNames
	config.GroupsClaim = "groups"
	w.Guard = New(w, Config{
		SuperUsers: []string{"User:root", "Group:operators"}, OAuth: oidc.Run(t, config, ""),
		Logger: slog.New(slog.NewTextHandler(&w.log, nil)),
	})
	for _, level := range levels {
		w.do(&ops.RaiseFeatureLevel{Level: level})
	}
	return w, p
}

// mirrored returns the guard of a broker without disks that has the present rules.
func (w *world) mirrored() *Guard {
	var sent Snapshot
	require.NoError(w.t, w.store.View(func(tx *store.ReadTx) error {
		s, err := w.Snapshot(tx)
		require.NoError(w.t, err)
		text, err := json.Marshal(s)
		require.NoError(w.t, err)
		return json.Unmarshal(text, &sent)
	}))
	m := NewMirror(Config{OAuth: w.oauth})
	require.NoError(w.t, m.Set(&sent, time.Now().Add(time.Hour)))
	return m.Guard()
}

func TestTokensNamedLikeOthers(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		key             string
		levels          []uint64
		accepted, warns bool
	}{
		"a new cluster":          {oauth.SharedNamesAuto, []uint64{9}, false, false},
		"after an upgrade":       {oauth.SharedNamesAuto, []uint64{8, 9}, true, true},
		"allowed in a new one":   {oauth.SharedNamesAllow, []uint64{9}, true, false},
		"rejected in an old one": {oauth.SharedNamesReject, []uint64{8, 9}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, p := oauthWorld(t, c.key, c.levels...)
			require.Zero(t, w.Version(), "access control has not been used")
			check := func(name string) {
				for _, g := range []*Guard{w.Guard, w.mirrored()} {
					_, err := g.Token(t.Context(), client, p.Token(name, nil))
					require.Equal(t, c.accepted, err == nil, name)
				}
			}
			check(ops.AnonymousName)
			check("CN=shop,O=Acme")
			early, err := w.Token(t.Context(), client, p.Token("root", nil))
			require.NoError(t, err, "a super user who is not stored")
			w.user("root", "secret")
			check("root")
			require.Equal(t, c.accepted, w.Check(early) == nil)
			require.Equal(t, c.accepted, w.Allows(early, Alter.Cluster()))
			require.Equal(t, c.accepted, w.Grants(early, Describe.Topic("orders")))
			require.Equal(t, c.warns, strings.Contains(w.log.String(), "was created before 0.5.0"))
			require.Equal(t, !c.accepted, strings.Contains(w.log.String(), "same name as a stored user"))
		})
	}
}

func TestATokenDoesNotInheritFromADeletedUser(t *testing.T) {
	t.Parallel()
	w, p := oauthWorld(t, "", 9)
	accepted := func(want bool, name, why string) {
		t.Helper()
		for _, g := range []*Guard{w.Guard, w.mirrored()} {
			_, err := g.Token(t.Context(), client, p.Token(name, nil))
			require.Equal(t, want, err == nil, why)
			require.Equal(t, want, g.Check(&Identity{Kind: ByOAuth, Name: name}) == nil, why)
		}
	}
	reading := func(topic string) ops.ACL {
		return ops.ACL{ResourceType: ops.ResourceTopic, ResourceName: topic, PatternType: ops.PatternLiteral,
			Principal: "User:ada", Host: "*", Operation: string(Read), Permission: ops.Allow}
	}
	w.acls("ALLOW ada READ LITERAL orders *", "DENY ada READ LITERAL wages *", "DENY bob READ LITERAL orders *")
	for _, name := range []string{"ada", "bob", "root"} {
		w.user(name, "secret")
	}
	w.do(&ops.PutUserRequest{Name: "ada", DropMechanisms: []string{ops.ScramSHA256, ops.ScramSHA512}}) // as Kafka's tools do
	w.do(&ops.DeleteUserRequest{Name: "bob"})
	w.do(&ops.DeleteUserRequest{Name: "root"})
	accepted(true, "bob", "a denial grants nothing")
	w.acls("ALLOW ada READ LITERAL news *", "ALLOW root READ LITERAL news *")
	accepted(false, "ada", "a new ACL beside an old one")
	accepted(false, "root", "a new ACL for a super user")
	require.Contains(t, w.log.String(), "same name as a deleted user")

	w.do(&ops.DeleteAclsRequest{ACLs: []ops.ACL{reading("orders"), reading("news")}})
	accepted(true, "ada", "no ACL is left")
	w.acls("ALLOW ada READ LITERAL news *")
	accepted(true, "ada", "an ACL that was made for the token")

	w.user("ada", "secret")
	w.do(&ops.DeleteUserRequest{Name: "ada"})
	accepted(false, "ada", "a second deletion")
}

func TestSharedNamesIncludeDeletedUsers(t *testing.T) {
	t.Parallel()
	w, p := oauthWorld(t, oauth.SharedNamesAllow, 9)
	w.user("root", "secret")
	w.do(&ops.DeleteUserRequest{Name: "root"})
	root, err := w.Token(t.Context(), client, p.Token("root", nil))
	require.NoError(t, err)
	require.True(t, w.Allows(root, Alter.Cluster()))
}

func TestABoundTokenNeedsItsCertificate(t *testing.T) {
	t.Parallel()
	w, p := oauthWorld(t, "", 9)
	presenting := func(der string) Peer {
		state := &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{{Raw: []byte(der)}}}}
		return Policy{}.Peer(PortKafka, nil, "10.0.0.1:1", state)
	}
	sum := sha256.Sum256([]byte("own"))
	token := p.Token("ada", oidc.Claims{"cnf": map[string]string{"x5t#S256": base64.RawURLEncoding.EncodeToString(sum[:])}})
	_, err := w.Token(t.Context(), presenting("own"), token)
	require.NoError(t, err)
	for _, peer := range []Peer{client, presenting("other")} {
		_, err = w.Token(t.Context(), peer, token)
		require.Error(t, err)
	}
	require.Contains(t, w.log.String(), "bound to a client certificate")
}

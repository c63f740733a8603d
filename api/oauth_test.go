package api

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func (s *served) addGroupACL(t *testing.T, permission, group string) {
	_, err := s.embedded.CreateAcls(t.Context(), &ops.CreateAclsRequest{ACLs: []ops.ACL{{
		ResourceType: ops.ResourceCluster, ResourceName: ops.ClusterName, PatternType: ops.PatternLiteral,
		Principal: ops.GroupPrefix + group, Host: ops.Wildcard, Operation: string(access.Describe), Permission: permission,
	}}})
	require.NoError(t, err)
}

func TestLeaderAuthorizesAnOAuthCallerByItsNameAndGroups(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		leader := single(t, nil)
		leader.addUser(t, "ada", access.Describe.Cluster())
		leader.addGroupACL(t, ops.Allow, "staff")
		leader.addGroupACL(t, ops.Deny, "interns")
		leader.accessOn(t)
		for _, c := range []struct {
			name   string
			groups access.Groups
			want   ops.Code
		}{
			{"bob", oauth.GroupsOf("staff"), ""},
			{"bob", oauth.GroupsOf(), ops.Unauthorized},
			{"bob", oauth.GroupsOf("staff", "interns"), ops.Unauthorized},
			{"ada", oauth.GroupsOf("staff"), ops.Unauthenticated}, // the follower did not know the user yet
		} {
			by := &access.Identity{Kind: access.ByOAuth, Name: c.name, Groups: c.groups, Port: access.PortHTTP}
			require.EqualValues(t, access.ByCertificate, appendCaller(nil, by)[0], "a leader of release 0.8.0 expects this kind")
			sent := &wireCall{op: leader.embedded.operations["list-topics"], identity: by, body: []byte(`{}`)}
			frame := appendCall(nil, forwardWithCaller, sent)
			_, call, err := parseCall(frame)
			require.NoError(t, err)
			require.Equal(t, by, call.identity)
			a, err := parseResponse(leader.embedded.serveForwarded(t.Context(), frame))
			require.NoError(t, err)
			require.Equal(t, c.want, a.code, "%v", c)
		}
	})
}

func TestARejectedBearerTokenIsCalledInvalid(t *testing.T) {
	t.Parallel()
	r := httptest.NewRequest(http.MethodGet, sessionPath, nil)
	challenge := func() string {
		w := httptest.NewRecorder()
		addChallenge(w, r, ops.Unauthenticated)
		return w.Header().Get("WWW-Authenticate")
	}
	require.NotContains(t, challenge(), "error")
	r.Header.Set("Authorization", "Bearer opaque")
	require.Contains(t, challenge(), `error="invalid_token"`)
	r.Header.Set("X-Cpnode-Page", "1")
	require.NotContains(t, challenge(), "error", "the web UI must ask for the password when its session has ended")
}

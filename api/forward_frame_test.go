package api

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
)

func TestLeaderAuthorizesAnOAuthCallerByItsACLs(t *testing.T) {
	t.Parallel()
	leader := single(t, nil)
	leader.addUser(t, "ada", access.Describe.Cluster())
	leader.accessOn(t)
	for name, want := range map[string]ops.Code{"ada": "", "bob": ops.Unauthorized} {
		by := &access.Identity{Kind: access.ByOAuth, Name: name, Host: netip.MustParseAddr("127.0.0.1")}
		frame := appendCall(nil, forwardWithCaller, &wireCall{op: leader.embedded.operations["list-topics"],
			identity: by, body: []byte(`{}`)})
		_, call, err := parseCall(frame)
		require.NoError(t, err)
		require.Equal(t, access.ByCertificate, call.identity.Kind, "a leader of an earlier release knows no later kind")
		a, err := parseResponse(leader.embedded.serveForwarded(t.Context(), frame))
		require.NoError(t, err)
		require.Equal(t, want, a.code, name)
	}
}

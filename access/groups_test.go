package access

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/oidc"
)

func TestACLsOfGroups(t *testing.T) {
	t.Parallel()
	w, p := oauthWorld(t, "", 9)
	acl := func(permission, principal, topic string) ops.ACL {
		return ops.ACL{ResourceType: ops.ResourceTopic, ResourceName: topic, PatternType: ops.PatternLiteral,
			Principal: principal, Host: "*", Operation: string(Read), Permission: permission}
	}
	w.do(&ops.CreateAclsRequest{ACLs: []ops.ACL{
		acl(ops.Allow, "Group:/team/a", "orders"), acl(ops.Deny, "Group:interns", "*"),
		acl(ops.Allow, "User:ada", "own"), acl(ops.Allow, "User:Group:old", "orders"),
	}})
	in := func(groups ...string) oidc.Claims { return oidc.Claims{"groups": groups} }
	overage := oidc.Claims{"_claim_names": map[string]string{"groups": "src1"}}
	for _, c := range []struct {
		name        string
		claims      oidc.Claims
		orders, own bool
	}{
		{"ada", in("x", "/team/a"), true, true},
		{"ada", nil, false, false},
		{"ada", in("/team/a", "interns"), false, false},
		{"ada", in("operators", "interns"), true, true},
		{"ada", overage, false, false},
		{"ada", oidc.Claims{"realm_access": oidc.Claims{"roles": []string{"interns"}}}, false, false},
		{"ada", oidc.Claims{"teams": []string{"/team/a"}}, false, false},
		{"ada", oidc.Claims{"groups": []string{}, "teams": []string{"interns"}}, false, true},
		{"bob", in("ada", "*", "root", "old"), false, false},
		{"Group:/team/a", in("x"), false, false},
		{"/team/a", in("x"), false, false},
		{":/team/a", in("x"), false, false},
		{"operators", in("x"), false, false},
		{"Group:old", in("x"), true, false},
	} {
		for _, g := range []*Guard{w.Guard, w.mirrored()} {
			id, err := g.Token(t.Context(), client, p.Token(c.name, c.claims))
			require.NoError(t, err)
			require.Equal(t, c.orders, g.Allows(id, Read.Topic("orders")), "%v", c)
			require.Equal(t, c.own, g.Allows(id, Read.Topic("own")), "%v", c)
			require.Equal(t, c.orders || c.own, g.AllowsSomeTopic(id, Read), "%v", c)
			id.Groups = g.EffectiveGroups(id)
			require.Equal(t, c.orders, g.Grants(id, Read.Topic("orders")), "%v", c)
			require.Equal(t, c.own, g.Grants(id, Read.Topic("own")), "%v", c)
		}
	}
	require.Contains(t, w.log.String(), "the groups of an OAuth token are unknown")
	require.Equal(t, oauth.GroupsOf("interns"), w.EffectiveGroups(&Identity{Groups: oauth.GroupsOf("x", "interns")}))
	require.True(t, w.Allows(w.user("ada", "secret"), Read.Topic("own")), "a stored user is in no group")
}

func TestAMisspeltGroupsClaimIsReported(t *testing.T) {
	t.Parallel()
	lacking := oidc.Claims{
		"aud": []string{"kafka"}, "teams": []string{"interns"}, "realm_access": oidc.Claims{"roles": []string{"a"}}, "ids": []int{1},
	}
	warnings := func(tokens ...oidc.Claims) (int, string) {
		w, p := oauthWorld(t, "", 9)
		for _, claims := range tokens {
			_, err := w.Token(t.Context(), client, p.Token("ada", claims))
			require.NoError(t, err)
		}
		return strings.Count(w.log.String(), "no OAuth token has contained the claim"), w.log.String()
	}
	count, log := warnings(lacking, lacking)
	require.Equal(t, 1, count)
	require.Contains(t, log, `claims_with_lists="[realm_access.roles teams]"`)
	count, _ = warnings(oidc.Claims{"groups": []string{}}, lacking)
	require.Zero(t, count, "the claim exists")
}

package main

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/admin/acladmin"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/oidc"
)

// registerDisklessBroker adds a broker that is no member of the cluster.
func registerDisklessBroker(t *testing.T, n *child) {
	_, err := n.client.RegisterNodeBroker(t.Context(),
		&ops.RegisterNodeBrokerRequest{NodeID: "b", IncarnationID: "i", Endpoints: []string{"127.0.0.1:1"}})
	require.NoError(t, err)
	require.True(t, acladmin.MayHaveDisklessBrokers(t.Context(), n.client))
}

func TestPruneRetiresAGroupOfAdministrators(t *testing.T) {
	t.Parallel()
	n := startDev(t, filepath.Join(t.TempDir(), "data"))
	registerDisklessBroker(t, n)
	at := " --endpoints " + n.URL()
	runSteps(t, []step{
		{exitOK, "", "acl add Group:platform --allow all --cluster" + at, "added: 1"},
		{exitOK, "", "acl add Group:brokers --allow cluster-action,alter --cluster" + at, "added: 2"},
		{exitOK, "acls: []", "apply -f - --yes --prune acls" + at,
			"(?s)warning: stateless brokers may authenticate as Group:platform.*delete acl Group:platform.*applied 1 change"},
		{exitOK, "", "acl list Group:platform" + at, "^no ACLs"},
	})
}

func TestPruneKeepsOnlyWhatTheCallerNeedsOfItsGroups(t *testing.T) {
	t.Parallel()
	provider := oidc.Start(t)
	n := startDev(t, filepath.Join(t.TempDir(), "data"), "--super.users=Group:root", "--sasl.oauthbearer.expected.issuer="+provider.URL,
		"--sasl.oauthbearer.expected.audience=kafka", "--sasl.oauthbearer.groups.claim.name=groups")
	at := " --endpoints " + n.URL()
	pruneAs := func(groups ...string) string {
		return "apply -f - --yes --prune acls" + at + " --token-file " + secretFile(t, provider.Token("ada", oidc.Claims{"groups": groups}))
	}
	grantSecret := step{exitOK, "", "acl add Group:everyone --allow read --topic secret" + at, "added: 1"}
	grantAlter := step{exitOK, "", "acl add Group:ops --allow alter --cluster" + at, "added: 1"}
	runSteps(t, []step{
		grantSecret,
		{exitOK, "acls: []", pruneAs("root", "everyone"), "^delete acl Group:everyone.*\napplied 1 change"},
		grantSecret,
		grantAlter,
		{exitOK, "acls: []", pruneAs("ops", "everyone"),
			"(?s)acl Group:ops .* is in this group.*delete acl Group:everyone.*applied 1 change"},
		{exitOK, "acls: [{user: 'Group:new', allow: [alter], cluster: true}]", pruneAs("ops", "new"), "delete acl Group:ops"},
		{exitOK, "", "acl add ada --allow alter --cluster" + at, "added: 1"},
		{exitOK, "acls: []", pruneAs("new"), "(?s)undeclared acl User:ada.*delete acl Group:new.*applied 1 change"},
	})
}

func TestGroupsThatMatchNothing(t *testing.T) {
	t.Parallel()
	at := " --endpoints " + startDev(t, filepath.Join(t.TempDir(), "data")).URL()
	apply := "apply -f -" + at
	deny := " --deny read --topic a" + at
	runSteps(t, []step{
		{exitUsage, "", "acl add Group:contr*" + deny, "no effect: groups have no patterns"},
		{exitUsage, "", "acl add Group:a,Group:b" + deny, "no effect: .* specify each group separately"},
		{exitUsage, "acls: [{user: 'Group: temps', deny: [read], topics: [a]}]", apply, "no effect: .* write Group:temps"},
		{exitOK, "", "acl list" + at, "^no ACLs"},
		{exitOK, "", "acl add group:temps" + deny, "^warning: .* a group is written Group:temps"},
		{exitOK, "", "acl add Group:a,b" + deny, "^warning: .* one name with a comma"},
		{exitOK, "", "acl add Group:contr* --allow read --topic a" + at, "^warning: .* no patterns.*\nACLs added: 1"},
		{exitOK, "acls: [{user: 'Group:CN=a b,OU=c', deny: [read], topics: [a]}]", apply, "^warning: access is off.*\ncreate acl"},
		{exitUsage, "", "quota set Group:analysts --produce 1MiB" + at, "a quota cannot name the group"},
		{exitUsage, "quotas: [{user: 'Group:analysts', produce: 1MiB}]", apply, "a quota cannot name the group"},
		{exitOK, "", "quota list" + at, "^no quotas"},
		{exitOK, "", "quota set User:Group:analysts --produce 1MiB" + at, "quota user=Group:analysts"},
	})
}

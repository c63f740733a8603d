package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/declaration"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/planner"
	"github.com/cpnode/cpnode/ops"
)

func TestApplyTakesSeveralFiles(t *testing.T) {
	t.Parallel()
	apply := "apply --yes --endpoints " + startDev(t, filepath.Join(t.TempDir(), "data")).URL()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"a.yaml": "topics: [{name: a}]", "b.yml": "{topics: [{name: b}], users: [{name: shop, password_file: shop.password}]}",
		"shop.password": "till", ".#a.yaml": "[", "..data/a.yaml": "[", "more/c.yaml": "{topics: [{name: c}], quotas: []}",
	} {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	all, a, b, more := " -f "+dir, " -f "+dir+"/a.yaml", " -f "+dir+"/b.yml", " -f "+dir+"/more"
	runSteps(t, []step{
		{exitOK, "", apply + all, "^warning: subdirectories.* are not read.* excludes 1 file.*c.yaml\n(?s).*applied 3 changes"},
		{exitOK, "", apply + a + b + more + " --prune topics,quotas", "^create topic c: 1 partition\napplied 1 change\n$"},
		{exitUsage, "", apply + all + " --prune topics", "subdirectories.* are not read"},
		{exitOK, "", apply + all + more + a + " --prune topics", "^no changes\n$"},
		{exitUsage, "topics: [{name: a}]", apply + a + " -f -", "topics: a is declared twice: also in .*a.yaml"},
		{exitUsage, "", apply + " -f " + dir + "/none.yaml" + a + " --prune topics", "none.yaml: no such file"},
		{exitUsage, "", apply + " --file=" + a, "--file: is empty"},
		{exitUsage, "", apply + a + b + " --prune acls", "has no acls"},
	})
	require.Contains(t, mustRun(t, "apply", "--help"), "-f, --file string ")
}

func TestFolderReportsAllThatItLeavesUnread(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "..2026", "team"), 0o700))
	for name, text := range map[string]string{
		"..2026/a.yaml": noTopics, "..2026/team/b.yaml": noTopics, "c.json": `{"topics": []}`, ".d.yaml": noTopics,
		"package.json": `{"name": "shop"}`, ".gitlab-ci.yml": "stages: []",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	for name, target := range map[string]string{
		"..data": "..2026", "a.yaml": "..data/a.yaml", "team": "..data/team", "cycle": ".", "dangling": "none", ".#a.yaml": "lock",
	} {
		require.NoError(t, os.Symlink(target, filepath.Join(dir, name)))
	}
	in := func(names ...string) []string {
		return lists.Map(names, func(name string) string { return filepath.Join(dir, name) })
	}
	files, unread, err := declaration.Paths([]string{dir})
	require.NoError(t, err)
	require.Equal(t, in("a.yaml"), files)
	require.Equal(t, in(".d.yaml", "c.json", "dangling", "team/b.yaml"), unread)
	_, unread, err = declaration.Paths(in(".", "..data/team", "c.json", ".d.yaml"))
	require.NoError(t, err)
	require.Equal(t, in("dangling"), unread)
}

func TestPruneSparesWhatNoFileDeclares(t *testing.T) {
	t.Parallel()
	at := " --endpoints " + startDev(t, filepath.Join(t.TempDir(), "data")).URL()
	apply := "apply -f - --yes" + at
	spared := []string{"shop-counts-changelog", "shop-KSTREAM-AGGREGATE-STATE-STORE-0000000001-repartition", "connect-offsets",
		"shop-join-subscription-response-topic", "mm2-offset-syncs.b.internal", "_confluent-ksql-default__command_topic",
		"heartbeats", "b.heartbeats"}
	typing(t, exitOK, "topics: [{name: changelog}, {name: order-status}, {name: "+strings.Join(spared, "}, {name: ")+`}]
users: [{name: ada, role: admin}, {name: broker}, {name: operator}]
acls:
  - {user: broker, allow: [cluster-action, alter], cluster: true}
  - {user: broker, allow: [read], topics: [a]}
  - {user: operator, allow: [all], cluster: true}`, apply)
	typing(t, exitOK, "", "token create broker"+at)

	const nothing = "{topics: [], users: [], acls: []}"
	said := typing(t, exitOK, nothing, apply+" --prune topics,users,acls")
	for _, text := range []string{"delete topic changelog", "delete topic order-status", "delete user operator",
		"delete acl User:operator", "delete acl User:broker: allow read on topic a", "applied 5 changes"} {
		require.Contains(t, said, text)
	}
	said = typing(t, exitOK, nothing, apply+" --prune topics,users,acls")
	for _, name := range spared {
		require.Contains(t, said, "keeping the undeclared topic "+name)
	}
	require.Regexp(t, "(?s)user ada: it is an administrator.*user broker: .*acl User:broker .*acl User:broker .*\nno changes\n$", said)
	runSteps(t, []step{
		{exitOK, "", "token list" + at, "\nbroker "},
		{exitOK, nothing, apply + " --prune users -o json", `"kept": \[\s+{\s+"kind": "user",\s+"name": "ada"`},
		{exitOK, "acls: [{user: broker, allow: [all], cluster: true}]", apply + " --prune acls", "^create acl(?s).*applied 3 changes"},
	})
}

func TestConnectTopics(t *testing.T) {
	t.Parallel()
	ofConnect := []string{"connect-configs", "docker-connect-offsets", "my_connect_statuses", "connect-cluster-status",
		"etl.config", "etl.offset-storage", "etl.status-topic"}
	names := append([]string{"order-status", "app-config", "app-status", "disconnect-status", "connect-events"}, ofConnect...)
	topics := lists.Map(names, func(name string) ops.TopicInfo { return ops.TopicInfo{TopicName: name, DeletedAt: -1} })
	found := planner.ConnectTopics(topics)
	require.ElementsMatch(t, ofConnect, slices.Collect(maps.Keys(found)))
}

func TestApplyLooksIntoTheTrash(t *testing.T) {
	t.Parallel()
	at := " --endpoints " + startDev(t, filepath.Join(t.TempDir(), "data")).URL()
	apply, prune := "apply -f - --yes"+at, "apply -f - --yes --prune topics"+at
	const payments = "topics: [{name: payments, partitions: 2}]"
	runSteps(t, []step{
		{exitOK, payments, apply, "^create topic payments"},
		{exitOK, noTopics, prune, "^delete topic payments"},
		{exitFailed, payments, prune, "payments: was deleted at .* in the trash until .*--if-deleted restore.*nothing was changed"},
		{exitOK, payments, prune + " --dry-run", "^warning: topic payments is in the trash.*\n.*is empty.*\ncreate topic payments"},
		{exitUsage, payments, prune + " --if-deleted undelete", "is not restore or create"},
		{exitOK, "topics: [{name: payments, partitions: 3}]", prune + " --if-deleted restore",
			"^restore topic payments: .*\nupdate topic payments: partitions 2 -> 3\napplied 2 changes"},
		{exitOK, "", "topic list --deleted" + at, "^no "},
		{exitOK, noTopics, prune, "^delete topic payments"},
		{exitOK, payments, apply, "^warning: topic payments was deleted .*the new topic is empty.*\ncreate topic payments"},
		{exitOK, noTopics, prune, "^delete topic payments"},
		{exitFailed, payments, prune + " --if-deleted restore", "2 deleted topics have this name"},
		{exitOK, payments, prune + " --if-deleted create", "^create topic payments"},
		{exitOK, "", "topic delete payments --yes" + at, "deleted"},
		{exitOK, payments, prune, "^warning: topic payments was deleted .*the new topic is empty.*\ncreate topic payments"},

		{exitOK, "topics: [{name: reset}]", apply, "^create topic reset"},
		{exitOK, payments, prune, "^delete topic reset"},
		{exitOK, "", "topic undelete reset" + at, ""},
		{exitOK, "", "topic delete reset --yes" + at, "deleted"},
		{exitOK, "topics: [{name: reset}]", prune, "create topic reset"},
	})
}

func TestACLsThatMatchNothing(t *testing.T) {
	t.Parallel()
	n := startDev(t, filepath.Join(t.TempDir(), "data"))
	at := " --endpoints " + n.URL()
	apply := "apply -f -" + at
	const denial = `acls: [{user: billing, deny: [read], topics: ["*.pii"]}]`
	runSteps(t, []step{
		{exitOK, `{users: [{name: billing}], acls: [{user: billing, allow: [read], topics: ["*", ".*", "a.b*"]}]}`, apply, "^create user"},
		{exitUsage, denial, apply, `"\*.pii" matches no topic.*nothing was changed`},
		{exitUsage, "", "acl add billing --deny read --topic orders,*.pii" + at, "the denial for User:billing would have no effect"},
		{exitOK, "", "acl list --deny read" + at, "^no ACLs"},
		{exitOK, "", "acl add billing --allow read,write --topic a*b*" + at, "^warning: .* matches no topic.*\nACLs added: 2"},
		{exitOK, "", "acl add billing --allow read --group *-app" + at, `^warning: .* contain a literal \*.*\nACLs added: 1`},
		{exitOK, "", "acl add biling --allow read --topic a" + at, `^warning: there is no user biling \(did you mean billing\?\)`},
		{exitOK, "acls: [{user: bill*, deny: [read], topics: [a]}]", apply, `^warning: there is no user bill\*`},
		{exitOK, "quotas: [{user: biling, produce: 1MiB}]", apply, "^warning: there is no user biling"},
		{exitOK, "", "acl add CN=app --allow read --topic a" + at, "^ACLs added: 1"},
		{exitOK, "", "acl add /O=Acme/CN=app --allow read --topic a" + at, "^warning: .* is not how a certificate's subject is written"},
		{exitOK, `acls: [{user: "CN=a, O=B", deny: [read], topics: [a]}]`, apply, "^warning: .* is not how a certificate's subject"},
		{exitOK, `acls: [{user: 'CN=a b,O=B\, Inc.', deny: [read], topics: [a]}]`, apply, "^warning: access is off.*\ncreate acl"},
		{exitOK, "", "acl add billing --allow read --group a,b" + at, "^warning: .* is one name with a comma"},
		{exitOK, "", "quota set billing --client-id imp* --produce 1MiB" + at, "^warning: .* only to the exact client id"},
		{exitOK, "quotas: [{client_id: a*, produce: 1MiB}]", apply, "^warning: .* only to the exact client id"},
		{exitOK, `acls: [{user: billing, allow: [read], topics: [x], host: ""}]`, apply, "^warning: -: acls, item 1: host is empty"},
		{exitOK, `quotas: [{user: "", client_id: x, produce: 1MiB}, {user: billing, client_id: ~, produce: 1MiB}]`, apply,
			"^warning: .* item 1: user is empty.*\nwarning: .* item 2: client_id is empty"},
		{exitOK, "", "acl add * --allow read --topic a" + at, "^ACLs added: 1"},
	})

	// A file that an earlier release has applied can be applied again.
	_, err := n.client.CreateAcls(t.Context(), &ops.CreateAclsRequest{ACLs: []ops.ACL{{
		ResourceType: ops.ResourceTopic, ResourceName: "*.pii", PatternType: ops.PatternLiteral,
		Principal: "User:billing", Host: ops.Wildcard, Operation: "READ", Permission: ops.Deny,
	}}})
	require.NoError(t, err)
	runSteps(t, []step{{exitOK, denial, apply, "^warning: .* matches no topic.*\nno changes\n$"}})
}

func TestChangesThatProtectLessThanTheySeemTo(t *testing.T) {
	t.Parallel()
	n := startDev(t, filepath.Join(t.TempDir(), "data"), "--kafka.listen.addr=127.0.0.1:0")
	at := " --endpoints " + n.URL()
	const roles = "{users: [{name: shop}, {name: ops, role: admin}], acls: [{user: ops, deny: [read], topics: [a]}]}"
	runSteps(t, []step{
		{exitOK, roles, "apply -f -" + at, "^warning: ops is an administrator"},
		{exitOK, "", "acl add ops --deny all --topic b" + at, "^warning: ops is an administrator"},
		{exitOK, "", "acl add shop --deny read --topic pii,kept*" + at, "^warning: access.*\nACLs added"},

		{exitOK, "", "topic create pii --config cleanup.policy=compact,min.compaction.lag.ms=30d" + at, "created"},
		{exitOK, "v\n", "topic produce pii --key k" + at, ""},
		{exitOK, "", "topic alter pii --config min.compaction.lag.ms=40d" + at, "^topic pii was updated"},
		{exitFailed, "n\n", "topic alter pii --unset min.compaction.lag.ms" + at, "lag.ms lowered .* replaced records"},
		{exitOK, "y\n", "topic alter pii --config delete.retention.ms=1" + at, "With delete.retention.ms lowered .* tombstones"},
		{exitOK, "", "topic alter pii --partitions 9" + at, "^warning: topic pii is compacted"},

		{exitOK, "", "topic delete pii --yes" + at, ""},
		{exitOK, "", "topic undelete pii --name kept-pii" + at, "^topic kept-pii"},
		{exitOK, "", "topic delete kept-pii --yes" + at, ""},
		{exitFailed, "", "topic undelete kept-pii --name old" + at, `do not cover old \(\w+ for User:shop\): add the same ACLs`},
		{exitOK, "", "acl add shop --deny all --topic old" + at, ""},
		{exitOK, "", "topic undelete kept-pii --name old" + at, "restored"},
	})
}

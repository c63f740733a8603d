package main

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/migrate"
	"github.com/cpnode/cpnode/ops"
)

// The source is a second cpnode, whose user gains its permissions step by step.
func TestMigrateVerbs(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a switch")
	}
	t.Parallel()
	source := startGuardedNode(t)
	source.topic(t, "t-orders", "a\nb\n")
	source.topic(t, "t-spare", "a\n")
	file := secretFile(t, "bootstrap.servers="+source.kafka+"\nsecurity.protocol=SASL_PLAINTEXT\n"+
		"sasl.mechanism=SCRAM-SHA-512\nsasl.username=reader\nsasl.password=open sesame\n")
	node := startDev(t, filepath.Join(t.TempDir(), "data"), "--kafka.listen.addr", "127.0.0.1:0", "--migration.source.file", file)
	here := " --endpoints " + node.URL()
	allow := func(what string) step {
		return step{exitOK, "", "acl add reader --allow " + what + source.admin, "added"}
	}
	runSteps(t, []step{
		{exitOK, "", "migrate status" + source.observer, "no topics are being migrated"},
		{exitFailed, "", "migrate plan *" + source.observer, "(?i)alter"},
		{exitFailed, "", "migrate plan *" + source.admin, "has no migration.source.file"},
		{exitFailed, "", "migrate start *" + here, "nothing was started: topic t-orders: cannot describe its configs"},
		allow("describe_configs --topic t-*"),
		{exitFailed, "", "migrate plan *" + here, "(?s)Unknown:.*ACLs.*Problems:.*permission alter_configs"},
		{exitFailed, "", "migrate plan *" + here, "(?s)Problems:.*may hide groups.*describe on the cluster"},
		{exitFailed, "", "migrate start *" + here, "nothing was started: .*may hide groups"},
		allow("describe --cluster"),
		{exitOK, "", "migrate start *" + here, `(?s)permission write.*permission alter_configs.*t-orders +1 +copying +\d+ B +0 `},
		{exitOK, "", "migrate verify t-orders" + here, "2 records equal"},
		{exitOK, "", "migrate verify t-*" + here, "t-orders: 2 records equal.*\n.*t-spare: 1 record equal"},
		{exitOK, "", "migrate verify t-spare t-orders -o json" + here, `(?s)"topics": .*"topic": "t-orders",\s+"equal": 2`},
		{exitFailed, "", "migrate switch t-orders" + here, "cannot alter its configs"},
		{exitOK, "", "migrate status t-orders -o json" + here, `"switching": false`},
		allow("write,alter_configs --topic t-*"),
		{exitOK, "", "migrate plan *" + here, `acl add writer --allow write --topic 't-\*'`},
		{exitOK, "", "migrate plan *" + here, `(?s)Source broker defaults.*max.message.bytes=\d+ \(2 topics\)`},
		{exitFailed, "n\n", "migrate switch t-orders --force" + here, "nothing was changed"},
		{exitFailed, "", "migrate switch x*" + here, "matches no copy"},
		{exitOK, "", "migrate switch t-orders --cancel" + here, "not switching t-orders"},
		{exitOK, "", "topic create t-other" + source.admin, "t-other"},
		{exitOK, "", "migrate switch t-o*" + here, "(?s)have no copy, so they stay there: t-other;.*switched t-orders"},
		{exitFailed, "", "migrate switch t-orders --cancel" + here, "too late"},
		{exitOK, "", "migrate revert t-spare --cancel" + here, "stays here"},
		{exitOK, "", "migrate revert t-spare --cancel -o json" + here, `"canceled": \[\s+"t-spare"`},
		{exitOK, "", "migrate start t-other" + here, "copying"},
		{exitOK, "", "migrate verify t-other" + here, "0 records equal"},
		{exitFailed, "", "migrate revert t-other t-none" + here, "is not being migrated"},
		{exitOK, "", "migrate revert t-other t-s*" + here, "reverted t-other.*\nreverted t-spare"},
		{exitOK, "", "migrate revert t-s* -o json" + here, `"reverted": \[\s+"t-spare"`},
		{exitOK, "", "migrate start t-spare --no-wait" + here, "copying"},
		{exitOK, "y\n", "migrate revert t-spare --force" + here, "reverted t-spare"},
		{exitOK, "", "acl add reader --deny describe --cluster" + source.admin, "added"},
		{exitFailed, "", "migrate finish t-*" + here, "may hide groups"},
		{exitOK, "y\n", "acl delete reader --deny describe --cluster" + source.admin, ""},
		{exitOK, "", "migrate finish t-*" + here, "finished the migration of t-orders\n"},
		{exitFailed, "", "migrate status t-orders" + here, "is not being migrated"},
		{exitOK, "", "migrate start t-spare" + here, "copying"},
		{exitFailed, "", "migrate revert-group g-back" + here, "has no offsets to move back"},
		allow("read --group g-*"),
		{exitOK, "", "group reset g-back --topic t-spare --to end --yes" + here, "reset the offsets"},
		{exitOK, "", "group reset g-both --topic t-spare --topic t-orders --to end --yes" + here, "reset the offsets"},
		{exitFailed, "", "migrate revert-group g-both --yes" + here, "also reads t-orders, whose migration is finished"},
		{exitOK, "", "group reset g-jobs --share --topic t-spare --topic t-orders --to end --yes" + here, "reset the offsets"},
		{exitFailed, "", "migrate revert-group g-jobs --yes" + here, "also reads t-orders, whose migration is finished"},
		{exitFailed, "n\n", "migrate revert t-spare" + here, "(?s)either cluster: g-both, g-jobs.*nothing was changed"},
		{exitOK, "", "topic create born-here" + here, "born-here"},
		{exitOK, "", "group reset g-back --topic born-here --to end --yes" + here, "reset the offsets"},
		{exitFailed, "n\n", "migrate revert-group g-back" + here, "(?s)also reads born-here.*in t-spare\\?.*nothing was changed"},
		{exitOK, "y\n", "migrate revert-group g-back" + here, "continues at the source, in 1 partition"},
		{exitOK, "", "group describe g-back" + source.admin, `t-spare +0 +1 +1 +0 `},
		{exitOK, "y\n", "migrate switch t-spare --force" + here, "switched t-spare"},
		{exitOK, "", "migrate finish t-spare --force -o json" + here, `"finished": \[\s+"t-spare"`},
	})
}

func TestRevertNamesTheTopicsThatAGroupLeavesBehind(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for the controller's intervals")
	}
	t.Parallel()
	source := startGuardedNode(t)
	source.topic(t, "t-orders", "a\nb\n")
	file := secretFile(t, "bootstrap.servers="+source.kafka+"\nsecurity.protocol=SASL_PLAINTEXT\n"+
		"sasl.mechanism=SCRAM-SHA-512\nsasl.username=admin\nsasl.password=open sesame\n")
	node := startDev(t, filepath.Join(t.TempDir(), "data"), "--kafka.listen.addr", "127.0.0.1:0", "--migration.source.file", file)
	here := " --endpoints " + node.URL()
	runSteps(t, []step{
		{exitOK, "", "migrate start t-orders" + here, "copying"},
		{exitOK, "", "topic create born-here" + here, "born-here"},
		{exitOK, "", "group reset g-both --topic t-orders --topic born-here --to end --yes" + here, "reset the offsets"},
		{exitOK, "", "migrate revert t-orders" + here, "(?s)group g-both also reads born-here.*reverted t-orders"},
	})
}

func TestPruneKeepsTheConfigsOfMigratingGroups(t *testing.T) {
	t.Parallel()
	const limit = " --config share.delivery.count.limit="
	source := startGuardedNode(t)
	source.topic(t, "t-orders", "a\n")
	file := secretFile(t, "bootstrap.servers="+source.kafka+"\nsecurity.protocol=SASL_PLAINTEXT\n"+
		"sasl.mechanism=SCRAM-SHA-512\nsasl.username=admin\nsasl.password=open sesame\n")
	node := startDev(t, filepath.Join(t.TempDir(), "data"), "--kafka.listen.addr", "127.0.0.1:0", "--migration.source.file", file)
	here := " --endpoints " + node.URL()
	runSteps(t, []step{
		{exitOK, "", "group reset g-copied --topic t-orders --to start --yes" + source.admin, "reset the offsets"},
		{exitOK, "", "group alter g-copied" + limit + "3" + source.admin, "was updated"},
		{exitOK, "", "group alter g-copied" + limit + "4" + here, "was updated"},
		{exitOK, "", "group alter g-local" + limit + "4" + here, "was updated"},
		{exitOK, "", "migrate start t-orders" + here, "copying"},
	})
	awaitOutput(t, "migrate status -o json"+here, "g-copied")
	runSteps(t, []step{
		{exitOK, "groups: []", "apply -f - --prune groups --yes" + here, "keeping the undeclared config of group g-copied"},
		{exitOK, "", "group config g-copied" + here, `share.delivery.count.limit +4 `},
		{exitOK, "", "group config g-local" + here, "no keys are set"},
	})
}

func TestStatusNamesTheGroupsThatRunOnBothSides(t *testing.T) {
	orders := []string{"orders"}
	here := leaderOf(t, api.MigratingTopic{State: ops.StateClassic}, struct{}{},
		api.MigratingGroup{GroupID: "both", Members: 1, Moved: true, Topics: orders},
		api.MigratingGroup{GroupID: "moved", Moved: true, Topics: orders},
		api.MigratingGroup{GroupID: "stayed", Members: 1, Topics: orders})
	runSteps(t, []step{{exitOK, "", "migrate status" + here, "(?s)Notes:.*process records twice: both; stop.*revert-group"}})
}

func TestRejectedLoginIsRetried(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for the controller's intervals")
	}
	t.Parallel()
	source := startGuardedNode(t)
	source.topic(t, "t-orders", "a\n")
	file := filepath.Join(t.TempDir(), "source.properties")
	setPassword := func(password string) {
		text := "bootstrap.servers=" + source.kafka + "\nsecurity.protocol=SASL_PLAINTEXT\n" +
			"sasl.mechanism=SCRAM-SHA-512\nsasl.username=admin\nsasl.password=" + password
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	}
	setPassword("open sesame")
	node := startDev(t, filepath.Join(t.TempDir(), "data"), "--kafka.listen.addr", "127.0.0.1:0", "--migration.source.file", file)
	here := " --endpoints " + node.URL()
	await := func(command, text string) (printed string) {
		require.Eventually(t, func() bool {
			var out bytes.Buffer
			run(t.Context(), strings.Fields(command+here), strings.NewReader(""), &out, &out)
			printed = out.String()
			return strings.Contains(printed, text)
		}, time.Minute, 100*time.Millisecond, text)
		return printed
	}
	typing(t, exitOK, "", "migrate start t-orders"+here)

	setPassword("outdated")
	require.NotContains(t, await("migrate status", "SASL_AUTHENTICATION_FAILED"), "outdated")
	typing(t, exitOK, "b\n", "topic produce t-orders"+source.writer)
	setPassword("open sesame")
	await("migrate verify t-orders", "2 records equal")
}

// leaderOf returns the flag for a node that has one copy, and one response to the other verbs.
func leaderOf(t *testing.T, topic api.MigratingTopic, response any, groups ...api.MigratingGroup) string {
	topic.TopicName, topic.Partitions = "orders", 1
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("X-Cpnode-Node", "n1")
		body := response
		if path.Base(r.URL.Path) == "migration-status" {
			body = api.MigrationStatusResponse{Topics: []api.MigratingTopic{topic}, Groups: groups}
		}
		assert.NoError(t, json.NewEncoder(w).Encode(body))
	}))
	t.Cleanup(node.Close)
	return " --endpoints " + node.URL
}

func TestVerifyPassesOnlyAWholeCopy(t *testing.T) {
	verify := func(topic api.MigratingTopic, page api.VerifyMigrationResponse, says string) step {
		page.NextOffset = -1
		return step{exitFailed, "", "migrate verify orders" + leaderOf(t, topic, page), says}
	}
	runSteps(t, []step{
		verify(api.MigratingTopic{}, api.VerifyMigrationResponse{Difference: "offset 3: the keys differ"}, "partition 0: offset 3"),
		verify(api.MigratingTopic{StopCause: ops.StopFormat}, api.VerifyMigrationResponse{Equal: 1}, "the copy has stopped"),
		verify(api.MigratingTopic{StrayWrites: true, Problem: "above the seal"}, api.VerifyMigrationResponse{Equal: 1}, "above the seal"),
		verify(api.MigratingTopic{}, api.VerifyMigrationResponse{Uncopied: 7}, "the copy is empty: 7 records"),
	})
}

func TestVerifyRepeatsTheProblemOfACopy(t *testing.T) {
	here := leaderOf(t, api.MigratingTopic{Problem: "no longer fenced"}, api.VerifyMigrationResponse{Equal: 1, NextOffset: -1})
	runSteps(t, []step{{exitOK, "", "migrate verify orders" + here, "orders: no longer fenced"}})
}

func TestVerifyFailsOnAPartitionThatItHasMissed(t *testing.T) {
	var pages atomic.Int64
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("X-Cpnode-Node", "n1")
		var body any = api.MigrationStatusResponse{Topics: []api.MigratingTopic{{TopicName: "orders", Partitions: 1 + pages.Load()}}}
		if path.Base(r.URL.Path) == "verify-migration" {
			pages.Add(1)
			body = api.VerifyMigrationResponse{Equal: 1, NextOffset: -1}
		}
		assert.NoError(t, json.NewEncoder(w).Encode(body))
	}))
	defer node.Close()
	runSteps(t, []step{{exitFailed, "", "migrate verify orders --endpoints " + node.URL, "got more partitions"}})
}

func TestVerifyFailsOnACopyThatStaysBehind(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for the copy")
	}
	t.Parallel()
	here := leaderOf(t, api.MigratingTopic{LagRecords: 5}, api.VerifyMigrationResponse{Equal: 1, NextOffset: -1})
	require.Contains(t, typing(t, exitFailed, "", "migrate verify orders"+here), "the copy is behind: 5 records")
}

func TestMigrateAsksBeforeHarm(t *testing.T) {
	expiring := leaderOf(t, api.MigratingTopic{Expiring: 9, ExpiringUnread: "weekly"}, struct{}{})
	read := leaderOf(t, api.MigratingTopic{Expiring: 9}, struct{}{})
	fenced := leaderOf(t, api.MigratingTopic{StopCause: ops.StopFence}, api.RevertMigrationResponse{ForeignFence: true})
	lossy := leaderOf(t, api.MigratingTopic{}, api.RevertMigrationResponse{Loss: "only copy"})
	runSteps(t, []step{
		{exitFailed, "n\n", "migrate finish orders" + expiring, "(?s)about 9 records.*weekly.*nothing was changed"},
		{exitOK, "", "migrate finish orders --yes" + expiring, "finished"},
		{exitOK, "", "migrate finish orders" + read, "(?s)about 9 records.*finished"},
		{exitFailed, "n\n", "migrate revert orders" + fenced, "(?s)Lift it.*nothing was changed"},
		{exitFailed, "n\n", "migrate switch orders" + fenced, "(?s)Take it over.*nothing was changed"},
		{exitFailed, "n\n", "migrate revert orders" + lossy, "(?s)orders: only copy.*nothing was changed"},
	})
}

func TestInterruptedSwitchNamesItsCancellation(t *testing.T) {
	here := leaderOf(t, api.MigratingTopic{Switching: true, State: ops.StateClassic}, struct{}{})
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	target, err := url.Parse(strings.Fields(here)[1])
	require.NoError(t, err)
	var requested atomic.Bool
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requested.Swap(path.Base(r.URL.Path) == "switch-migration") {
			interrupt()
		}
		httputil.NewSingleHostReverseProxy(target).ServeHTTP(w, r)
	}))
	defer front.Close()
	var out bytes.Buffer
	require.Equal(t, exitInterrupted, run(ctx, []string{"migrate", "switch", "orders", "--endpoints", front.URL}, nil, &out, &out))
	require.Contains(t, out.String(), "migrate switch --cancel orders`")
}

func TestCommandsSayWhyACopyIsBehind(t *testing.T) {
	status := &api.MigrationStatusResponse{
		Topics:  []api.MigratingTopic{{State: ops.StateClassic, LagRecords: 2}},
		Problem: "broker b has no migration.source.file",
	}
	require.Contains(t, new(migrate.CopyProgress).Describe(status), status.Problem)
	require.ErrorContains(t, migrate.SwitchFailure(status), status.Problem)
}

func TestACLCommands(t *testing.T) {
	acl := func(principal, permission, operation, pattern, kind, name, host string) ops.ACL {
		return ops.ACL{Principal: principal, Permission: permission, Operation: operation,
			PatternType: pattern, ResourceType: kind, ResourceName: name, Host: host}
	}
	require.ElementsMatch(t, []string{
		cli.Program + ` acl add shop --allow read,write --topic 'orders*'`,
		cli.Program + ` acl add 'CN=a b' --deny all --transactional-id '$x' --host 10.0.0.1`,
		cli.Program + ` acl add User:-x --allow describe --cluster`,
		`# needs kafka-acls: ALLOW READ for "User:shop" from "*" on LITERAL GROUP "g*"`,
		`# needs kafka-acls: ALLOW READ for "User:shop" from "*" on LITERAL GROUP "two\nlines"`,
	}, migrate.ACLCommands([]ops.ACL{
		acl("User:shop", "ALLOW", "WRITE", "PREFIXED", "TOPIC", "orders", "*"),
		acl("User:shop", "ALLOW", "READ", "PREFIXED", "TOPIC", "orders", "*"),
		acl("User:CN=a b", "DENY", "ALL", "LITERAL", "TRANSACTIONAL_ID", "$x", "10.0.0.1"),
		acl("User:-x", "ALLOW", "DESCRIBE", "LITERAL", "CLUSTER", "kafka-cluster", "*"),
		acl("User:shop", "ALLOW", "READ", "LITERAL", "GROUP", "g*", "*"),
		acl("User:shop", "ALLOW", "READ", "LITERAL", "GROUP", "two\nlines", "*"),
	}))
}

func TestSwitchNamesTheGroupsThatAreLeftAtTheSource(t *testing.T) {
	orders := []string{"orders"}
	groups := []api.MigratingGroup{
		{GroupID: "idle", Topics: orders}, {GroupID: "left", Members: 1, Topics: orders}, {GroupID: "hr", Denied: true},
	}
	before := leaderOf(t, api.MigratingTopic{State: ops.StateClassic}, struct{}{}, groups...)
	after := leaderOf(t, api.MigratingTopic{State: ops.StatePrefixInRemoteStorage}, struct{}{}, groups...)
	runSteps(t, []step{
		{exitFailed, "", "migrate switch orders" + before, "(?s)no records after the switch.*: left; stop.*: hr; give.*not switched"},
		{exitOK, "", "migrate switch orders" + after, "(?s)switched orders.*no more records.*: left; stop.*: hr; give.*permission read"},
		{exitOK, "", "migrate status" + after, "(?s)Notes:.*no more records.*: left; stop"},
	})
}

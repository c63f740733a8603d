package main

import (
	"bytes"
	"context"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/internal/net/loopback"
)

// destructiveCase says how to try a command that deletes, overwrites or takes over. In its lines, DIR is an empty
// directory, FILE a declaration without topics, and ” an empty argument.
type destructiveCase struct {
	args     string // with which it would act
	repeated string // a flag with two values, added to args
	empty    string // instead of args: they select nothing
	asks     bool   // it asks for confirmation on the node of TestConfirmationsNameTheCluster
	local    bool   // it calls no cluster, so localTrials has its wrong cluster and its interruption
}

const twoProfiles = "--profile staging --profile prod"

var destructiveCases = map[string]destructiveCase{
	"access off":      {"", twoProfiles, "--endpoints ''", true, false},
	"access on":       {"", twoProfiles, "--endpoints ''", true, false},
	"acl delete":      {"shop", "--host 10.0.0.1 --host 10.0.0.2", "shop --topic ''", true, false},
	"apply":           {"-f FILE --prune topics", twoProfiles, "-f DIR --prune topics", true, false},
	"archive abandon": {"", twoProfiles, "--data-dir ''", true, false},
	"archive claim":   {"", twoProfiles, "--data-dir ''", true, false},
	"archive end":     {"", "--cluster a --cluster b", "--cluster ''", false, true},
	"backup":          {"FILE", twoProfiles, "''", true, false},
	"check": {
		"--objects --delete --object.store.type directory --object.store.directory DIR",
		"--older-than 9h --older-than 0s", "--objects --delete --endpoints ''", false, false,
	},
	"cluster remove":       {"n3", "--force=false --force", "''", true, false},
	"cluster upgrade":      {"", twoProfiles, "--endpoints ''", false, false},
	"files give-up":        {"--object.store.type directory --object.store.directory DIR", twoProfiles, "''", false, false},
	"files release":        {"", twoProfiles, "--endpoints ''", true, false},
	"group delete":         {"billing", "--command-config a --command-config b", "billing ''", true, false},
	"group alter":          {"billing --unset share.isolation.level", twoProfiles, "billing --unset ''", false, false},
	"group copy-offsets":   {"billing audit", "--share=false --share", "billing ''", false, false},
	"group delete-offsets": {"billing --topic orders", twoProfiles, "billing --topic ''", false, false},
	"topic resend":         {"orders -p 0 --offset 0", "--offset 1", "orders -p 0 --offset 0 --to ''", false, false},
	"group reset":          {"billing --to end", "--to start", "billing --to end --topic ''", true, false},
	"migrate finish":       {"orders", "--force=false --force", "orders ''", false, false},
	"migrate revert":       {"orders", "--force=false --force", "''", false, false},
	"migrate revert-group": {"billing", twoProfiles, "''", false, false},
	"migrate switch":       {"orders --force", "--force=false", "''", true, false},
	"profile delete":       {"prod", "", "''", false, true},
	"profile set":          {"prod --user ada", "--command-config a --command-config b", "'' --user ada", false, true},
	"purge run":            {"", twoProfiles, "--endpoints ''", false, false},
	"quota delete":         {"shop", "--client-id a --client-id b", "shop --client-id ''", false, false},
	"quota set":            {"shop --produce 1MiB", "--client-id a --client-id b", "'' --client-id a --produce 1MiB", false, false},
	"recover":              {"DIR", "--peers a=127.0.0.1:1 --peers b=127.0.0.1:2", "''", false, true},
	"restore":              {"FILE --data-dir DIR --node-id a", "--node-id b", "'' --data-dir DIR --node-id a", false, true},
	"schema delete":        {"orders-value", "--version 1 --version 2", "''", true, false},
	"switch override":      {"orders 0 --abort", "--abort=false", "'' 0 --abort", false, false},
	"token revoke":         {"shop k3v7qzma", twoProfiles, "shop ''", false, false},
	"topic alter":          {"orders --config retention.ms=-1", twoProfiles, "orders --unset ''", false, false},
	"topic compact":        {"orders", twoProfiles, "''", false, false},
	"topic delete":         {"orders", "--now=false --now", "''", true, false},
	"topic delete-records": {"orders --before 0=1", "--before 1=0,0=-1", "orders", true, false},
	"table drop":           {"orders", twoProfiles, "''", true, false},
	"table erase":          {"orders --key a", "--file a --file b", "orders --key ''", true, false},
	"table forget-glue":    {"orders", twoProfiles, "''", false, false},
	"table rewrite":        {"orders", twoProfiles, "''", true, false},
	"txn abort":            {"billing-1", twoProfiles, "''", false, false},
	"user delete":          {"shop", twoProfiles, "''", true, false},
	"user password":        {"shop", twoProfiles, "''", false, false},
	"user role":            {"shop user", twoProfiles, "shop ''", false, false},
}

// harmlessCommands only read or add, or do what a running cluster does by itself.
var harmlessCommands = []string{
	"access status", "acl add", "acl list", "archive status", "archive verify", "bench", "broker", "cluster join", "cluster status",
	"cluster transfer", "compact", "config example", "config import", "config print", "config reference", "config validate", "cost",
	"demo", "dev", "dump", "files list", "group describe", "group list", "man", "migrate plan", "migrate start", "migrate status",
	"archive mirror", "archive repair", "init add", "init client", "init remove", "init renew", "init replace-ca",
	"migrate verify", "profile list", "profile use", "purge status", "quota list", "replay", "schema check", "schema get",
	"schema list", "schema register", "serve", "store check", "switch begin", "switch status", "switch watch", "token create",
	"token list", "topic consume", "topic create", "topic describe", "topic list", "topic produce", "topic undelete",
	"topic restored-offsets", "group config", "schema compatibility", "cluster log-level",
	"table describe", "table list", "table rename", "table undelete",
	"cluster ready", "txn describe", "txn list", "user add", "user list", "version", "worker run",
	"kubernetes await", "kubernetes certificate", "kubernetes check", "kubernetes operate", "kubernetes prepare", "kubernetes zone",
}

func TestEveryCommandIsDestructiveOrHarmless(t *testing.T) {
	t.Parallel()
	var verbs []string
	var visit func(*cobra.Command)
	visit = func(c *cobra.Command) {
		for _, sub := range c.Commands() {
			visit(sub)
		}
		if !c.HasSubCommands() {
			verbs = append(verbs, cli.VerbOf(c))
		}
		if c.Flags().Lookup("yes") != nil {
			require.Contains(t, guard.DestructiveCommands, cli.VerbOf(c), "it asks for confirmation")
		}
	}
	visit(rootCommand())
	require.ElementsMatch(t, guard.DestructiveCommands, slices.Collect(maps.Keys(destructiveCases)))
	require.ElementsMatch(t, verbs, slices.Concat(guard.DestructiveCommands, harmlessCommands),
		"add a new command to harmlessCommands, or to destructiveCommands and destructiveCases")
}

// countingEndpoint rejects all requests, after it has called onRequest. count returns their number since its last call.
func countingEndpoint(t *testing.T, onRequest func(*http.Request)) (url string, count func() int64) {
	var requests atomic.Int64
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		onRequest(r)
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("X-Cpnode-Node", "counter") // without it, the client takes this for a proxy and tries again
		w.WriteHeader(http.StatusBadRequest)
		w.Write([]byte(`{"error": {"code": "INVALID_REQUEST", "message": "counted"}}`))
	}))
	t.Cleanup(s.Close)
	return s.URL, func() int64 { return requests.Swap(0) }
}

// destructiveTrial runs the lines of a destructiveCase.
type destructiveTrial struct {
	verb, dir, file string
}

const noTopics = "topics: []\n"

func newDestructiveTrial(t *testing.T, verb string) destructiveTrial {
	return destructiveTrial{verb, t.TempDir(), secretFile(t, noTopics)}
}

func (d destructiveTrial) args(line string) []string {
	placeholders := map[string]string{"DIR": d.dir, "FILE": d.file, "''": ""}
	return lists.Map(strings.Fields(d.verb+" "+line), func(word string) string {
		if value, ok := placeholders[word]; ok {
			return value
		}
		return word
	})
}

// run confirms whatever is asked. The same line serves as a new password.
func (d destructiveTrial) run(ctx context.Context, line string) (code int, said string) {
	var out bytes.Buffer
	code = run(ctx, d.args(line), strings.NewReader("yes\n"), &out, &out)
	return code, out.String()
}

func TestDestructiveCommands(t *testing.T) { // not in parallel: it sets variables
	profiles := ownProfiles(t)
	prod, atProd := countingEndpoint(t, func(*http.Request) {})
	staging, atStaging := countingEndpoint(t, func(*http.Request) {})
	typing(t, exitOK, "", "profile set prod --endpoints "+prod)
	typing(t, exitOK, "", "profile set staging --endpoints "+staging)
	saved, err := os.ReadFile(profiles)
	require.NoError(t, err)
	t.Setenv("CPNODE_ENDPOINTS", prod)
	for verb, c := range destructiveCases {
		t.Run(verb, func(t *testing.T) {
			d := newDestructiveTrial(t, verb)
			changesNothing := func(ctx context.Context, line string, wantCode int, says string) {
				t.Helper()
				code, said := d.run(ctx, line)
				require.Equal(t, wantCode, code, "%s: %s", line, said)
				require.Regexp(t, says, said, line)
				require.Zero(t, atProd()+atStaging(), line)
				now, err := os.ReadFile(profiles)
				require.NoError(t, err)
				require.Equal(t, saved, now, line)
			}
			if c.repeated != "" { // profile delete has no flag that selects anything
				changesNothing(t.Context(), c.args+" "+c.repeated, exitUsage, "is given more than once, with different values")
			}
			changesNothing(t.Context(), c.empty, exitUsage, `empty|is required|no \.yaml|specify --config|is not TOPIC`)
			ended, end := context.WithCancel(t.Context())
			end()
			changesNothing(ended, c.args, exitInterrupted, "^cpnode: interrupted; nothing was changed\n$")
			if c.local {
				require.Contains(t, localTrials, verb)
				return
			}
			d.interruptRequest(t, c.args)

			_, said := d.run(t.Context(), c.args+" --profile staging")
			require.Zero(t, atProd(), said)
			require.Positive(t, atStaging(), said)
			t.Setenv("CPNODE_PROFILE", "staging")
			changesNothing(t.Context(), c.args, exitUsage, "choose the cluster with --profile or --endpoints")
		})
	}
}

// interruptRequest presses Ctrl-C while the command waits for its first response.
func (d destructiveTrial) interruptRequest(t *testing.T, args string) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	url, requests := countingEndpoint(t, func(r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // only then does the server notice that the client has left
		interrupt()
		<-r.Context().Done()
	})
	code, said := d.run(ctx, args+" --endpoints "+url)
	require.Equal(t, exitInterrupted, code, said)
	require.Contains(t, said, "cpnode: interrupted; ")
	require.EqualValues(t, 1, requests())
}

// questionWatcher calls onQuestion when a confirmation is written to it.
type questionWatcher struct {
	bytes.Buffer
	onQuestion func()
}

func (w *questionWatcher) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("[y/N]")) {
		w.onQuestion()
	}
	return w.Buffer.Write(p)
}

func TestConfirmationsNameTheCluster(t *testing.T) {
	t.Parallel()
	kafka, err := loopback.FreeAddr()
	require.NoError(t, err)
	dir := filepath.Join(t.TempDir(), "data")
	url := startDev(t, dir, "--kafka.listen.addr", kafka).URL()
	at := " --endpoints " + url
	typing(t, exitOK, "{topics: [{name: orders}], users: [{name: shop}], acls: [{user: shop, allow: [read], topics: [orders]}]}",
		"apply -f -"+at)
	typing(t, exitOK, "one\n", "topic produce orders"+at)
	typing(t, exitOK, "", "topic alter orders --config table.enable=true"+at)
	typing(t, exitOK, "", "group reset billing --topic orders --to start --yes"+at)
	// An interruption wins over an answer that is already typed.
	interruptedAt := func(t *testing.T, verb, line string) string {
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		out := &questionWatcher{onQuestion: interrupt}
		code := run(ctx, newDestructiveTrial(t, verb).args(line), strings.NewReader("yes\n"), out, out)
		require.Equal(t, exitInterrupted, code, out.String())
		require.Contains(t, out.String(), "interrupted; nothing was changed")
		return out.String()
	}
	for verb, c := range destructiveCases {
		if c.asks {
			t.Run(verb, func(t *testing.T) { require.Contains(t, interruptedAt(t, verb, c.args+at), "Cluster at "+url+": ") })
		}
	}
	require.Contains(t, interruptedAt(t, "group delete", "billing -b "+kafka), "Cluster at "+kafka+": ")
	require.Contains(t, interruptedAt(t, "topic delete", "orders --data-dir "+dir), "Cluster of "+dir+": ")
	require.Contains(t, interruptedAt(t, "schema delete", "a --registry "+url), "Schema registry at "+url+": ")
	runSteps(t, []step{
		{exitOK, "", "topic consume orders -e --group billing" + at, "^one\n$"},
		{exitOK, "", "acl list shop" + at, "topic orders"},
	})
}

func TestAddressesAreOfOneCluster(t *testing.T) {
	t.Parallel()
	start := func() (url, kafka string) {
		kafka, err := loopback.FreeAddr()
		require.NoError(t, err)
		return startDev(t, filepath.Join(t.TempDir(), "data"), "--kafka.listen.addr", kafka).URL(), kafka
	}
	prodURL, prodKafka := start()
	stagingURL, stagingKafka := start()
	down, err := loopback.FreeAddr()
	require.NoError(t, err)
	prod, staging := " --endpoints "+prodURL, " --endpoints "+stagingURL
	reset := "group reset billing --topic orders --to end --yes -b " + prodKafka
	runSteps(t, []step{
		{exitOK, "", "topic create orders -p 1 -p 2" + prod,
			"^warning: --partitions is given more than once, and only the last value applies\n.*created: 2"},
		{exitUsage, "", "topic delete orders --yes" + prod + staging, "for different clusters"},
		{exitUsage, "", "topic delete orders --yes" + prod + "," + stagingURL, "for different clusters"},
		{exitOK, "", "topic list" + prod + staging, "^warning: .* for different clusters"},
		{exitOK, "", "group list" + prod, "^no "},
		{exitOK, "", "group list" + staging, "^no "},
		{exitUsage, "", reset + " -b " + stagingKafka, "for different clusters"},
		{exitUsage, "", reset + "," + stagingKafka, "for different clusters"},
		{exitOK, "", reset + "," + down, "^TOPIC"},
		{exitOK, "", "topic alter orders --partitions 3" + prod + ",http://" + down, "^topic orders was updated"},
		{exitOK, "", "topic delete orders --yes --yes -o json -o text" + prod + prod, "^warning: --output .*\ntopic orders deleted"},
		{exitOK, "", "topic create orders" + prod, "^warning: topic orders was deleted .* the new topic is empty.*\ntopic orders "},
		{exitOK, "", "topic create orders" + prod, "^topic orders "},
	})
}

func TestEmptyVariableSelectsNoClusterInSilence(t *testing.T) { // not in parallel: it sets variables
	ownProfiles(t)
	prod, atProd := countingEndpoint(t, func(*http.Request) {})
	typing(t, exitOK, "", "profile set prod --endpoints "+prod)
	typing(t, exitOK, "", "profile use prod")
	for _, name := range []string{"CPNODE_ENDPOINTS", "CPNODE_PROFILE"} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(name, "")
			for _, line := range []string{"topic delete x --yes", "group delete x --yes", "schema delete x --yes"} {
				require.Contains(t, typing(t, exitUsage, "", line), name+" is empty, which would select the current profile prod")
			}
			require.Zero(t, atProd())
			for _, line := range []string{"topic list", "topic delete x --yes --profile prod"} {
				require.NotContains(t, typing(t, exitFailed, "", line), "is empty")
				require.Positive(t, atProd())
			}
		})
	}
	t.Setenv("CPNODE_ENDPOINTS", prod)
	require.Contains(t, typing(t, exitFailed, "", "topic delete x --yes --profile="), "is empty, so this acts on the cluster at "+prod)
	t.Setenv("CPNODE_ENDPOINTS", "")
	t.Setenv("CPNODE_PROFILE", "prod")
	require.Contains(t, typing(t, exitFailed, "", "topic delete x --yes"), "is empty, so this acts on the cluster of profile prod")
}

func TestEmptyValueDoesNotWidenAnACLFilter(t *testing.T) {
	t.Parallel()
	url, requests := countingEndpoint(t, func(*http.Request) {})
	for _, flags := range []string{"--topic=a,", "--group=", "--transactional-id=", "--allow=", "--deny=", "--host=", "--cluster=false"} {
		require.Contains(t, typing(t, exitUsage, "", "acl delete shop --yes --endpoints "+url+" "+flags), "would match any ACL")
	}
	require.Zero(t, requests())
}

func TestLocalhostIsTheProfilesLoopbackAddress(t *testing.T) { // not in parallel: it sets variables
	ownProfiles(t)
	url, requests := countingEndpoint(t, func(*http.Request) {})
	typing(t, exitOK, "", "profile set local --endpoints "+url)
	t.Setenv("CPNODE_PROFILE", "local")
	t.Setenv("CPNODE_ENDPOINTS", strings.Replace(url, "127.0.0.1", "localhost", 1))
	require.Contains(t, typing(t, exitFailed, "", "topic delete x --yes"), "counted")
	require.Positive(t, requests())
}

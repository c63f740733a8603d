package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/demo"
	"github.com/cpnode/cpnode/internal/base/release"
	"github.com/cpnode/cpnode/ops"
	nodes "github.com/cpnode/cpnode/server/localcluster"
)

// Who finds nothing is told what there is none of, and how to get some; who is refused is
// told why.
func TestEmptyListsAndRefusalsSayWhatToDo(t *testing.T) {
	t.Parallel()
	n := startDev(t, filepath.Join(t.TempDir(), "data"))
	endpoint := "--endpoints=" + n.URL()
	for want, args := range map[string][]string{
		"no topics yet; `" + cli.Program + " topic create NAME --partitions 3` creates one\n":  {"topic", "list"},
		"no files with an object; --state inline lists small writes that have no object yet\n": {"files", "list"},
		"no files in state deleting; brokers create them with commit-file\n":                   {"files", "list", "--state=deleting"},
		"no files after 7\n": {"files", "list", "--after=7"},
		"no classic topics; brokers register them with register-partitions\n":   {"switch", "status"},
		"no deleted topics are awaiting purge\nobjects to be deleted: 0, 0 B\n": {"purge", "status"},
	} {
		require.Equal(t, want, mustRun(t, append(args, endpoint)...), args)
	}
	mustRun(t, "topic", "create", "orders", endpoint)
	require.Equal(t, "topic orders has no registered partitions: there is nothing to switch\n",
		mustRun(t, "switch", "status", "orders", endpoint))
	require.NoError(t, demo.RegisterBrokers(t.Context(), n.client))
	require.NoError(t, demo.RegisterLedger(t.Context(), n.client))
	require.Contains(t, mustRun(t, "topic", "describe", "ledger", endpoint),
		"no diskless logs yet; `"+cli.Program+" switch status ledger` shows its classic partitions\n")

	for want, args := range map[string][]string{
		"topic orders: TOPIC_ALREADY_EXISTS: the name is already used by topic ": {"orders",
			"--id=965eda32-dae4-4550-8201-e2bd73ab4876"},
		"topic orders: INVALID_REQUEST: num_partitions must be at most 10000": {"orders",
			"--partitions=10001"},
		"topic orders already exists, and nothing was changed: diskless.enable is \"false\", not \"true\"\n": {"orders",
			"--config=diskless.enable=true"},
		"topic ledger: INVALID_REQUEST: the topic": {"ledger", "--partitions=3"},
	} {
		r := cpnode(t, append([]string{"topic", "create", endpoint}, args...)...)
		require.Equal(t, exitFailed, r.code, args)
		require.Contains(t, r.stderr, want)
	}
	require.Contains(t, typing(t, exitFailed, "", "topic create a/b "+endpoint), "the name must be 1 to 249 letters")
}

// A person is told who did not answer as a node would, without a code for programs.
func TestNoNodeAnswers(t *testing.T) {
	t.Parallel()
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	r := cpnode(t, "cluster", "status", "--endpoints", other.URL)
	require.Equal(t, exitFailed, r.code)
	require.Equal(t, "cpnode: no response: status 404 from "+strings.TrimPrefix(other.URL, "http://")+
		", which is not a control plane node (use --endpoints for other nodes)\n", r.stderr)
	r = cpnode(t, "purge", "run", "--endpoints", other.URL)
	require.Contains(t, r.stderr, "OUTCOME_UNKNOWN: ", "what may have been done stays said")
	timedOut := &api.NoAnswerError{Code: ops.NoLeader, Cause: context.DeadlineExceeded}
	require.ErrorContains(t, connection.ExplainNoAnswer(timedOut), "the cluster may have no leader")
}

// A backup asks one endpoint after the other, and tells of each why it gave none.
func TestBackupTellsOfEachEndpoint(t *testing.T) {
	t.Parallel()
	dropping := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer dropping.Close()
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	file := filepath.Join(t.TempDir(), "state.cpnode")
	r := cpnode(t, "backup", file, "--stale", "--endpoints", dropping.URL+","+other.URL)
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, `cpnode: no response: Get "`+dropping.URL)
	require.Contains(t, r.stderr, "not Kafka or Raft addresses")
	require.Contains(t, r.stderr, "status 404")
	r = cpnode(t, "backup", file, "--endpoints", other.URL)
	require.Contains(t, r.stderr, "cpnode: no response: status 404")
	require.Contains(t, r.stderr, "--stale backs up a node's local state")
	require.NoFileExists(t, file)
}

// A node that waits for others says so, in lines that a program can read.
func TestNodeSaysWhereItIsAndWhenItIsReady(t *testing.T) {
	t.Parallel()
	c, err := newCluster(t, t.TempDir())
	require.NoError(t, err)
	t.Cleanup(c.Close)
	c.Flags = append(c.Flags, "--log-format=json")
	first := c.nodes[0]
	require.NoError(t, first.Start())
	var said string
	require.NoError(t, nodes.Eventually(t.Context(), "the node to say for whom it waits", func() (bool, error) {
		r, err := http.Get(first.URL() + "/readyz")
		if err != nil {
			return false, nil //nolint:nilerr // it does not listen yet
		}
		defer r.Body.Close()
		body, err := io.ReadAll(r.Body)
		said = string(body)
		return strings.Contains(said, "b: is unreachable at "+c.nodes[1].RaftAddr), err
	}))
	require.Contains(t, said, "not part of a cluster yet: ")
	require.Contains(t, said, "start it there, or correct the peers")
	unready := cpnode(t, "cluster", "ready", "--endpoints", first.URL())
	require.Equal(t, exitFailed, unready.code)
	require.Contains(t, unready.stderr, "not part of a cluster yet: ")
	var log []byte
	require.NoError(t, nodes.Eventually(t.Context(), "the log to say where it is", func() (bool, error) {
		log, err = os.ReadFile(first.Log)
		return strings.Contains(string(log),
			fmt.Sprintf(`"msg":"serving","release":%q,"node":"a","http":%q,"raft":%q`, release.Version(), first.URL(), first.RaftAddr)), err
	}))

	require.NoError(t, c.Start(t.Context()))
	require.NoError(t, nodes.Eventually(t.Context(), "the node to be ready", func() (bool, error) {
		log, err = os.ReadFile(first.Log)
		return strings.Count(string(log), `"msg":"ready"`) == 1, err
	}))
	before, _, _ := strings.Cut(string(log), `"msg":"ready"`)
	require.Contains(t, before, "joined the cluster")
	for line := range strings.Lines(string(log)) {
		require.True(t, json.Valid([]byte(line)), line)
	}
}

// Where others look for a node is said when it is not where the node listens.
func TestGreetingNamesTheAdvertisedRaftAddress(t *testing.T) {
	t.Parallel()
	ctx, stop := context.WithCancel(t.Context())
	out := &listening{onWrite: stop}
	code := run(ctx, []string{"dev", "--ephemeral", "--http-addr", "127.0.0.1:0", "--raft-advertise", "127.0.0.1:9",
		"--kafka.listen.addr=", "--log-level", "error"}, strings.NewReader(""), out, io.Discard)
	require.Equal(t, exitOK, code)
	require.Regexp(t, `\n  raft  127\.0\.0\.1:\d+, advertised as 127\.0\.0\.1:9\n`, out.text.String())
}

// A node that serves on every address says one that can be dialled.
func TestWildcardIsNotAdvertised(t *testing.T) {
	t.Parallel()
	ctx, stop := context.WithCancel(t.Context())
	out := &listening{onWrite: stop}
	code := run(ctx, []string{"dev", "--ephemeral", "--http-addr", "0.0.0.0:0", "--insecure", "--raft-advertise", "localhost:9",
		"--kafka.listen.addr=", "--log-level", "error"}, strings.NewReader(""), out, io.Discard)
	require.Equal(t, exitOK, code)
	require.Regexp(t, `\n  http  http://localhost:\d+\n`, out.text.String())
}

func TestStatusNamesEveryEndpointThatDoesNotAnswer(t *testing.T) {
	t.Parallel()
	a, b := httptest.NewServer(http.NotFoundHandler()), httptest.NewServer(http.NotFoundHandler())
	defer a.Close()
	defer b.Close()
	require.Regexp(t, "none of the 2 endpoints is reachable\n  "+a.URL+": .*\n  "+b.URL+": ",
		refusal(t, "cluster", "status", "--endpoints", a.URL+","+b.URL))
}

func TestStatusSaysWhereToAskANodeThatKnowsNoUsers(t *testing.T) {
	t.Parallel()
	empty := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("X-Cpnode-Node", "a")
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, `{"error": {"code": "NO_LEADER", "message": "this node is not ready and cannot verify these credentials"}}`)
	}))
	defer empty.Close()
	require.Contains(t, refusal(t, "cluster", "status", "--endpoints", empty.URL), "no node is ready; on a node's machine")
}

func TestAnOutageOfTheProviderIsNotCalledAMissingLeader(t *testing.T) {
	t.Parallel()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("X-Cpnode-Node", "a")
		w.WriteHeader(http.StatusServiceUnavailable)
		code, message, _ := strings.Cut(access.ErrUndecided.Error(), ": ")
		fmt.Fprintf(w, `{"error": {"code": %q, "message": %q}}`, code, message)
	}))
	defer node.Close()
	said := refusal(t, "cluster", "status", "--endpoints", node.URL+","+node.URL)
	require.Contains(t, said, "when the provider is available")
	require.NotContains(t, said, "NO_LEADER")
}

func TestGuessedVerbsLeadToTheRightOne(t *testing.T) {
	t.Parallel()
	for _, guess := range []string{"status", "members", "health"} {
		require.Contains(t, cpnode(t, guess).stderr, "cluster status")
	}
	require.Contains(t, cpnode(t, "topic", "restore", "orders").stderr, "undelete")
}

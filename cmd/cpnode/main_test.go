package main

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/internal/base/release"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// TestMain is also main: the children that tests start are this binary.
func TestMain(m *testing.M) {
	store.ChildMain()
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-test.") {
		main()
	}
	// No test may use the profiles of whoever runs it.
	os.Setenv("XDG_CONFIG_HOME", os.DevNull)
	os.Unsetenv("CPNODE_PROFILE")
	os.Exit(m.Run())
}

// childBinary returns the program for a child process, and skips a short test.
func childBinary(t *testing.T) string {
	t.Helper()
	if testing.Short() {
		t.Skip("-short: starts a child process; those take most of this package's CPU")
	}
	self, err := os.Executable()
	require.NoError(t, err)
	return self
}

// result is what a command line came to.
type result struct {
	code           int
	stdout, stderr string
}

// cpnode runs a command line in this process.
func cpnode(t *testing.T, args ...string) result {
	t.Helper()
	var stdout, stderr bytes.Buffer
	code := run(t.Context(), args, strings.NewReader(""), &stdout, &stderr)
	return result{code, stdout.String(), stderr.String()}
}

// mustRun runs a command line that must succeed, and returns what it printed.
func mustRun(t *testing.T, args ...string) string {
	t.Helper()
	r := cpnode(t, args...)
	require.Equal(t, exitOK, r.code, "%v: %s", args, r.stderr)
	return r.stdout
}

func TestBadCommandLines(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	busy := l.Addr().String()
	serve := func(args ...string) []string {
		return append([]string{"serve", "--node-id", "a", "--data-dir", filepath.Join(t.TempDir(), "data"),
			"--http-addr", "127.0.0.1:0", "--raft-addr", "127.0.0.1:0"}, args...)
	}
	other := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(other, "photo.jpg"), nil, 0o600))
	damaged := filepath.Join(t.TempDir(), "state.db")
	require.NoError(t, os.WriteFile(damaged, make([]byte, 16384), 0o600))
	for _, c := range []struct {
		args []string
		code int
		says string
	}{
		{[]string{"nonsense"}, exitUsage, `unknown command "nonsense"`},
		{[]string{"serv"}, exitUsage, "did you mean serve?"},
		{[]string{"topic", "remove"}, exitUsage, `unknown command "remove"`},
		{[]string{"serve"}, exitUsage, "node.id: is required"},
		{[]string{"status"}, exitUsage, "cluster status?)"},
		{[]string{"topics"}, exitUsage, "topic list?)"},
		{[]string{"serve", "--nod-id", "a"}, exitUsage, "did you mean --node-id?"},
		{[]string{"serve", "extra"}, exitUsage, "expects 0 arguments, got 1"},
		{serve("--http-addr", "0.0.0.0:0"), exitUsage, "--http.insecure"},
		{serve("--raft-addr", "0.0.0.0:0"), exitUsage, "--raft.insecure"},
		{serve("--peers", "a"), exitUsage, "id=host:port"},
		{serve("--peers", "b=127.0.0.1:1"), exitUsage, "peers: this node (a) is missing"},
		{serve("--config", t.TempDir()), exitUsage, "config file: "},
		{serve("--http-addr", busy), exitFailed, "http.addr: " + busy + " is in use by another process; stop it or choose another port"},
		{serve("--raft-addr", busy), exitFailed, "raft.addr: " + busy + " is in use by another process; stop it or choose another port"},
		{serve("--data-dir", other), exitFailed, "not a cpnode data directory"},
		{[]string{"check"}, exitUsage, "expects 1 argument, got 0"},
		{[]string{"check", filepath.Join(other, "none")}, exitFailed, "no such file"},
		{[]string{"check", other}, exitFailed, "not a cpnode data directory"},
		{[]string{"check", damaged, "-o", "xml"}, exitUsage, "not text or json"},
		{[]string{"restore", damaged}, exitUsage, "--data-dir: is required"},
		{[]string{"restore", damaged, "--data-dir", "d"}, exitUsage, "--node-id: is required"},
		{[]string{"restore", damaged, "--data-dir", filepath.Join(t.TempDir(), "d"), "--node-id", "a"}, exitFailed, "invalid header"},
		{[]string{"backup"}, exitUsage, "expects 1 argument, got 0"},
		{[]string{"dump", other, "--log", "--state"}, exitUsage, "use only one of them"},
		{[]string{"dump", other}, exitFailed, "not a cpnode data directory"},
		{[]string{"recover", other, "--dry-run"}, exitFailed, "not a cpnode data directory"},
		{[]string{"recover", other, other}, exitUsage, "--dry-run compares several"},
		{[]string{"recover", other, "--peers", "x"}, exitUsage, "--peers: "},
		{[]string{"cluster", "join", "n4"}, exitUsage, "is not NAME=ADDR"},
		{[]string{"cluster", "transfer", "a", "b"}, exitUsage, "accepts at most one argument"},
		{[]string{"replay"}, exitUsage, "requires at least one argument"},
		{[]string{"replay", filepath.Join(other, "none")}, exitFailed, "no such file"},
		{[]string{"replay", filepath.Join(other, "photo.jpg"), "--data-dir", other}, exitFailed, "not a cpnode data directory"},
		{[]string{"topic", "list", "--endpoints", "localhost"}, exitUsage,
			`--endpoints or CPNODE_ENDPOINTS: "localhost" is not http://host:port`},
		{[]string{"topic", "create", "x", "--id", "y"}, exitUsage, "--id: "},
		{[]string{"files", "list", "--limit", "-1"}, exitUsage, "--limit: must be >= 0"},
		{[]string{"purge", "run", "--max-batches", "-1"}, exitUsage, "--max-batches: must be >= 0"},
		{[]string{"switch", "override", "x", "y"}, exitUsage, "is not a partition number"},
		{[]string{"switch", "override", "x", "0"}, exitUsage, "specify one of --seal, --abort and --arm"},
		{[]string{"switch", "override", "x", "0", "--arm", "--abort"}, exitUsage, "specify one of --seal, --abort and --arm"},
		{[]string{"switch", "override", "x", "0", "--seal", "3"}, exitUsage, "--seal: requires --log-start-offset"},
		{[]string{"switch", "watch", "--events", "-1"}, exitUsage, "--events: must be >= 0"},
	} {
		r := cpnode(t, c.args...)
		require.Equal(t, c.code, r.code, "%v: %s", c.args, r.stderr)
		require.Contains(t, r.stderr, c.says)
		require.Empty(t, r.stdout, c.args)
	}
	r := cpnode(t, "check", damaged)
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stdout, "CORRUPT")
}

func TestVersion(t *testing.T) {
	t.Parallel()
	require.Contains(t, mustRun(t, "version"), fmt.Sprintf("feature level %d", ops.FeatureLevel))
	require.Contains(t, mustRun(t, "version", "-o", "json"), `"state_layout": 1`)
}

func TestVersionFlag(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"--version"}, {"-v"}, {"--version", "ignored"}} {
		require.Equal(t, "cpnode "+release.Version()+"\n", mustRun(t, args...), args)
	}
}

// A person is told that nothing listens, not what that comes to for a program.
func TestNothingListens(t *testing.T) {
	t.Parallel()
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	for _, command := range [][]string{{"topic", "list"}, {"cluster", "ready"}} {
		r := cpnode(t, append(command, "--endpoints", "http://"+addr)...)
		require.Equal(t, exitFailed, r.code)
		require.Equal(t, "cpnode: nothing is listening at "+addr+": is the node running? (use --endpoints for other nodes)\n", r.stderr)
	}
	require.Contains(t, cpnode(t, "topic", "list", "--endpoints", "http://none.invalid:1").stderr,
		"no node is reachable: lookup none.invalid")
}

// What is printed to be pasted begins as this program was called.
func TestProgramIsNamedAsItWasCalled(t *testing.T) { // not in parallel: it changes program
	before := cli.Program
	t.Cleanup(func() { cli.Program = before })
	cli.Program = "bin/cpnode"
	require.Contains(t, cpnode(t, "topic", "remove").stderr, "See: bin/cpnode topic --help")
}

func TestConfigCommands(t *testing.T) {
	file := filepath.Join(t.TempDir(), "cpnode.yaml")
	require.NoError(t, os.WriteFile(file, []byte("node.id: a\nraft.trailing.logs: 10000\n"), 0o600))
	t.Setenv("CPNODE_LOG_LEVEL", "warn")
	require.Equal(t, "the configuration is valid\n", mustRun(t, "config", "validate", "--config", file))
	out := mustRun(t, "config", "print", "--config", file, "--log-format=json")
	for _, line := range []string{`log\.level +warn +CPNODE_LOG_LEVEL\n`, `log\.format +json +--log-format\n`,
		`raft\.trailing\.logs +10000 +.*cpnode\.yaml:2\n`, `state\.sync +interval +default\n`} {
		require.Regexp(t, line, out)
	}
	r := cpnode(t, "config", "validate")
	require.Equal(t, exitUsage, r.code)
	require.Contains(t, r.stderr, "node.id: is required")
}

func TestReplayVerify(t *testing.T) {
	t.Parallel()
	const golden = "../../test/testdata/golden/maintenance-21.jsonl"
	require.Contains(t, mustRun(t, "replay", "--verify", "--feature-level", "2", golden),
		"maintenance-21.jsonl: 514 operations, no difference")

	trace, err := os.ReadFile(golden)
	require.NoError(t, err)
	lines := bytes.SplitAfter(trace, []byte("\n"))
	lines[41] = append([]byte("\n"), lines[41]...) // empty lines count too
	altered := -1
	for i := 42; altered < 0; i++ {
		if bytes.Contains(lines[i], []byte(`"high_watermark":`)) {
			lines[i], altered = bytes.Replace(lines[i], []byte(`"high_watermark":`), []byte(`"high_watermark":9`), 1), i+2
		}
	}
	file := filepath.Join(t.TempDir(), "altered.jsonl")
	require.NoError(t, os.WriteFile(file, bytes.Join(lines, nil), 0o600))
	r := cpnode(t, "replay", "--verify", "--feature-level", "2", file)
	require.Equal(t, exitFailed, r.code)
	require.Regexp(t, `altered\.jsonl:`+fmt.Sprint(altered)+`: .* differs at response\..*high_watermark\n  recorded  9`, r.stderr)
}

// A node refuses a body over the limit before it reads it; so does replay.
func TestReplayRefusesWhatANodeWould(t *testing.T) {
	t.Parallel()
	key := strings.Repeat("k", 1000)
	keys := strings.Repeat(`"`+key+`",`, 9999) + `"` + key + `"`
	file := filepath.Join(t.TempDir(), "trace.jsonl")
	require.NoError(t, os.WriteFile(file, []byte(`{"op":"delete-files","now_ms":1,"request":{"object_keys":[`+keys+`]}}`), 0o600))
	require.Equal(t, `{"error":{"code":"REQUEST_TOO_LARGE"}}`+"\n", mustRun(t, "replay", file))
}

func TestReplayNamesWhatAnEditorDid(t *testing.T) {
	t.Parallel()
	for text, says := range map[string]string{`{"dump":"log","format":"1"}`: "invalid dump header", "{}\r{}\r": "carriage return"} {
		file := filepath.Join(t.TempDir(), "dump.jsonl")
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		require.Contains(t, typing(t, exitFailed, "", "replay "+file), says)
	}
}

func TestReplayWritesAnswers(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "trace.jsonl")
	require.NoError(t, os.WriteFile(file, []byte(`{"op": "delete-topics", "now_ms": 1, "request": {"topic_ids": []}, "note": "ignored"}
{"op": "delete-topics", "now_ms": 2, "request": {"topics": []}}
{"op": "no-such", "now_ms": 2, "request": {}}
`), 0o600))
	require.Equal(t, `{"response":{"logs_deleted":0}}
{"error":{"code":"INVALID_REQUEST"}}
{"error":{"code":"UNKNOWN_OPERATION"}}
`, mustRun(t, "replay", file))
	r := cpnode(t, "replay", "--verify", file)
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "trace.jsonl:1: the line has neither response nor error")
}

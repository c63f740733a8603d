package main

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/demo"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/ops"
	nodes "github.com/cpnode/cpnode/server/localcluster"
)

// The demo is the main job, told: it fails when any of what it tells does not hold.
func TestDemoHoldsWhatItTells(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("-short: starts three processes and kills them for ten seconds")
	}
	out := mustRun(t, "demo", "--once")
	require.Contains(t, out, "records, once and in order")
	require.Contains(t, out, "records are back at their offsets, followed by 100 new ones")

	out = mustRun(t, "demo", "--once", "--control-plane")
	require.Regexp(t, `acknowledged = found: (\d+) = \d+ batches`, out)
	require.Contains(t, out, "three clean nodes, one digest")
}

func testCluster(t *testing.T) *localCluster {
	c, err := startCluster(t, t.TempDir())
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// Writers go through all nodes while the leader is killed, twice; the files of the
// stopped nodes are whole and equal.
func TestNothingAcknowledgedIsLost(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: starts three processes, and kills the leader twice under load")
	}
	t.Parallel()
	c, err := newCluster(t, t.TempDir())
	require.NoError(t, err)
	t.Cleanup(c.Close)
	c.Flags = []string{noPurger} // the default timeouts
	require.NoError(t, c.Start(t.Context()))
	l, err := startLoad(t.Context(), c, 4, demoOrders)
	require.NoError(t, err)
	for range 2 {
		before, _ := l.Progress()
		awaitFiles(t, l, before+50)
		leader, err := c.leader(t.Context())
		require.NoError(t, err)
		leader.Kill()
		next, err := c.leader(t.Context())
		require.NoError(t, err)
		require.NotEqual(t, leader.ID, next.ID)
		before, _ = l.Progress()
		awaitFiles(t, l, before+50)
		require.NoError(t, leader.Start())
		require.NoError(t, leader.AwaitReady(t.Context()))
	}
	require.NoError(t, l.Finish())
	require.Less(t, l.LongestGap(), 10*time.Second)
	found, err := l.Verify(t.Context())
	require.NoError(t, err)
	_, acked := l.Progress()
	require.Equal(t, acked, found)
	require.NoError(t, l.RetryFirst(t.Context()))

	_, err = c.Settle(t.Context())
	require.NoError(t, err)
	require.NoError(t, c.StopAlike(t.Context()))
	_, err = demo.CheckNodes(t.Context(), c.Cluster, io.Discard)
	require.NoError(t, err)
}

// A person with curl and the client verbs, on any node.
func TestOneClusterSeenFromOutside(t *testing.T) {
	t.Parallel()
	c := testCluster(t)
	leader, err := c.leader(t.Context())
	require.NoError(t, err)
	var followers []*child
	for _, n := range c.nodes {
		if n != leader {
			followers = append(followers, n)
		}
	}
	endpoints := "--endpoints=" + followers[0].URL() + "," + followers[1].URL()
	// On a slow machine the client asks a second node too, which finds the partitions there.
	require.Regexp(t, "partitions created: [02]", mustRun(t, "topic", "create", "orders", "--partitions=2", endpoints))
	var topic struct {
		ID string `json:"topic_id"`
	}
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, "topic", "describe", "orders", "-o=json", endpoints)), &topic))
	commit := `{"object_key": "wal/1", "uploader_broker_id": 1, "file_size": 1024, "batches": [{"topic_id": "` +
		topic.ID + `", "partition": 0,
		"byte_offset": 0, "byte_size": 1024, "base_offset": 0, "last_offset": 9, "batch_max_timestamp": 1700000000000}]}`
	find := `{"requests": [{"topic_id": "` + topic.ID +
		`", "partition": 0, "starting_offset": 0, "max_partition_fetch_bytes": 1000000}], "fetch_max_bytes": 1000000}`

	status, answer, header := post(t, followers[0], "commit-file", commit)
	require.Equal(t, http.StatusOK, status, answer)
	require.Contains(t, answer, `"assigned_base_offset":0`)
	require.Equal(t, leader.ID, header.Get("X-Cpnode-Leader"))
	for _, query := range []string{"", "?consistency=linearizable", "?consistency=stale&min_index=" + header.Get("X-Cpnode-Index")} {
		status, found, _ := post(t, followers[1], "find-batches"+query, find)
		require.Equal(t, http.StatusOK, status, found)
		require.Contains(t, found, `"object_key":"wal/1"`)
	}
	status, refusal, _ := post(t, followers[1], "find-batches",
		strings.Replace(find, "fetch_max_bytes\": 1000000}", "fetch_max_byte\": 1}", 1))
	require.Equal(t, http.StatusBadRequest, status)
	require.Contains(t, refusal, "fetch_max_byte: unknown field (did you mean fetch_max_bytes?)")

	leader.Kill()
	require.NoError(t, nodes.Eventually(t.Context(), "the commit to be answered again", func() (bool, error) {
		status, again, _ := post(t, followers[0], "commit-file", commit)
		return status == http.StatusOK && again == strings.Replace(answer, `"replayed":false`, `"replayed":true`, 1), nil
	}))
	require.NoError(t, leader.Start())
	require.NoError(t, leader.AwaitReady(t.Context()))
	clientVerbs(t, endpoints, topic.ID)
}

func post(t *testing.T, n *child, operation, body string) (int, string, http.Header) {
	t.Helper()
	r, err := http.Post(n.URL()+"/v1/"+operation, "application/json", strings.NewReader(body))
	require.NoError(t, err)
	defer r.Body.Close()
	answer, err := io.ReadAll(r.Body)
	require.NoError(t, err)
	return r.StatusCode, string(answer), r.Header
}

// clientVerbs deletes the topic that holds one batch and drains it.
func clientVerbs(t *testing.T, endpoints, topicID string) {
	require.Contains(t, mustRun(t, "topic", "create", "orders", "--partitions=3", endpoints), "partitions created: 1")
	require.Regexp(t, `orders +`+topicID+` +3 +- `, mustRun(t, "topic", "list", endpoints))
	require.Regexp(t, `wal/1 +uploaded +1\.0 KiB +1 `, mustRun(t, "files", "list", endpoints))
	require.Contains(t, mustRun(t, "topic", "describe", topicID, endpoints), "1.0 KiB")

	r := cpnode(t, "topic", "delete", "orders", "--now", endpoints) // the answer is empty
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr,
		"Delete topic orders ("+topicID+"): 3 partitions, 1.0 KiB? This cannot be undone. [y/N] cpnode: aborted; nothing was changed")
	require.Contains(t, mustRun(t, "topic", "delete", "orders", "--now", "--yes", endpoints), "topic orders deleted (3 partitions)")
	r = cpnode(t, "topic", "delete", "orders", "--yes", endpoints)
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "topic orders: UNKNOWN_TOPIC_OR_PARTITION")

	require.Regexp(t, `orders +`+topicID+` +3 `, mustRun(t, "purge", "status", endpoints))
	require.Equal(t, "1 batch deleted, 3 partitions purged, 1 file marked\n", mustRun(t, "purge", "run", endpoints))
	require.Equal(t, "no deleted topics are awaiting purge\nobjects to be deleted: 1, 1.0 KiB\n", mustRun(t, "purge", "status", endpoints))
	var status struct {
		Files []ops.FileInfo `json:"files"`
	}
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, "purge", "status", "-o=json", endpoints)), &status))
	require.Equal(t, "wal/1", status.Files[0].ObjectKey)
}

// A second process on a directory, a directory of another node, and a stop by
// SIGTERM that leaves a whole directory behind.
func TestDataDirectoryOfARunningNode(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	n := startDev(t, dir)
	serve := []string{"serve", "--node-id", "dev", "--data-dir", dir, "--http-addr", "127.0.0.1:0", "--raft-addr", "127.0.0.1:0"}
	for _, args := range [][]string{serve, {"check", dir}, {"replay", "--data-dir", dir, "../../test/testdata/golden/datapath-11.jsonl"}} {
		r := cpnode(t, args...)
		require.Equal(t, exitFailed, r.code, args)
		require.Contains(t, r.stderr, "data directory is in use by another process: "+dir)
	}
	_, err := n.client.CreateTopics(t.Context(),
		&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: demoOrders.id, TopicName: "orders", NumPartitions: 3}}})
	require.NoError(t, err)
	require.NoError(t, n.Stop())

	require.Regexp(t, `logs +3 live`, mustRun(t, "check", dir))
	trace := filepath.Join(t.TempDir(), "trace.jsonl")
	require.NoError(t, os.WriteFile(trace, []byte(`{"op": "describe-topic", "now_ms": 1, "request": {"topic_name": "orders"}}`), 0o600))
	require.Contains(t, mustRun(t, "replay", "--data-dir", dir, trace), `"partitions":3`)
	serve[2] = "other"
	r := cpnode(t, serve...)
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "data directory belongs to another node")
}

// startDev starts `cpnode dev` as a child, without its Kafka port unless flags name one, and
// waits until it is ready.
func startDev(t *testing.T, dir string, flags ...string) *child {
	c, err := nodes.New(childBinary(t), t.TempDir(), "dev")
	require.NoError(t, err)
	t.Cleanup(c.Close)
	n := c.Nodes[0]
	client, err := newClient(0, n.URL())
	require.NoError(t, err)
	began := time.Now()
	require.NoError(t, n.Run(append([]string{"dev", "--data-dir", dir, "--http-addr", n.HTTPAddr, "--kafka.listen.addr="}, flags...)...))
	require.NoError(t, n.AwaitReady(t.Context()))
	t.Logf("ready after %s", time.Since(began).Round(time.Millisecond))
	return &child{n, client}
}

// The first signal stops a node, and --ephemeral leaves nothing behind.
func TestDevIsEphemeral(t *testing.T) {
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	ctx, stop := context.WithCancel(t.Context())
	out := &listening{onWrite: stop}
	code := run(ctx, []string{"dev", "--ephemeral", "--http-addr", "127.0.0.1:0", "--kafka.listen.addr=", "--log-level", "error"},
		strings.NewReader(""), out, io.Discard)
	require.Equal(t, exitOK, code)
	require.Contains(t, out.text.String(), "node dev")
	left, err := os.ReadDir(temp)
	require.NoError(t, err)
	require.Empty(t, left)
}

// listening calls onWrite when something is written to it.
type listening struct {
	text    strings.Builder
	onWrite func()
}

func (l *listening) Write(p []byte) (int, error) {
	defer l.onWrite()
	return l.text.Write(p)
}

func TestProfilesAreServed(t *testing.T) {
	t.Parallel()
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	startDev(t, filepath.Join(t.TempDir(), "data"), "--pprof.addr", addr)
	for _, profile := range []string{"heap", "goroutine", "profile?seconds=1"} {
		r, err := http.Get("http://" + addr + "/debug/pprof/" + profile)
		require.NoError(t, err)
		require.Equal(t, http.StatusOK, r.StatusCode, profile)
		require.NoError(t, r.Body.Close())
	}
}

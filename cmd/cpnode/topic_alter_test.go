package main

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

func TestUnsetRemovesTheKeyAndReportsARejection(t *testing.T) {
	t.Parallel()
	n := startDev(t, filepath.Join(t.TempDir(), "data"))
	mustRun(t, "topic", "create", "orders", "--config=max.message.bytes=500", "--endpoints="+n.URL())
	const alter = "topic alter orders --unset=max.message.bytes --config=segment.ms=7 --endpoints="
	config := func() map[string]string {
		topic, err := n.client.DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: "orders"})
		require.NoError(t, err)
		return topic.Config
	}

	node, err := url.Parse(n.URL())
	require.NoError(t, err)
	rejecting := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if !bytes.Contains(body, []byte("unset")) {
			httputil.NewSingleHostReverseProxy(node).ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("X-Cpnode-Node", "dev")
		w.WriteHeader(http.StatusBadRequest)
		_, _ = fmt.Fprintf(w, `{"error":{"code":"%s","message":"topics[0].unset"}}`, ops.InvalidRequest)
	}))
	t.Cleanup(rejecting.Close)
	require.Contains(t, typing(t, exitFailed, "", alter+rejecting.URL), "topics[0].unset")
	require.Equal(t, "500", config()["max.message.bytes"], "a rejected change is not sent again in another form")

	typing(t, exitOK, "", alter+n.URL())
	require.Equal(t, "7", config()["segment.ms"])
	require.NotContains(t, config(), "max.message.bytes")
}

func TestUnsetRestoresTheDefaultRetention(t *testing.T) {
	t.Parallel()
	at := "--endpoints=" + startDev(t, filepath.Join(t.TempDir(), "data"), "--log.retention.hours=1").URL()
	mustRun(t, "topic", "create", "orders", "--config=retention.ms=-1", at)
	require.Contains(t, mustRun(t, "topic", "alter", "orders", "--unset=retention.ms", at), "retention.ms has its default")
	require.Contains(t, mustRun(t, "topic", "describe", "orders", at), "retention.ms=3600000 (default)")
}

func TestCreateWarnsThatTheKeysOfACompactedTopicMove(t *testing.T) {
	t.Parallel()
	_, e := startWithTrash(t, "--kafka.listen.addr=127.0.0.1:0")
	runSteps(t, []step{
		{exitOK, "", "topic create users --config cleanup.policy=compact " + e, "created: 1"},
		{exitOK, "", "topic create users --partitions 2 " + e, "^topic users .*previously 1"},
		{exitOK, "ada\n", "topic produce users --key ada " + e, ""},
		{exitOK, "", "topic create users --partitions 2 " + e, "^topic users .*created: 0"},
		{exitOK, "", "topic create users --partitions 3 " + e, "^warning: topic users is compacted, and keys move"},
		{exitOK, "", "topic alter users --partitions 4 " + e, "^warning: topic users is compacted, and keys move"},
	})
}

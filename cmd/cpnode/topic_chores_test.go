package main

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/net/loopback"
)

// testTopicChores needs a node with a broker, which the flag at names.
func testTopicChores(t *testing.T, at string) {
	const alter, describe = "topic alter chores --yes --config retention.ms=1d --config ", "topic describe chores"
	runSteps(t, []step{
		{exitOK, "", "topic create chores -p 3" + at, ""},
		{exitOK, "", describe + at, "\nretention: unlimited\n"},
		{exitOK, "a:1\nb:2\nc:3\nd:4\n", "topic produce chores -K :" + at, "^4 records"},
		{exitOK, "", alter + "retention.ms=30d,retention.bytes=1GiB" + at, "^warning: .* only the last value applies\n.*updated"},
		{exitOK, "", describe + at, "\nretention: 30 days, or 1.* GiB in each partition\n"},
		{exitUsage, "", alter + "retention.ms=0" + at, "give each key once.* 4 records"},
		{exitOK, "", "quota set shop --produce 1MiB --produce 5MiB" + at, "^warning: --produce is given more than once"},
		{exitOK, "", "quota list -o json" + at, "5242880"},

		{exitUsage, "", "topic create x --config table.enabled=true" + at, `did you mean table.enable\?`},
		{exitUsage, "", "topic list -b 127.0.0.1:1", "needs a node's HTTP port.*--endpoints"},

		{exitUsage, "", "topic delete-records chores --all --before 0=1" + at, "use only one"},
		{exitFailed, "n\n", "topic delete-records chores --all" + at, "Delete all records of topic chores"},
		{exitOK, "", "topic consume chores -e" + at, `^(\d\n){4}$`},
		{exitOK, "y\n", "topic delete-records chores --all" + at, "chores-2 starts at"},
		{exitOK, "", "topic consume chores -e" + at, "^$"},
	})
	testCommandsAwaitANode(t, at)
}

// The proxy listens late, like a node that is starting.
func testCommandsAwaitANode(t *testing.T, at string) {
	node, err := url.Parse(strings.Fields(at)[1])
	require.NoError(t, err)
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	var requests atomic.Int64
	late := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		httputil.NewSingleHostReverseProxy(node).ServeHTTP(w, r)
	}))
	started := make(chan error, 1)
	time.AfterFunc(2500*time.Millisecond, func() {
		l, err := net.Listen("tcp", addr)
		if err == nil {
			late.Listener.Close()
			late.Listener = l
			late.Start()
		}
		started <- err
	})
	said := typing(t, exitOK, "v", "topic produce chores --endpoints http://"+addr)
	require.NoError(t, <-started)
	late.Close()
	require.Contains(t, said, "1 record written")
	require.Positive(t, requests.Load())
}

package api

import (
	"bytes"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// remoteWithLateAttempt returns a Remote behind a proxy. That breaks the connection of the first create-topics, and delivers the request
// just before the node would reject it as delayed.
func remoteWithLateAttempt(t *testing.T, node *served) *Remote {
	target, err := url.Parse(node.url)
	require.NoError(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport = simtime.HTTPClient(t).Transport
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	var hasDelayed atomic.Bool
	server := simtime.HTTPServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/create-topics") && !hasDelayed.Swap(true) {
			body, _ := io.ReadAll(r.Body)
			late := r.Clone(t.Context())
			late.Body = io.NopCloser(bytes.NewReader(body))
			time.AfterFunc(maxTransit-100*time.Millisecond, func() { proxy.ServeHTTP(httptest.NewRecorder(), late) })
			panic(http.ErrAbortHandler)
		}
		if r.URL.Path == protocol.FeedPath && r.Method != http.MethodGet {
			_ = http.NewResponseController(w).EnableFullDuplex()
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	remote := remoteWith(t, DefaultClientConfig(server.URL))
	requireProblem(t, remote, "<nil>")
	return remote
}

func TestLateAttemptDoesNotUndoALaterConfigChange(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		remote := remoteWithLateAttempt(t, single(t, nil))
		setRetention := func(value string) (took time.Duration) {
			began := time.Now()
			request := newTopic(1)
			request.Topics[0].Config = map[string]string{"retention.ms": value}
			response, err := remote.CreateTopics(t.Context(), request)
			require.NoError(t, err)
			require.Equal(t, ops.None, response.Topics[0].Error)
			return time.Since(began)
		}
		setRetention("1000")
		require.Less(t, setRetention("-1"), time.Second, "a change that has needed one attempt does not wait")
		time.Sleep(2 * maxTransit)
		described, err := remote.DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: "t"})
		require.NoError(t, err)
		require.Equal(t, "-1", described.Config["retention.ms"])
	})
}

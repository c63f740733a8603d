package api

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// frozenEndpoint takes requests, as the kernel does for a process that is stopped, and never answers.
func frozenEndpoint(t *testing.T) string {
	l := simtime.Listen(t)
	t.Cleanup(func() { _ = l.Close() })
	return "http://" + l.Addr().String()
}

// freezing passes a connection on to a node, until it is frozen.
func freezing(t *testing.T, node string, frozen <-chan struct{}) string {
	l := simtime.Listen(t)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			t.Cleanup(func() { _ = in.Close() })
			out, err := simtime.Dial(t, strings.TrimPrefix(node, "http://"))
			if err != nil {
				return
			}
			t.Cleanup(func() { _ = out.Close() })
			go func() { _, _ = io.Copy(out, in) }()
			go func() {
				answer := make([]byte, 4<<10)
				for n, err := out.Read(answer); err == nil; n, err = out.Read(answer) {
					select {
					case <-frozen:
						return
					default:
						_, _ = in.Write(answer[:n])
					}
				}
			}()
		}
	}()
	return "http://" + l.Addr().String()
}

// A frozen node costs one call a second, not all of them their time.
func TestClientLeavesAFrozenNode(t *testing.T) {
	for name, call := range map[string]func(context.Context, *Client) error{
		"stale read": func(ctx context.Context, c *Client) error {
			_, err := c.ListTopics(ctx, &ops.ListTopicsRequest{}, Stale())
			return err
		},
		"read": func(ctx context.Context, c *Client) error {
			_, err := c.ListTopics(ctx, &ops.ListTopicsRequest{})
			return err
		},
		"write that can be repeated": func(ctx context.Context, c *Client) error {
			_, err := c.CreateTopics(ctx, newTopic(1))
			return err
		},
		"heartbeat": func(ctx context.Context, c *Client) error {
			_, err := c.BrokerHeartbeat(ctx, &ops.BrokerHeartbeatRequest{BrokerID: 1, BrokerEpoch: 1})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				s := single(t, nil)
				c := newClient(t, DefaultClientConfig(frozenEndpoint(t), s.url))
				ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second) // less than AttemptTimeout
				defer cancel()
				require.NoError(t, call(ctx, c))
				require.Equal(t, 1, c.route.first(name == "stale read"), "the next call does not begin there")
			})
		})
	}
}

// A write that cannot be repeated has to wait. The next one goes elsewhere.
func TestFrozenNodeFailsOneWrite(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := single(t, nil)
		frozen := make(chan struct{})
		c := patientClient(t, DefaultClientConfig(freezing(t, s.url, frozen), s.url))
		_, err := c.DeleteRecords(t.Context(), &ops.DeleteRecordsRequest{})
		require.NoError(t, err)
		close(frozen)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second) // long enough to send it
		defer cancel()
		_, err = c.DeleteRecords(ctx, &ops.DeleteRecordsRequest{})
		requireCode(t, err, ops.OutcomeUnknown)
		_, err = c.DeleteRecords(t.Context(), &ops.DeleteRecordsRequest{})
		require.NoError(t, err)
	})
}

// A client that is new, such as the command line, sends such a write to no node that is frozen.
func TestFirstWriteFindsANodeThatAnswers(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := single(t, nil)
		c := newClient(t, DefaultClientConfig(frozenEndpoint(t), s.url))
		ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
		defer cancel()
		_, err := c.DeleteRecords(ctx, &ops.DeleteRecordsRequest{})
		require.NoError(t, err)
	})
}

func TestUnreachableNodeDoesNotUseUpTheRetries(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		config := DefaultClientConfig()
		config.Endpoints = []string{"http://" + simtime.FreeAddr(t), "http://" + simtime.FreeAddr(t), single(t, nil).url}
		config.RetryFor = time.Nanosecond
		hostnet.Set(&config, simtime.Network(t))
		c, err := NewClient(config)
		require.NoError(t, err)
		defer c.Close()
		_, err = c.ListTopics(t.Context(), &ops.ListTopicsRequest{})
		require.NoError(t, err)
	})
}

func TestProxyThatIsAwayHasSentNothing(t *testing.T) {
	t.Parallel()
	proxy, err := url.Parse(deadEndpoint(t))
	require.NoError(t, err)
	config := DefaultClientConfig("http://node.invalid:7480")
	config.RetryFor, config.HTTP = 0, &http.Client{Transport: &http.Transport{DialContext: simtime.Dialer(t), Proxy: http.ProxyURL(proxy)}}
	_, err = newClient(t, config).DeleteRecords(t.Context(), &ops.DeleteRecordsRequest{})
	requireCode(t, err, ops.NoLeader)
	require.ErrorContains(t, err, proxy.Host)
	require.ErrorContains(t, err, "proxy")
}

// A watch leaves a node that no longer says that it lives.
func TestWatchLeavesAFrozenNode(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := single(t, nil)
		url, stop := shortLived(t, s, 20*time.Millisecond)
		t.Cleanup(stop)
		frozen := make(chan struct{})
		proxy := freezing(t, url, frozen)
		_, err := s.embedded.CreateTopics(t.Context(), newTopic(1))
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second) // longer than that it would hear nothing
		defer cancel()
		for event, err := range newClient(t, DefaultClientConfig(proxy, s.url)).Watch(ctx, 0) {
			require.NoError(t, err)
			if event.Kind == ops.WatchResetEnd {
				close(frozen)
				_, err := s.embedded.CreateTopics(t.Context(), newTopic(2))
				require.NoError(t, err)
			}
			if event.Kind == ops.WatchChange {
				break
			}
		}
	})
}

func TestHedgedCallIsNotThrottledByItsFirstAttempt(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		slow := simtime.HTTPServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			time.Sleep(3 * defaultSilence)
			w.Header().Set(protocol.HeaderNode, "n1")
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, `{"topics": []}`)
		}))
		var throttled atomic.Bool
		throttling := simtime.HTTPServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			throttled.Store(true)
			w.Header().Set(protocol.HeaderNode, "n2")
			send(w, wire.JSON, errorResponse(wire.JSON, nil, ops.Errorf(ops.ThrottlingQuotaExceeded, "wait")))
		}))
		c := newClient(t, DefaultClientConfig(slow.URL, throttling.URL))
		_, err := c.CreateTopics(t.Context(), newTopic(1))
		require.NoError(t, err)
		require.True(t, throttled.Load())
	})
}

package server_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func kafkaClient(t *testbed.Bed, s *server.Server, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	return t.Kafka(s.Addresses().Kafka.Advertised, append(opts, kgo.AllowAutoTopicCreation())...)
}

func produce(t *testbed.Bed, s *server.Server, value string) {
	t.Helper()
	require.NoError(t, kafkaClient(t, s).ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr())
}

// runWorker runs one cycle through the HTTP API, as the command line does.
func runWorker(t *testbed.Bed, s *server.Server, name string) (map[string]int64, error) {
	t.Helper()
	client := t.API(api.DefaultClientConfig(testbed.URL(s)))
	defer client.Close()
	result, err := client.RunWorker(t.Context(), &api.RunWorkerRequest{Worker: name})
	if err != nil {
		return nil, err
	}
	totals := map[string]int64{}
	for _, total := range result.Totals {
		totals[total.Name] = total.Value
	}
	return totals, nil
}

func TestOneCallRunsKafkaHTTPAndWorkers(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.Gather.MaxAge = time.Hour
		s := t.StartReadyNode(c)
		produce(t, s, "hello")

		totals, err := runWorker(t, s, "gatherer")
		require.NoError(t, err)
		require.EqualValues(t, 1, totals["objects"], "a small write is inline until the gatherer moves it")
		status, _ := t.Get(testbed.URL(s) + "/metrics")
		require.Equal(t, http.StatusOK, status)

		require.NoError(t, s.Close())
		<-s.Done()
		require.ErrorIs(t, s.Ready(), server.ErrClosed)
		restarted := t.StartReadyNode(c)
		fetches := kafkaClient(t, restarted, kgo.ConsumeTopics("orders")).PollFetches(t.Context())
		require.NoError(t, fetches.Err())
		require.Equal(t, "hello", string(fetches.Records()[0].Value))
	})
}

func TestANodeIsNotReadyWhileItsBrokerIsNotInService(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.Kafka.NodeID = strings.Repeat("x", 5000) // the control plane rejects its registration
		s := t.StartNode(c)
		_, err := kmsg.NewPtrApiVersionsRequest().RequestWith(t.Context(), kafkaClient(t, s).SeedBrokers()[0])
		require.NoError(t, err, "the broker runs")

		status, reason := t.Get(testbed.URL(s) + "/readyz")
		require.Equal(t, http.StatusServiceUnavailable, status)
		require.Contains(t, reason, "broker is not registered")

		s.CloseKafka()
		require.NoError(t, s.Ready(), "without listeners it needs no broker")
	})
}

func TestPartsCanBeLeftOut(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.HTTPAddr, c.KafkaAddr, c.ObjectStore.Type = "", "", server.NoObjectStore
		s := t.StartReadyNode(c)
		require.Zero(t, s.Addresses())
		_, err := s.Plane().ListTopics(t.Context(), &ops.ListTopicsRequest{})
		require.NoError(t, err)
	})
}

// Without the gatherer, inline batches would stay in the state for ever.
func TestDisablingTheGathererDisablesInlineWrites(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c, objects := t.NodeConfig(), objectstore.NewMemory(nil)
		c.Objects, c.DisabledWorkers = objects, []string{"gatherer"}
		s := t.StartReadyNode(c)
		produce(t, s, "hello")
		files, err := s.Plane().ListFiles(t.Context(), &ops.ListFilesRequest{State: "uploaded", Limit: 10})
		require.NoError(t, err)
		require.Len(t, files.Files, 1)
		_, err = objects.Stat(t.Context(), files.Files[0].ObjectKey)
		require.NoError(t, err)
		_, err = runWorker(t, s, "gatherer")
		require.ErrorContains(t, err, "gatherer is disabled")
	})
}

func TestInvalidConfigChangesNothing(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		for want, change := range map[string]func(*server.Config){
			"node.id: is required":           func(c *server.Config) { c.Node.NodeID = "" },
			`DisabledWorkers: "retention"`:   func(c *server.Config) { c.DisabledWorkers = []string{"retention"} },
			"set object.store.type":          func(c *server.Config) { c.ObjectStore.Type = server.NoObjectStore },
			"Kafka.Partitions":               func(c *server.Config) { c.Kafka.Partitions = 0 },
			`tls.client.auth: "require"`:     func(c *server.Config) { c.TLS.ClientAuth = "require" },
			"is not a loopback address, and": func(c *server.Config) { c.HTTPAddr = "0.0.0.0:0" },
		} {
			c := t.NodeConfig()
			change(&c)
			_, err := server.Start(t.Context(), c)
			require.ErrorContains(t, err, want)
			entries, err := os.ReadDir(c.Node.DataDir)
			require.NoError(t, err)
			require.Empty(t, entries, want)
		}
	})
}

func TestFailedStartReleasesItsPorts(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		taken := t.Listen()
		c := t.NodeConfig()
		c.HTTPAddr, c.KafkaAddr, c.Node.RaftAddr = t.FreeAddr(), t.FreeAddr(), taken.Addr().String()
		_, err := server.Start(t.Context(), c)
		require.ErrorContains(t, err, fmt.Sprintf("raft.addr: %s is in use", taken.Addr()))
		c.Node.RaftAddr = "127.0.0.1:0"
		t.StartReadyNode(c)
	})
}

func TestListenersOfOneNodeOnOnePort(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.HTTPAddr = t.FreeAddr()
		kafka, raft := c, c
		kafka.KafkaAddr, raft.Node.RaftAddr = c.HTTPAddr, c.HTTPAddr
		for key, c := range map[string]server.Config{"kafka.listen.addr": kafka, "raft.addr": raft} {
			_, err := server.Start(t.Context(), c)
			require.ErrorContains(t, err, key+": "+c.HTTPAddr+" is in use by this node's http.addr")
		}
	})
}

// A Kafka that is already running keeps its port, and `cpnode dev` serves the rest.
func TestOptionalKafkaListener(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		taken := t.Listen()
		c := t.NodeConfig()
		c.KafkaAddr = taken.Addr().String()
		_, err := server.Start(t.Context(), c)
		require.ErrorContains(t, err, "kafka.listen.addr: "+c.KafkaAddr+" is in use")

		var log bytes.Buffer
		c.KafkaOptional, c.Logger = true, slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		s := t.StartReadyNode(c)
		require.Zero(t, s.Addresses().Kafka)
		require.NoError(t, s.Close())
		require.Contains(t, log.String(), c.KafkaAddr+" is in use by another process")
	})
}

func TestWaitReadySaysWhatIsMissing(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		s := t.StartNode(t.MemberConfig(t.NodeConfig(), t.ThreePeers(), 0))
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		err := s.WaitReady(ctx)
		require.ErrorIs(t, err, context.Canceled)
		require.NotEqual(t, context.Canceled.Error(), err.Error())
		require.NoError(t, s.Close())
		require.ErrorIs(t, s.WaitReady(t.Context()), server.ErrClosed)
	})
}

func TestTheRegistryOfANodeThatIsNotReadyIsUnavailable(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		s := t.StartNode(t.MemberConfig(actionsConfig(t), t.ThreePeers(), 0))
		status, body := t.Request(http.MethodGet, "http://"+s.SchemaRegistryAddresses().HTTP.Advertised+"/subjects", "", nil)
		require.Equal(t, http.StatusServiceUnavailable, status, body)
	})
}

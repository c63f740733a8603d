package server_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// flakyStore denies some kinds of request, and counts all.
type flakyStore struct {
	objectstore.Store
	denied atomic.Pointer[[]objectstore.Request]
	mu     sync.Mutex
	counts map[objectstore.Request]int
}

func newFlakyStore(objects objectstore.Store) *flakyStore {
	f := &flakyStore{counts: map[objectstore.Request]int{}}
	f.deny()
	f.Store = objectstore.Intercept(objects, func(_ context.Context, kind objectstore.Request, do func() error) error {
		f.mu.Lock()
		f.counts[kind]++
		f.mu.Unlock()
		if slices.Contains(*f.denied.Load(), kind) {
			return &objectstore.Error{Cause: objectstore.CauseDenied, Err: errors.New("403")}
		}
		return do()
	})
	return f
}

func (f *flakyStore) deny(kinds ...objectstore.Request) { f.denied.Store(&kinds) }

func (f *flakyStore) count(kind objectstore.Request) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.counts[kind]
}

func watchedConfig(t *testbed.Bed, objects objectstore.Store) server.Config {
	c := t.NodeConfig()
	c.Objects, c.StoreProbeInterval, c.Archive.Interval = objects, 20*time.Millisecond, 20*time.Millisecond
	return c
}

// awaitFinding waits for a degraded finding with a cause; for "", until there is none.
func awaitFinding(t *testbed.Bed, s *server.Server, cause string) {
	t.Helper()
	t.Eventually("finding: "+cause, func() bool {
		health, err := s.Plane().ClusterHealth(t.Context(), &api.ClusterHealthRequest{})
		if err != nil || cause == "" {
			return err == nil && health.Verdict == api.Healthy
		}
		return slices.ContainsFunc(health.Findings, func(f api.Finding) bool {
			return f.Severity == api.Degraded && strings.Contains(f.Cause, cause)
		})
	})
}

func TestMissingPermissionsShowAtTheStart(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		objects := newFlakyStore(objectstore.NewMemory(nil))
		objects.deny(objectstore.RequestPut, objectstore.RequestDelete)
		s := t.StartReadyNode(watchedConfig(t, objects))
		awaitFinding(t, s, "PUT, DELETE failed: access is denied (403): check the credentials")
		produce(t, s, "small writes still work")
		objects.deny()
		awaitFinding(t, s, "")
	})
}

func TestIdleNodeOnlyReadsAndNoticesAFailingStore(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		objects := newFlakyStore(objectstore.NewMemory(nil))
		c := watchedConfig(t, objects)
		c.KafkaAddr, c.Archive.Enable = "", false
		s := t.StartReadyNode(c)
		t.Eventually("the first probes", func() bool { return objects.count(objectstore.RequestDelete) == 2 })
		gets := objects.count(objectstore.RequestGet)
		t.Eventually("idle probes", func() bool { return objects.count(objectstore.RequestGet) > gets+5 })
		require.Equal(t, 4, objects.count(objectstore.RequestPut), "the marker, the high-water mark, a self-test, and a test of sharing")

		objects.deny(objectstore.RequestGet)
		awaitFinding(t, s, "GET failed")
		require.NoError(t, s.Ready())
	})
}

func TestFailingPutsShowAtTheFirstWrite(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		objects := newFlakyStore(objectstore.NewMemory(nil))
		s := t.StartReadyNode(watchedConfig(t, objects))
		t.Eventually("the first probe", func() bool { return objects.count(objectstore.RequestDelete) > 0 })
		objects.deny(objectstore.RequestPut)
		produce(t, s, "inline, so only the archive puts it")
		awaitFinding(t, s, "PUT failed")
	})
}

// startThree starts a node on each store.
func startThree(t *testbed.Bed, archive bool, stores ...objectstore.Store) (nodes []*server.Server, configs []server.Config) {
	peers := t.ThreePeers()
	for i := range peers {
		c := t.MemberConfig(watchedConfig(t, stores[i]), peers, i)
		c.Archive.Enable = archive
		nodes = append(nodes, t.StartNode(c))
		configs = append(configs, c)
	}
	return nodes, configs
}

func awaitMismatch(t *testbed.Bed, s *server.Server) {
	t.Helper()
	t.Eventually("the mismatch", func() bool {
		err := s.Ready()
		assert.Error(t, err, "it is never ready")
		return err != nil && strings.Contains(err.Error(), "object store is not that of node")
	})
	conn, err := t.Dial(s.Addresses().Kafka.Listen)
	if err == nil {
		defer conn.Close()
		_, err = io.ReadAll(conn)
	}
	require.Error(t, err, "Kafka clients are sent away")
}

func TestNodeWithAnotherPrefixAcceptsNoRecords(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		bucket := objectstore.NewMemory(nil)
		right, wrong := objectstore.WithPrefix(bucket, "prod/"), objectstore.WithPrefix(bucket, "prod/\r")
		nodes, configs := startThree(t, true, wrong, right, right) // the wrong one has run for longest
		awaitMismatch(t, nodes[0])
		t.AwaitReady(nodes[1])
		awaitFinding(t, nodes[1], "object store is not that of node")
		t.Eventually("the archive is written to the right store", func() bool {
			_, err := runWorker(t, nodes[1], "archiver")
			return err == nil
		})
		require.NoError(t, wrong.List(t.Context(), "", "", func(o objectstore.Object) bool {
			require.Regexp(t, `^cpnode-archive/(nodes|probes)/`, o.Key)
			return true
		}))

		require.NoError(t, nodes[0].Close())
		configs[0].Objects = objectstore.NewMemory(nil)
		t.StartNode(configs[0])
		awaitFinding(t, nodes[1], "keeps objects in memory")
	})
}

func TestNodeThatWasOutvotedReturnsWithAMajority(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		bucket := objectstore.NewMemory(nil)
		right := objectstore.WithPrefix(bucket, "prod/")
		wrong := objectstore.WithPrefix(bucket, "prd/")
		nodes, configs := startThree(t, false, wrong, wrong, right)
		awaitMismatch(t, nodes[2])
		require.NoError(t, nodes[0].Close())
		t.Eventually("the verdict names the node that stays down", func() bool {
			return strings.Contains(nodes[2].Node().StoreReport().Problem, "that of node b")
		})
		require.NoError(t, nodes[1].Close())
		configs[0].Objects = right
		t.StartNode(configs[0])
		t.Eventually("the node is ready", func() bool { return nodes[2].Ready() == nil })
	})
}

// A wrong setting that is rolled out must not win once most nodes have it.
func TestRolloutOfAnotherPrefixIsRefusedNodeByNode(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		for _, archive := range []bool{true, false} {
			bucket := objectstore.NewMemory(nil)
			right, wrong := objectstore.WithPrefix(bucket, "prod/"), objectstore.WithPrefix(bucket, "prd/")
			nodes, configs := startThree(t, archive, right, right, right)
			t.AwaitReady(nodes...)
			for i := range 2 {
				require.NoError(t, nodes[i].Close())
				configs[i].Objects = wrong
				nodes[i] = t.StartNode(configs[i])
				awaitMismatch(t, nodes[i])
			}
			t.AwaitReady(nodes[2])
			require.False(t, nodes[2].Node().StoreReport().Mismatch)

			require.NoError(t, nodes[2].Close())
			isCleared := func() bool { return !nodes[0].Node().StoreReport().Mismatch || !nodes[1].Node().StoreReport().Mismatch }
			t.Never("a verdict that ends because the right node is absent", 50*configs[0].StoreProbeInterval, isCleared)
		}
	})
}

func TestStoreThatDoesNotRespondProvesNothing(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		bucket := objectstore.NewMemory(nil)
		right, away := newFlakyStore(bucket), newFlakyStore(bucket)
		away.deny(objectstore.RequestPut, objectstore.RequestGet, objectstore.RequestList, objectstore.RequestDelete)
		nodes, _ := startThree(t, false, right, right, away)
		t.Eventually("its broker to start, and to leave its clients to the others", func() bool {
			err := nodes[2].Ready()
			return err != nil && strings.Contains(err.Error(), "left service because it cannot use the object store")
		})
		t.Eventually("the node to stay a member", func() bool { return nodes[2].Node().Ready() == nil })
		awaitFinding(t, nodes[0], "failed: access is denied")
		require.False(t, nodes[2].Node().StoreReport().Mismatch)
	})
}

func TestReadinessWaitsForTheKafkaPort(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		bucket, held := newFlakyStore(objectstore.NewMemory(nil)), make(chan struct{})
		nodes, configs := startThree(t, false, bucket, bucket, bucket)
		for _, s := range nodes {
			t.Eventually("a marker to compare with", func() bool { return s.Node().StoreReport().Token != "" })
		}
		require.NoError(t, nodes[2].Close())
		release := sync.OnceFunc(func() { close(held) })
		defer release()
		configs[2].Objects = objectstore.Intercept(bucket, func(_ context.Context, _ objectstore.Request, do func() error) error {
			<-held
			return do()
		})
		nodes[2] = t.StartNode(configs[2])
		status := func() int {
			code, _ := t.Get(testbed.URL(nodes[2]) + "/readyz")
			return code
		}
		t.Eventually("the control plane", func() bool { return nodes[2].Node().Ready() == nil })
		require.Equal(t, http.StatusServiceUnavailable, status(), "the stores are not compared yet")
		release()
		t.Eventually("/readyz", func() bool { return status() == http.StatusOK })
	})
}

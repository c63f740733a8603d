package server_test

import (
	"context"
	"errors"
	"io"
	"net"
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
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/server"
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

func watchedConfig(t *testing.T, objects objectstore.Store) server.Config {
	c := testConfig(t)
	c.Objects, c.StoreProbeInterval, c.Archive.Interval = objects, 20*time.Millisecond, 20*time.Millisecond
	return c
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	require.Eventually(t, holds, 30*time.Second, 5*time.Millisecond, what)
}

// awaitFinding waits for a degraded finding with a cause; for "", until there is none.
func awaitFinding(t *testing.T, s *server.Server, cause string) {
	t.Helper()
	eventually(t, "finding: "+cause, func() bool {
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
	t.Parallel()
	objects := newFlakyStore(objectstore.NewMemory(nil))
	objects.deny(objectstore.RequestPut, objectstore.RequestDelete)
	s := startReady(t, watchedConfig(t, objects))
	awaitFinding(t, s, "PUT, DELETE failed: access is denied (403): check the credentials")
	produce(t, s, "small writes still work")
	objects.deny()
	awaitFinding(t, s, "")
}

func TestIdleNodeOnlyReadsAndNoticesAFailingStore(t *testing.T) {
	t.Parallel()
	objects := newFlakyStore(objectstore.NewMemory(nil))
	c := watchedConfig(t, objects)
	c.KafkaAddr, c.Archive.Enable = "", false
	s := startReady(t, c)
	eventually(t, "the first probe", func() bool { return objects.count(objectstore.RequestDelete) == 1 })
	gets := objects.count(objectstore.RequestGet)
	eventually(t, "idle probes", func() bool { return objects.count(objectstore.RequestGet) > gets+5 })
	require.Equal(t, 2, objects.count(objectstore.RequestPut), "the marker and one probe")

	objects.deny(objectstore.RequestGet)
	awaitFinding(t, s, "GET failed")
	require.NoError(t, s.Ready())
}

func TestFailingPutsShowAtTheFirstWrite(t *testing.T) {
	t.Parallel()
	objects := newFlakyStore(objectstore.NewMemory(nil))
	s := startReady(t, watchedConfig(t, objects))
	eventually(t, "the first probe", func() bool { return objects.count(objectstore.RequestDelete) > 0 })
	objects.deny(objectstore.RequestPut)
	produce(t, s, "inline, so only the archive puts it")
	awaitFinding(t, s, "PUT failed")
}

// steadyTimeout keeps a busy machine from causing an election.
const steadyTimeout = 2 * time.Second

// startThree starts a node on each store.
func startThree(t *testing.T, archive bool, stores ...objectstore.Store) (nodes []*server.Server, configs []server.Config) {
	peers := []raftnode.Peer{{ID: "a", Addr: freeAddr(t)}, {ID: "b", Addr: freeAddr(t)}, {ID: "c", Addr: freeAddr(t)}}
	for i, self := range peers {
		c := watchedConfig(t, stores[i])
		c.Node.NodeID, c.Node.RaftAddr, c.Node.Peers, c.Archive.Enable = self.ID, self.Addr, peers, archive
		c.Node.HeartbeatTimeout = steadyTimeout
		c.Node.ElectionTimeout = steadyTimeout
		c.Node.LeaderLeaseTimeout = steadyTimeout
		nodes, configs = append(nodes, launch(t, c)), append(configs, c)
	}
	return nodes, configs
}

func launch(t *testing.T, c server.Config) *server.Server {
	s, err := server.Start(t.Context(), c)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

func awaitMismatch(t *testing.T, s *server.Server) {
	t.Helper()
	eventually(t, "the mismatch", func() bool {
		err := s.Ready()
		assert.Error(t, err, "it is never ready")
		return err != nil && strings.Contains(err.Error(), "object store is not that of node")
	})
	conn, err := net.Dial("tcp", s.Addresses().Kafka.Listen)
	if err == nil {
		defer conn.Close()
		_, err = io.ReadAll(conn)
	}
	require.Error(t, err, "Kafka clients are sent away")
}

func TestNodeWithAnotherPrefixAcceptsNoRecords(t *testing.T) {
	t.Parallel()
	bucket := objectstore.NewMemory(nil)
	right, wrong := objectstore.WithPrefix(bucket, "prod/"), objectstore.WithPrefix(bucket, "prod/\r")
	nodes, configs := startThree(t, true, wrong, right, right) // the wrong one has run for longest
	awaitMismatch(t, nodes[0])
	require.NoError(t, nodes[1].WaitReady(t.Context()))
	awaitFinding(t, nodes[1], "object store is not that of node")
	eventually(t, "the archive is written to the right store", func() bool {
		_, err := runWorker(t, nodes[1], "archiver")
		return err == nil
	})
	require.NoError(t, wrong.List(t.Context(), "", "", func(o objectstore.Object) bool {
		require.Regexp(t, `^cpnode-archive/(nodes|probes)/`, o.Key)
		return true
	}))

	require.NoError(t, nodes[0].Close())
	configs[0].Objects = objectstore.NewMemory(nil)
	launch(t, configs[0])
	awaitFinding(t, nodes[1], "keeps objects in memory")
}

func TestNodeThatWasOutvotedReturnsWithAMajority(t *testing.T) {
	t.Parallel()
	bucket := objectstore.NewMemory(nil)
	right := objectstore.WithPrefix(bucket, "prod/")
	wrong := objectstore.WithPrefix(bucket, "prd/")
	nodes, configs := startThree(t, false, wrong, wrong, right)
	awaitMismatch(t, nodes[2])
	require.NoError(t, nodes[0].Close())
	eventually(t, "the verdict names the node that stays down", func() bool {
		return strings.Contains(nodes[2].Node().StoreReport().Problem, "that of node b")
	})
	require.NoError(t, nodes[1].Close())
	configs[0].Objects = right
	launch(t, configs[0])
	eventually(t, "the node is ready", func() bool { return nodes[2].Ready() == nil })
}

// A wrong setting that is rolled out must not win once most nodes have it.
func TestRolloutOfAnotherPrefixIsRefusedNodeByNode(t *testing.T) {
	t.Parallel()
	for _, archive := range []bool{true, false} {
		bucket := objectstore.NewMemory(nil)
		right, wrong := objectstore.WithPrefix(bucket, "prod/"), objectstore.WithPrefix(bucket, "prd/")
		nodes, configs := startThree(t, archive, right, right, right)
		for _, s := range nodes {
			require.NoError(t, s.WaitReady(t.Context()))
		}
		for i := range 2 {
			require.NoError(t, nodes[i].Close())
			configs[i].Objects = wrong
			nodes[i] = launch(t, configs[i])
			awaitMismatch(t, nodes[i])
		}
		require.NoError(t, nodes[2].WaitReady(t.Context()))
		require.False(t, nodes[2].Node().StoreReport().Mismatch)

		require.NoError(t, nodes[2].Close())
		isCleared := func() bool { return !nodes[0].Node().StoreReport().Mismatch || !nodes[1].Node().StoreReport().Mismatch }
		require.Never(t, isCleared, 50*configs[0].StoreProbeInterval, 5*time.Millisecond, "the right node's absence proves nothing")
	}
}

func TestStoreThatDoesNotRespondProvesNothing(t *testing.T) {
	t.Parallel()
	bucket := objectstore.NewMemory(nil)
	right, away := newFlakyStore(bucket), newFlakyStore(bucket)
	away.deny(objectstore.RequestPut, objectstore.RequestGet, objectstore.RequestList, objectstore.RequestDelete)
	nodes, _ := startThree(t, false, right, right, away)
	eventually(t, "its broker to start, and to leave its clients to the others", func() bool {
		err := nodes[2].Ready()
		return err != nil && strings.Contains(err.Error(), "left service because it cannot use the object store")
	})
	eventually(t, "the node to stay a member", func() bool { return nodes[2].Node().Ready() == nil })
	awaitFinding(t, nodes[0], "failed: access is denied")
	require.False(t, nodes[2].Node().StoreReport().Mismatch)
}

func TestReadinessWaitsForTheKafkaPort(t *testing.T) {
	t.Parallel()
	bucket, held := newFlakyStore(objectstore.NewMemory(nil)), make(chan struct{})
	nodes, configs := startThree(t, false, bucket, bucket, bucket)
	for _, s := range nodes {
		eventually(t, "a marker to compare with", func() bool { return s.Node().StoreReport().Token != "" })
	}
	require.NoError(t, nodes[2].Close())
	release := sync.OnceFunc(func() { close(held) })
	defer release()
	configs[2].Objects = objectstore.Intercept(bucket, func(_ context.Context, _ objectstore.Request, do func() error) error {
		<-held
		return do()
	})
	nodes[2] = launch(t, configs[2])
	status := func() int {
		r, err := http.Get("http://" + nodes[2].Addresses().HTTP.Listen + "/readyz")
		require.NoError(t, err)
		require.NoError(t, r.Body.Close())
		return r.StatusCode
	}
	eventually(t, "the control plane", func() bool { return nodes[2].Node().Ready() == nil })
	require.Equal(t, http.StatusServiceUnavailable, status(), "the stores are not compared yet")
	release()
	eventually(t, "/readyz", func() bool { return status() == http.StatusOK })
}

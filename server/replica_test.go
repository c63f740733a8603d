package server_test

import (
	"context"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/health/outlier"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// misroutedStore is an endpoint that can lead to another bucket for a while.
type misroutedStore struct {
	objectstore.Store
	stray       objectstore.Store
	isMisrouted atomic.Bool
	// forwards makes the bucket serve GET and HEAD of a missing object from the other bucket, as MinIO does.
	forwards bool
}

func (m *misroutedStore) target() objectstore.Store {
	if m.isMisrouted.Load() {
		return m.stray
	}
	return m.Store
}

func (m *misroutedStore) holder(ctx context.Context, key string) objectstore.Store {
	if _, err := m.target().Stat(ctx, key); err != nil && m.forwards {
		return m.stray
	}
	return m.target()
}

func (m *misroutedStore) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	return m.holder(ctx, key).Get(ctx, key)
}

func (m *misroutedStore) Stat(ctx context.Context, key string) (objectstore.Object, error) {
	return m.holder(ctx, key).Stat(ctx, key)
}

func (m *misroutedStore) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	return m.target().Put(ctx, key, body, size)
}

func (m *misroutedStore) List(ctx context.Context, prefix, after string, each func(objectstore.Object) bool) error {
	return m.target().List(ctx, prefix, after, each)
}

func (m *misroutedStore) Delete(ctx context.Context, keys []string) []error {
	return m.target().Delete(ctx, keys)
}

// misroutable returns endpoints of one bucket, which can all lead to the same other one.
func misroutable(count int) (endpoints []*misroutedStore) {
	bucket := objectstore.NewMemory(nil)
	stray := objectstore.NewMemory(nil)
	for range count {
		endpoints = append(endpoints, &misroutedStore{Store: bucket, stray: stray})
	}
	return endpoints
}

// startUnhurried starts a node on each endpoint. Their intervals are long enough for a minute of simulated time to pass quickly.
func startUnhurried(t *testbed.Bed, endpoints []*misroutedStore) (nodes []*server.Server) {
	peers := t.ThreePeers()
	for i := range peers {
		nodes = append(nodes, t.StartNode(t.MemberConfig(unhurriedConfig(t, endpoints[i]), peers, i)))
	}
	t.AwaitReady(nodes...)
	awaitAgreement(t, nodes)
	return nodes
}

func unhurriedConfig(t *testbed.Bed, objects objectstore.Store) server.Config {
	c := t.NodeConfig()
	c.Objects = objects
	c.InlineBytes = 0
	c.StoreProbeInterval = time.Second
	c.Node.CommitTimeout = 200 * time.Millisecond
	return c
}

func copyObjects(t *testbed.Bed, from, to objectstore.Store, keys []string) {
	for _, key := range keys {
		body, err := from.Get(t.Context(), key)
		require.NoError(t, err)
		content, err := io.ReadAll(body)
		require.NoError(t, err)
		require.NoError(t, to.Put(t.Context(), key, strings.NewReader(string(content)), int64(len(content))))
	}
}

func keysOf(t *testbed.Bed, objects objectstore.Store, isWanted func(string) bool) (keys []string) {
	require.NoError(t, objects.List(t.Context(), "", "", func(o objectstore.Object) bool {
		keys = append(keys, o.Key)
		return true
	}))
	return slices.DeleteFunc(keys, func(key string) bool { return !isWanted(key) })
}

func statusAt(t *testbed.Bed, s *server.Server) *api.ClusterStatusResponse {
	var status *api.ClusterStatusResponse
	t.Eventually("the status", func() bool {
		var err error
		status, err = s.Plane().ClusterStatus(t.Context(), &api.ClusterStatusRequest{})
		return err == nil
	})
	return status
}

func withdrawnAt(t *testbed.Bed, s *server.Server) (names []string) {
	for _, p := range statusAt(t, s).BrokerProblems {
		if p.Withdrawn {
			names = append(names, p.Name)
		}
	}
	return names
}

func TestANodeOnAReplicaLeavesAndNamesWhatItHasWrittenThere(t *testing.T) {
	testNodeOnReplica(t, false)
}

func TestANodeOnAReplicaLeavesAlthoughTheBucketForwardsReads(t *testing.T) {
	testNodeOnReplica(t, true)
}

func testNodeOnReplica(t *testing.T, forwards bool) {
	testbed.Run(t, func(t *testbed.Bed) {
		endpoints := misroutable(3)
		for _, endpoint := range endpoints {
			endpoint.forwards = forwards
		}
		nodes := startUnhurried(t, endpoints)
		produce(t, nodes[0], "in the cluster's bucket")
		moved := endpoints[2]
		before := keysOf(t, moved.Store, func(key string) bool { return !strings.Contains(key, "/probes/") })
		copyObjects(t, moved.Store, moved.stray, before)
		moved.isMisrouted.Store(true)

		producer := t.Kafka(nodes[2].Addresses().Kafka.Listen, kgo.AllowAutoTopicCreation())
		for i := range 48 { // leaders are random, so it takes this many topics to be sure that one has its leader there
			record := &kgo.Record{Topic: "t" + strconv.Itoa(i), Value: []byte("perhaps in the replica")}
			producer.Produce(t.Context(), record, nil)
		}
		time.Sleep(outlier.MaxPause)
		require.Equal(t, []string{"c"}, withdrawnAt(t, nodes[0]))
		stranded := keysOf(t, moved.stray, func(key string) bool { return ops.IsBrokerKey(key) && !slices.Contains(before, key) })
		require.NotEmpty(t, stranded)
		require.Equal(t, []api.StrandedObjects{{Name: "c", IsNode: true, Keys: stranded}}, statusAt(t, nodes[0]).StrandedObjects)

		moved.isMisrouted.Store(false)
		time.Sleep(outlier.MaxPause)
		require.NoError(t, nodes[2].Ready())
		require.NotEmpty(t, statusAt(t, nodes[0]).StrandedObjects, "they are still missing")
		copyObjects(t, moved.stray, moved.Store, stranded)
		time.Sleep(outlier.Window + outlier.Quick)
		require.Empty(t, statusAt(t, nodes[0]).StrandedObjects)
	})
}

func TestIdleProcessesLeaveWhileTheirEndpointsLeadToAnEmptyBucket(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		endpoints := misroutable(4)
		nodes := startUnhurried(t, endpoints)
		b := t.StartReadyBroker(t.BrokerConfig(unhurriedConfig(t, endpoints[3]), nodes[0]))
		endpoints[2].isMisrouted.Store(true)
		endpoints[3].isMisrouted.Store(true)
		time.Sleep(outlier.MaxPause)
		require.ElementsMatch(t, []string{"c", b.Name()}, withdrawnAt(t, nodes[0]))
		require.Empty(t, nodes[2].Node().StoreReport().Token, "its marker there admits nobody")

		endpoints[2].isMisrouted.Store(false)
		endpoints[3].isMisrouted.Store(false)
		time.Sleep(outlier.MaxPause + outlier.MinProbation)
		require.Empty(t, withdrawnAt(t, nodes[0]))
	})
}

func TestAMajorityOnAnEmptyBucketUploadsNothing(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		endpoints := misroutable(3)
		nodes := startUnhurried(t, endpoints)
		endpoints[1].isMisrouted.Store(true)
		endpoints[2].isMisrouted.Store(true)
		time.Sleep(outlier.MaxPause)
		require.Empty(t, withdrawnAt(t, nodes[0]), "at most half of the brokers leave")
		require.Equal(t, "a", statusAt(t, nodes[0]).LeaderID)
		require.Empty(t, nodes[0].Node().StoreReport().Problem)
		for _, moved := range nodes[1:] {
			require.Contains(t, moved.Node().StoreReport().Problem, "node a cannot find what this process has just written")
		}
	})
}

package server_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/server/internal/storehealth"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// unreadableStore accepts uploads, and fails all reads until it is repaired.
type unreadableStore struct {
	objectstore.Store
	repaired atomic.Bool
}

func newUnreadableStore(objects objectstore.Store) *unreadableStore {
	u := &unreadableStore{}
	u.Store = objectstore.Intercept(objects, func(_ context.Context, kind objectstore.Request, do func() error) error {
		if kind == objectstore.RequestPut || u.repaired.Load() {
			return do()
		}
		return errors.New("503")
	})
	return u
}

func awaitMarker(t *testbed.Bed, s *server.Server) {
	t.Helper()
	t.Eventually("the marker", func() bool {
		report := s.Node().StoreReport()
		return report.Token != "" || report.UnconfirmedToken != ""
	})
}

func requireRejectsStore(t *testbed.Bed, b *server.Broker) {
	t.Helper()
	t.Eventually("the verdict", func() bool {
		err := b.Ready()
		return err == nil || strings.Contains(err.Error(), "is not that of its cluster")
	})
	require.Error(t, b.Ready())
}

func TestBrokerDoesNotFollowANodeThatLacksTheClaim(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		bucket := objectstore.NewMemory(nil)
		c := stoppedOwner(t, objectstore.WithPrefix(bucket, "prod/"))
		c.Objects = objectstore.WithPrefix(bucket, "prd/")
		s := t.StartNode(c)
		awaitUnready(t, s, "is missing its cluster's claim")
		awaitMarker(t, s)
		b := t.StartBroker(t.BrokerConfig(watchedConfig(t, c.Objects), s))
		requireRejectsStore(t, b)

		_, err := s.Plane().ArchiveClaim(t.Context(), &api.ArchiveClaimRequest{})
		require.NoError(t, err)
		require.NoError(t, b.WaitReady(t.Context()), "the move to that store is now deliberate")
	})
}

// A rollout gives a node and a broker the wrong settings at the same moment.
func TestBrokerDoesNotFollowANodeThatHasYetToCompare(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		for _, archive := range []bool{true, false} {
			bucket := objectstore.NewMemory(nil)
			right := objectstore.WithPrefix(bucket, "prod/")
			wrong := objectstore.WithPrefix(bucket, "prd/")
			nodes, configs := startThree(t, archive, right, right, right)
			t.AwaitReady(nodes...)
			require.NoError(t, nodes[0].Close())
			slow := newUnreadableStore(wrong)
			configs[0].Objects = slow
			s := t.StartNode(configs[0])
			awaitMarker(t, s)
			requireRejectsStore(t, t.StartBroker(t.BrokerConfig(watchedConfig(t, wrong), s)))
			t.StartReadyBroker(t.BrokerConfig(watchedConfig(t, right), s))

			slow.repaired.Store(true)
			awaitReason(t, s, "object store is not that of node")
		}
	})
}

func TestNodeThatStartsDuringAnOutageChecksItsStoreAfterwards(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		bucket := objectstore.NewMemory(nil)
		right := objectstore.WithPrefix(bucket, "prod/")
		c := stoppedOwner(t, right)
		objects := newUnreadableStore(objectstore.WithPrefix(bucket, "prd/"))
		c.Objects = objects
		s := t.StartReadyNode(c)
		produce(t, s, "small writes still work")
		objects.repaired.Store(true)
		awaitReason(t, s, "is missing its cluster's claim")
		require.NoError(t, s.Close())

		objects = newUnreadableStore(right)
		c.Objects = objects
		c.InlineBytes = 0
		s = t.StartReadyNode(c)
		objects.repaired.Store(true)
		produce(t, s, "in an object")
	})
}

// hidingStore reports the objects as missing whose keys contain one of the words of a text.
type hidingStore struct {
	objectstore.Store
	hidden atomic.Value // string
}

func (h *hidingStore) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if h.hides(key) {
		return nil, objectstore.ErrNotFound
	}
	return h.Store.Get(ctx, key)
}

func (h *hidingStore) List(ctx context.Context, prefix, after string, each func(objectstore.Object) bool) error {
	return h.Store.List(ctx, prefix, after, func(o objectstore.Object) bool { return h.hides(o.Key) || each(o) })
}

func (h *hidingStore) hides(key string) bool {
	hidden, _ := h.hidden.Load().(string)
	return slices.ContainsFunc(strings.Fields(hidden), func(word string) bool { return strings.Contains(key, word) })
}

func TestDeletedMarkersTakeNobodyOutWhileTheClaimIsThere(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		objects := &hidingStore{Store: objectstore.NewMemory(nil)}
		nodes, _ := startThree(t, true, objects, objects, objects)
		awaitAgreement(t, nodes)
		b := t.StartReadyBroker(t.BrokerConfig(watchedConfig(t, objects), nodes[0]))

		objects.hidden.Store("/nodes/")
		isAnyRejected := func() bool {
			return strings.Contains(fmt.Sprint(b.Ready(), nodes[0].Ready(), nodes[1].Ready(), nodes[2].Ready()), "is not that of")
		}
		t.Never("the rejection of a store that has the claim", 3*time.Second, isAnyRejected)
	})
}

func awaitAgreement(t *testbed.Bed, nodes []*server.Server) {
	t.Helper()
	for _, s := range nodes {
		t.Eventually("each node to be admitted, and the prefix to be claimed", func() bool {
			report := s.Node().StoreReport()
			return report.Token != "" && s.Node().Lineage().Claim > 0
		})
	}
}

// The marker of its last process is what a node finds if it has started while its endpoint led to another bucket.
func TestANodeReplacesAnOutdatedMarker(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		bucket := objectstore.NewMemory(nil)
		s := t.StartReadyNode(watchedConfig(t, newFlakyStore(bucket)))
		awaitMarker(t, s)
		key := ops.ArchivePrefix + "nodes/" + s.Node().Instance()
		token, err := storeprobe.Read(t.Context(), bucket, key)
		require.NoError(t, err)
		require.NoError(t, bucket.Put(t.Context(), key, strings.NewReader("old"), 3))
		t.Eventually("its own token", func() bool {
			found, err := storeprobe.Read(t.Context(), bucket, key)
			return err == nil && found == token
		})
	})
}

// The first node whose marker is stored lets the others in. It then needs one of their markers, although they need nothing more.
func TestEachNodeUploadsOnceAnOutageAtTheStartHasEnded(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		bucket := objectstore.NewMemory(nil)
		peers := t.ThreePeers()
		var nodes []*server.Server
		var stores []*flakyStore
		for i := range peers {
			objects := newFlakyStore(bucket)
			objects.deny(objectstore.RequestPut)
			c := t.MemberConfig(t.NodeConfig(), peers, i)
			c.Objects = objects
			c.StoreProbeInterval = storehealth.DefaultInterval
			c.StoreFailover = false
			c.Gather.MaxAge = time.Hour
			c.Archive.Enable = false
			nodes = append(nodes, t.StartNode(c))
			stores = append(stores, objects)
		}
		t.AwaitReady(nodes...)
		leader := slices.IndexFunc(nodes, func(s *server.Server) bool { return s.Node().LeaderID() == s.Node().Status().NodeID })
		produce(t, nodes[leader], "inline")

		stores[leader].deny()
		awaitMarker(t, nodes[leader])
		time.Sleep(2 * time.Second) // the others find that marker, and fail once more to put their own
		for _, objects := range stores {
			objects.deny()
		}
		_, err := runWorker(t, nodes[leader], "gatherer")
		require.NoError(t, err)
	})
}

package server_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func awaitUnready(t *testbed.Bed, s *server.Server, reason string) {
	t.Helper()
	var wasReady bool
	t.Eventually(reason, func() bool {
		err := s.Ready()
		wasReady = err == nil
		return wasReady || strings.Contains(err.Error(), reason)
	})
	require.False(t, wasReady)
}

// stoppedOwner returns the configuration of a single node that has claimed its prefix.
func stoppedOwner(t *testbed.Bed, objects objectstore.Store) server.Config {
	c := watchedConfig(t, objects)
	s := t.StartReadyNode(c)
	_, err := runWorker(t, s, "archiver")
	require.NoError(t, err)
	require.NoError(t, s.Close())
	return c
}

func TestSingleNodeWithoutItsClaimIsReadyOnlyAfterANewClaim(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		bucket := objectstore.NewMemory(nil)
		c := stoppedOwner(t, objectstore.WithPrefix(bucket, "prod/"))
		c.Objects = objectstore.WithPrefix(bucket, "prd/")
		s := t.StartNode(c)
		awaitUnready(t, s, "is missing its cluster's claim")

		_, err := s.Plane().ArchiveClaim(t.Context(), &api.ArchiveClaimRequest{})
		require.NoError(t, err)
		t.Eventually("readiness", func() bool { return s.Ready() == nil })
		produce(t, s, "in the new bucket")
	})
}

func TestOwnerStartsWhileItsStoreIsUnavailable(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		objects := newFlakyStore(objectstore.NewMemory(nil))
		c := stoppedOwner(t, objects)
		objects.deny(objectstore.RequestPut, objectstore.RequestGet, objectstore.RequestList, objectstore.RequestDelete)
		produce(t, t.StartReadyNode(c), "small writes still work")
	})
}

func TestPrivateStoreWithoutTheClustersObjectsIsRejected(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.Objects, c.Archive.Enable, c.InlineBytes, c.PrivateObjects = nil, false, 0, true
		c.ObjectStore = objectstore.Config{Type: objectstore.TypeDirectory, Directory: filepath.Join(t.TempDir(), "first")}
		s := t.StartReadyNode(c)
		produce(t, s, "in an object")
		require.NoError(t, s.Close())

		other := c
		other.ObjectStore.Directory = filepath.Join(t.TempDir(), "second")
		s = t.StartNode(other)
		awaitUnready(t, s, "are in another object store")
		require.NoError(t, s.Close())
		t.StartReadyNode(c)
	})
}

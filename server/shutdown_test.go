package server_test

import (
	"context"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// hangingEndMarker is a store in which, once hangs is set, a download of the archive's ended marker lasts until its context is canceled.
type hangingEndMarker struct {
	objectstore.Store
	hangs   atomic.Bool
	hanging atomic.Bool
}

func (h *hangingEndMarker) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if h.hangs.Load() && strings.Contains(key, "ended") {
		h.hanging.Store(true)
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return h.Store.Get(ctx, key)
}

func TestCloseDoesNotWaitForTheFileCleanerToArchiveTheLastChanges(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		objects := &hangingEndMarker{Store: t.OpenDirectory(c.ObjectStore.Directory)}
		c.Objects = objects
		c.Archive.Interval = time.Hour // so that only the file cleaner makes the archiver look for the marker
		c.Node.ClockSettle = 0
		c.ArchiveWindow = time.Second
		c.FileCleaner.Retention = time.Second
		c.FileCleaner.Interval = time.Second
		s := t.StartReadyNode(c)
		time.Sleep(time.Minute)

		objects.hangs.Store(true)
		markFile(t, s, "due")
		t.Eventually("the file cleaner to occupy the archiver", objects.hanging.Load)

		began := time.Now()
		require.NoError(t, s.Close())
		require.Less(t, time.Since(began), time.Second, "simulated time")
	})
}

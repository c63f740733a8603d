package server_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// markFile commits a file whose only batch is rejected, so that it is marked for deletion at once.
func markFile(t *testbed.Bed, s *server.Server, key string) {
	batch := ops.PlainBatch([16]byte{1}, 0, 1).At(0, 100)
	_, err := s.Plane().CommitFile(t.Context(), &ops.CommitFileRequest{ObjectKey: key, FileSize: 100, Batches: []ops.CommitBatch{batch}})
	require.NoError(t, err)
}

func TestAHoldKeepsObjectsUntilItIsReleased(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.Archive.Enable, c.Node.ClockSettle, c.FileCleaner.Retention = false, 0, time.Hour
		s := t.StartReadyNode(c)
		due := func() int {
			response, err := s.Plane().GetFilesToDelete(t.Context(), &ops.GetFilesToDeleteRequest{MarkedBefore: 1 << 60})
			require.NoError(t, err)
			return len(response.Files)
		}
		markFile(t, s, "before")
		marked := time.Now().UnixMilli()
		t.Eventually("the clock to advance", func() bool { return s.Node().Now().UnixMilli() > marked })

		asked, err := s.Plane().HoldObjects(t.Context(), &api.HoldObjectsRequest{})
		require.NoError(t, err)
		require.Zero(t, asked.HeldUntil)
		require.Greater(t, asked.CompleteUntil, marked+time.Hour.Milliseconds())

		const twoDays = 48 * 3600_000
		hold, err := s.Plane().HoldObjects(t.Context(), &api.HoldObjectsRequest{KeepMs: twoDays})
		require.NoError(t, err)
		require.Equal(t, hold.HeldFrom+twoDays, hold.CompleteUntil)
		markFile(t, s, "after")
		require.Equal(t, 1, due())

		require.NoError(t, s.Close())
		s = t.StartReadyNode(c)
		require.Equal(t, 1, due(), "the hold is part of the state")
		release := &api.ReleaseObjectsRequest{HeldFrom: hold.HeldFrom, HeldUntil: hold.HeldUntil}
		released, err := s.Plane().ReleaseObjects(t.Context(), release)
		require.NoError(t, err)
		require.EqualValues(t, 1, released.Released)
		require.Equal(t, 2, due())

		_, err = s.Plane().HoldObjects(t.Context(), &api.HoldObjectsRequest{KeepMs: 50})
		require.NoError(t, err)
		markFile(t, s, "briefly held")
		t.Eventually("the end of the hold", func() bool { return due() == 3 })
	})
}

func TestANarrowedHoldKeepsOnlyTheObjectsOfItsBackup(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startDamagedNode(t, 0)
		n.config.Node.ClockSettle, n.config.ArchiveWindow = 0, 0
		n.config.FileCleaner.Retention, n.config.FileCleaner.Interval = time.Second, time.Second
		n.restart()
		exists := func(key string) bool {
			_, err := n.cluster.Place.Objects.Stat(t.Context(), key)
			return err == nil
		}
		write := func(value string) (key string) {
			produce(t, n.Server, value)
			return n.keyOf(value)
		}
		first := write("before the hold")
		hold, err := n.Plane().HoldObjects(t.Context(), &api.HoldObjectsRequest{KeepMs: time.Minute.Milliseconds()})
		require.NoError(t, err)
		require.True(t, hold.CanNarrow)
		require.Equal(t, (7 * 24 * time.Hour).Milliseconds(), hold.DefaultKeepMs)
		second := write("before the backup")
		narrow := &api.HoldObjectsRequest{HeldFrom: hold.HeldFrom, HeldUntil: hold.HeldUntil}
		_, err = n.Plane().HoldObjects(t.Context(), narrow)
		require.NoError(t, err)
		later := write("after the backup")
		repeated, err := n.Plane().HoldObjects(t.Context(), narrow)
		require.NoError(t, err)
		require.Equal(t, hold.HeldUntil, repeated.HeldUntil)
		n.deleteRecords()
		n.restart()

		time.Sleep(20 * time.Second)
		require.Equal(t, []bool{true, true, false}, []bool{exists(first), exists(second), exists(later)})
		time.Sleep(time.Minute)
		require.False(t, exists(first) || exists(second))
		ended, err := n.Plane().HoldObjects(t.Context(), narrow)
		require.NoError(t, err)
		require.Zero(t, ended.HeldUntil)
	})
}

func TestAHoldBeyondTheErasureBoundIsRejected(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.Merge.MaxDeadAge = 40 * time.Hour
		s := t.StartReadyNode(c)
		_, err := s.Plane().HoldObjects(t.Context(), &api.HoldObjectsRequest{KeepMs: (10 * time.Hour).Milliseconds()})
		require.ErrorContains(t, err, "reclaim.max.dead.age.ms allows at most 9h")
		hold, err := s.Plane().HoldObjects(t.Context(), &api.HoldObjectsRequest{KeepMs: (9 * time.Hour).Milliseconds()})
		require.NoError(t, err)
		require.Equal(t, 9*time.Hour, (time.Duration(hold.DefaultKeepMs) * time.Millisecond).Truncate(time.Hour))
		released, err := s.Plane().ReleaseObjects(t.Context(), &api.ReleaseObjectsRequest{All: true})
		require.NoError(t, err)
		require.EqualValues(t, 1, released.Released)
	})
}

func TestALongHoldOrWindowExtendsTheDefaultErasureBound(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct{ window, hold, bound time.Duration }{
		"the default hold": {time.Hour, 7 * day, 30 * day},
		"a long hold":      {time.Hour, 90 * day, 112 * day},
		"a long window":    {20 * day, 7 * day, 42 * day},
	} {
		t.Run(name, func(t *testing.T) {
			testbed.Run(t, func(t *testbed.Bed) {
				config := t.NodeConfig()
				config.FileCleaner.Retention = c.window
				n := &damagedNode{Bed: t, Server: t.StartReadyNode(config)}
				_, err := n.Plane().HoldObjects(t.Context(), &api.HoldObjectsRequest{KeepMs: c.hold.Milliseconds()})
				require.NoError(t, err)
				require.Equal(t, c.bound, (time.Duration(n.status().ErasureBoundMs) * time.Millisecond).Truncate(day))
				require.True(t, n.status().IsDefaultErasureBound)
			})
		})
	}
}

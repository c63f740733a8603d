package archive_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func (n *node) hold(keep time.Duration) *api.HoldObjectsResponse {
	n.t.Helper()
	hold, err := n.Plane().HoldObjects(n.t.Context(), &api.HoldObjectsRequest{KeepMs: keep.Milliseconds()})
	require.NoError(n.t, err)
	return hold
}

func TestRestoreOfAnEarlierStateKeepsLaterHolds(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		old := startOwner(t, objects)
		key := old.mustWrite()
		var notices []string
		options := archive.RestoreOptions{Notice: func(text string) { notices = append(notices, text) },
			ToIndex: old.meta().AppliedIndex}
		old.hold(time.Hour)
		require.NoError(t, old.Close())

		restored := startRestored(t, objects, options)
		require.Len(t, notices, 1)
		require.Contains(t, notices[0], "the holds of later backups are kept")
		restored.deleteRecords()
		restored.mustRun("file-cleaner")
		require.True(t, restored.exists(key))

		released, err := restored.Plane().ReleaseObjects(t.Context(), &api.ReleaseObjectsRequest{All: true})
		require.NoError(t, err)
		require.EqualValues(t, 1, released.Released)
		restored.mustRun("file-cleaner")
		require.False(t, restored.exists(key))
	})
}

func TestTakeoverFromAFileKeepsLaterHolds(t *testing.T) {
	for name, hasStore := range map[string]bool{"at the restore": true, "at the claim": false} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				old := startOwner(t, newBucket())
				key := old.mustWrite()
				old.hold(time.Second) // the hold of the restored backup ends first
				var gap datadir.GapOptions
				if hasStore {
					gap = gapFromArchive(t, old.objects.another())
				}
				c := restoreOlderFile(t, old, gap, func() { old.hold(time.Hour) })
				if hasStore {
					id, err := datadir.Read(c.Node.DataDir)
					require.NoError(t, err)
					owners, err := archive.Owners(t.Context(), old.objects)
					require.NoError(t, err)
					require.NoError(t, archive.ClaimFor(t.Context(), old.objects, id.Cluster.String(), owners[0]))
				}
				restored := start(t, c)
				if !hasStore {
					require.NoError(t, restored.forceClaim())
				}
				time.Sleep(time.Minute)
				later := restored.mustWrite()
				restored.deleteRecords()
				restored.mustRun("file-cleaner")
				require.True(t, restored.exists(key))
				require.False(t, restored.exists(later), "the hold is narrowed")

				time.Sleep(time.Hour)
				restored.mustRun("file-cleaner")
				require.False(t, restored.exists(key))
			})
		})
	}
}

func TestRestoreWarnsOfHoldsThatItCannotRead(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		old := startOwner(t, objects)
		old.archiveWrites(1)
		var notices []string
		options := archive.RestoreOptions{Notice: func(text string) { notices = append(notices, text) },
			ToIndex: old.meta().AppliedIndex}
		old.hold(time.Hour)
		require.NoError(t, old.Close())
		segments := objects.keys(t, "/segments/")
		objects.spoil(t, segments[len(segments)-1], emptied)

		_, _, err := restore(t, objects, options)
		require.NoError(t, err)
		require.Len(t, notices, 2)
		require.Contains(t, notices[0], "warning: the holds of later backups end")
		require.Contains(t, notices[1], "warning: the offset gaps are estimated without the end of the archive")
	})
}

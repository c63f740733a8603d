package archive_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/test/simtime"
)

func TestARunningMirrorMendsAnArchiveThatLosesAPart(t *testing.T) {
	for _, part := range []string{"bases/", "segments/"} {
		t.Run(part, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				m := newMirrored(t)
				m.run(nil)
				m.awaitCopyOf(m.write())
				m.awaitCopyOf(m.write())
				m.remove(m.target, m.target.keys(t, part)...)
				m.write()
				want, err := replay(t, archive.Source{Objects: m.source})
				require.NoError(t, err)
				eventually(t, func() bool {
					missing, got, err := m.missing(0)
					return err == nil && len(missing) == 0 && got.Index == want.Index
				}, "a new base")
			})
		})
	}
}

func TestAMirrorReplacesWhatIsDamagedInTheCopy(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		key := m.write()
		m.mustOnce()
		m.target.spoil(t, key, emptied)
		require.EqualValues(t, 1, m.mustOnce().Objects)

		m.target.spoil(t, m.target.keys(t, "bases/")[0], emptied)
		m.write()
		_, err := m.once()
		require.ErrorContains(t, err, "until a damaged part of the archive has left the window")
		m.remove(m.target, key)
		_, _ = m.once() // it fails in the same way, after its repairs
		missing, got, err := m.missing(0)
		require.NoError(t, err)
		require.Empty(t, missing)
		want, err := replay(t, archive.Source{Objects: m.source})
		require.NoError(t, err)
		require.Equal(t, want.Digest, got.Digest)
	})
}

func TestAnErrorOfAMirrorNamesItsStore(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		m.target.refuse("put", "")
		_, err := m.once()
		require.ErrorContains(t, err, "at the target")
		m.source.refuse("get", "")
		_, err = m.once()
		require.ErrorContains(t, err, "at the source")
	})
}

func TestTheNoteForgetsAnObjectThatIsFound(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		key := m.write()
		m.remove(m.source, key)
		m.mustOnce()
		require.NoError(t, m.source.Store.Put(t.Context(), key, strings.NewReader("record"), 6))
		m.mustOnce()
		owners, err := archive.Inspect(t.Context(), m.target)
		require.NoError(t, err)
		require.Zero(t, owners[0].Copy.LostObjects)
	})
}

func TestACopyOfACopyNamesTheStoreOfTheCluster(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		var notes []archive.Copy
		for _, location := range []string{"the cluster's", "the first copy"} {
			c := m.config()
			c.Once = true
			c.SourceLocation = location
			_, err := archive.Mirror(t.Context(), c)
			require.NoError(t, err)
			owners, err := archive.Inspect(t.Context(), m.target)
			require.NoError(t, err)
			notes = append(notes, *owners[0].Copy)
			m.source = m.target
			m.target = newBucket()
		}
		require.Equal(t, notes[0], notes[1])
	})
}

func TestAClusterRunsOnItsCopyOnlyAfterAForcedClaim(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		stopped := m.run(nil)
		m.awaitCopyOf(m.write())
		require.NoError(t, m.owner.Close())
		m.owner.config.Objects = m.target.another()
		moved := launch(t, m.owner.config)
		eventually(t, func() bool { return strings.Contains(fmt.Sprint(moved.Ready()), "it is a mirror's copy") }, "the rejection")
		_, err := moved.Plane().ArchiveClaim(t.Context(), &api.ArchiveClaimRequest{})
		require.ErrorContains(t, err, "it is a mirror's copy")

		_, err = moved.Plane().ArchiveClaim(t.Context(), &api.ArchiveClaimRequest{Force: true})
		require.NoError(t, err)
		require.ErrorIs(t, stopped(), archive.ErrMirrorStopped)
		eventually(t, func() bool { return moved.Ready() == nil }, "readiness")
		moved.files = m.owner.files
		moved.archiveWrites(1)
		require.EqualValues(t, 2, startRestored(t, m.target.another(), archive.RestoreOptions{}).highWatermark())
	})
}

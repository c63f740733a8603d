package archive_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/simtime"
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
		m.remove(m.target, key)
		m.mustOnce()
		m.requireCaughtUp()
	})
}

func (m *mirrored) ranges() []archive.Range {
	summaries, err := archive.Inspect(m.Context(), m.target)
	require.NoError(m, err)
	return summaries[0].Ranges
}

// spoilSegment mirrors three writes, and then corrupts the segment of the second write in the copy.
func (m *mirrored) spoilSegment(change func([]byte) []byte, mirrorWrite func()) (key string) {
	mirrorWrite()
	mirrorWrite()
	segments := m.target.keys(m, "/segments/")
	mirrorWrite()
	key = segments[len(segments)-1]
	m.target.spoil(m, key, change)
	return key
}

func TestAMirrorReplacesACorruptSegmentAtItsStart(t *testing.T) {
	for name, change := range map[string]func([]byte) []byte{"flipped": flipped, "emptied": emptied} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				m := newMirrored(t)
				m.spoilSegment(change, func() { m.write(); m.mustOnce() })
				m.write()
				m.write()
				m.mustOnce()
				m.requireCaughtUp()
				require.Len(t, m.ranges(), 1)
			})
		})
	}
}

func TestASweepReplacesACorruptSegment(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		c := m.config()
		c.Window, c.Interval = time.Minute, 100*time.Millisecond
		m.runWith(c)
		m.spoilSegment(flipped, func() { m.awaitCopyOf(m.write()) })
		time.Sleep(c.Window / 2)
		m.requireCaughtUp()
		require.Len(t, m.ranges(), 1)
	})
}

func TestTheStatusOfACopyOmitsTheStatesOfASegmentThatCannotBeReplaced(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		key := m.spoilSegment(flipped, func() { m.write(); m.mustOnce() })
		c := m.config()
		c.Once = true
		c.Source = &withoutSegment{Store: c.Source, key: key}
		_, err := archive.Mirror(t.Context(), c)
		require.NoError(t, err)
		require.Len(t, m.ranges(), 2)
		m.requireCaughtUp()
	})
}

func TestASweepKeepsTheBaseBeforeACorruptBase(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t, func(c *server.Config) { c.Archive.BaseSegments = 2 })
		c := m.config()
		c.Window, c.Interval = 20*time.Second, 100*time.Millisecond
		m.runWith(c)
		for len(m.target.keys(t, "complete-")) < 2 {
			m.awaitCopyOf(m.write())
		}
		time.Sleep(time.Second)
		manifests := m.target.keys(t, "complete-")
		m.target.spoil(t, manifests[len(manifests)-1], emptied)
		for range 20 { // the floor passes the corrupt base meanwhile
			time.Sleep(2 * time.Second)
			_, _, err := m.missing(0)
			require.NoError(t, err)
		}
	})
}

// withoutSegment is a source in which the look-up of one segment finds nothing, as after the segment has left the source's window.
type withoutSegment struct {
	objectstore.Store
	key string
}

func (s *withoutSegment) Stat(ctx context.Context, key string) (objectstore.Object, error) {
	if key == s.key {
		return objectstore.Object{}, objectstore.ErrNotFound
	}
	return s.Store.Stat(ctx, key)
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
		require.NoError(t, m.source.Store.Put(t.Context(), key, bytes.NewReader(record), recordBytes))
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

// damageOneDownload fails some downloads of an object, and corrupts the next download.
func (v *view) damageOneDownload(t *testing.T, key string, failures int64) {
	var gets atomic.Int64
	v.hook(func(verb, asked string) error {
		if verb != "get" || asked != key {
			return nil
		}
		get := gets.Add(1)
		if get <= failures {
			return errRefused
		}
		if get <= failures+2 { // flipping the bits again makes the object sound
			v.spoil(t, key, flipped)
		}
		return nil
	})
}

func TestADownloadThatIsDamagedOnItsWayIsRepeated(t *testing.T) {
	for _, failures := range []int64{0, 3} {
		t.Run(fmt.Sprintf("after %d failed requests", failures), func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				m := newMirrored(t)
				key := m.write()
				m.source.damageOneDownload(t, key, failures)
				require.Zero(t, m.mustOnce().Lost)
				require.Equal(t, record, m.content(key))

				m.target.damageOneDownload(t, key, failures)
				need := walk.Need{Key: key, Size: int64(len(record))}
				problem, err := walk.Place{Objects: m.target}.Read(t.Context(), walk.Tables{}, need, &bytes.Buffer{})
				require.NoError(t, err)
				require.Zero(t, problem)
			})
		})
	}
}

func TestAMirrorThatReadsItsCopyReplacesAFlippedBit(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		key := m.write()
		m.mustOnce()
		m.target.spoil(t, key, flipped)
		c := m.config()
		c.Once = true
		c.ReadData = true
		_, err := archive.Mirror(t.Context(), c)
		require.NoError(t, err)
		require.Equal(t, record, m.content(key))
	})
}

func TestAnObjectThatTheSourceCannotGiveIsPassedAndTriedAgain(t *testing.T) {
	for name, refusal := range map[string]error{
		"a false 404": objectstore.ErrNotFound,
		"archived":    &objectstore.Error{Cause: objectstore.CauseArchived, Err: errRefused},
		"denied":      &objectstore.Error{Cause: objectstore.CauseDenied, Err: errRefused},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				m := newMirrored(t)
				key := m.write()
				m.source.hook(func(_, asked string) error {
					if asked == key {
						return refusal
					}
					return nil
				})
				m.run(nil)
				later := m.write()
				eventually(t, func() bool { return m.has(later) && len(m.target.keys(t, "bases/")) > 0 }, "the first copy")
				require.False(t, m.has(key))
				m.source.hook(nil)
				eventually(t, func() bool { return m.has(key) }, "another attempt, long before the next sweep")
			})
		})
	}
}

func TestAMirrorSaysThatItsClusterHasEnded(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		m.write()
		require.False(t, m.mustOnce().HasEnded)
		last := m.write()
		require.NoError(t, archive.End(t.Context(), m.source, m.owner.id(), ""))
		require.True(t, m.mustOnce().HasEnded)
		require.True(t, m.has(last))
	})
}

func TestAClaimIsACopysOnlyInItsPlace(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		m.write()
		c := m.config()
		c.Once = true
		c.SourceLocation = "s3://records/prod/"
		c.TargetLocation = "s3://records-copy/prod/"
		_, err := archive.Mirror(t.Context(), c)
		require.NoError(t, err)
		owners, err := archive.Owners(t.Context(), m.target)
		require.NoError(t, err)
		for _, location := range []string{c.TargetLocation, "s3://third/prod/", c.SourceLocation} {
			isOwn, err := archive.TakeBackClaim(t.Context(), m.target, owners[0], location)
			require.NoError(t, err)
			require.Equal(t, location == c.SourceLocation, isOwn, location)
			isCopy, err := archive.IsCopy(t.Context(), m.target, owners, m.owner.id())
			require.NoError(t, err)
			require.Equal(t, !isOwn, isCopy, location)
		}
	})
}

func TestTheLagGrowsWhileTheSourcesArchiveHasStalled(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		registry := prometheus.NewRegistry()
		c := m.config()
		c.Interval = time.Second
		c.Registerer = registry
		m.write()
		m.owner.objects.refuse("put", "segments/")
		m.runWith(c)
		for range 11 {
			time.Sleep(10 * time.Second)
			m.owner.mustWrite()
		}
		families, err := registry.Gather()
		require.NoError(t, err)
		at := slices.IndexFunc(families, func(f *dto.MetricFamily) bool { return f.GetName() == "cpnode_mirror_lag_seconds" })
		require.Greater(t, families[at].GetMetric()[0].GetGauge().GetValue(), 20.0)
	})
}

// content returns the bytes of an object in the copy.
func (m *mirrored) content(key string) []byte {
	content, err := objectstore.GetRange(m.Context(), m.target.Store, key, 0, recordBytes)
	require.NoError(m, err)
	return content
}

package archive_test

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func failure(cause objectstore.Cause) error { return &objectstore.Error{Cause: cause, Err: errRefused} }

// corruptions are how real stores fail the download of a corrupt object.
var corruptions = map[string]error{
	"cut short": fmt.Errorf("read: %w", io.ErrUnexpectedEOF),
	"503":       failure(objectstore.CauseThrottled),
	"timeout":   failure(objectstore.CauseTimeout),
}

// failDownloads fails the downloads of an object until the object is uploaded again.
func (v *view) failDownloads(key string, err error) (isReplaced *atomic.Bool) {
	isReplaced = new(atomic.Bool)
	v.hook(func(verb, asked string) error {
		if asked == key && verb == "put" {
			isReplaced.Store(true)
		}
		if asked == key && verb == "get" && !isReplaced.Load() {
			return err
		}
		return nil
	})
	return isReplaced
}

func forEachCorruption(t *testing.T, test func(*testing.T, error)) {
	for name, err := range corruptions {
		t.Run(name, func(t *testing.T) { simtime.Run(t, func(t *testing.T) { test(t, err) }) })
	}
}

func TestANewMirrorPassesAnUnreadableObject(t *testing.T) {
	forEachCorruption(t, func(t *testing.T, corruption error) {
		m := newMirrored(t)
		key := m.write()
		other := m.write()
		m.source.failDownloads(key, corruption)
		require.EqualValues(t, 1, m.mustOnce().Lost)
		missing, _, err := m.missing(0)
		require.NoError(t, err)
		require.Equal(t, []string{key}, missing)
		require.True(t, m.has(other))
	})
}

func TestACopyStaysWholeWhileTheKeyOfTheSourceIsDisabled(t *testing.T) {
	for name, sparesEarlierKey := range map[string]bool{"the only key": false, "the current key": true} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				m := newMirrored(t)
				m.write()
				before := m.mustOnce()
				earlier := m.source.keys(t, "")
				time.Sleep(time.Second)
				m.write()
				var isDisabled atomic.Bool
				m.source.hook(func(verb, key string) error {
					if ops.IsBrokerKey(key) { // the mirror has read the segment that refers to it
						isDisabled.Store(true)
					}
					isSpared := sparesEarlierKey && slices.Contains(earlier, key)
					if verb == "get" && isDisabled.Load() && !isSpared {
						return failure(objectstore.CauseEncryption)
					}
					return nil
				})
				_, err := m.once()
				require.Equal(t, objectstore.CauseEncryption, objectstore.CauseOf(err))
				require.Equal(t, before.Index, m.requireWhole().Index)
			})
		})
	}
}

func TestAMirrorReplacesAnUnreadableObjectOfTheCopyUnlessItIsInaccessible(t *testing.T) {
	for cause, isCorrupt := range map[objectstore.Cause]bool{
		objectstore.CauseInterrupted: true, objectstore.CauseThrottled: true,
		objectstore.CauseArchived: false, objectstore.CauseEncryption: false, objectstore.CauseDenied: false,
	} {
		t.Run(string(cause), func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				m := newMirrored(t)
				key := m.write()
				m.write()
				m.mustOnce()
				isReplaced := m.target.failDownloads(key, failure(cause))
				c := m.config()
				c.Once = true
				c.ReadData = true
				_, err := archive.Mirror(t.Context(), c)
				require.Equal(t, isCorrupt, isReplaced.Load())
				if isCorrupt {
					require.NoError(t, err)
				} else {
					require.ErrorContains(t, err, key+" cannot be read")
				}
			})
		})
	}
}

func TestTheLeaderReplacesAnUnreadablePartOfItsArchive(t *testing.T) {
	for _, part := range []string{"/segments/", "/complete-", "/bases/"} {
		t.Run(part, func(t *testing.T) {
			forEachCorruption(t, func(t *testing.T, corruption error) {
				objects := newBucket()
				n := startOwner(t, objects, longWindow)
				n.archiveWrites(3)
				require.NoError(t, n.Close())
				keys := objects.keys(t, part)
				key := keys[0]
				if part == "/segments/" {
					key = keys[len(keys)-1]
				}
				objects.failDownloads(key, corruption)

				n = start(t, n.config)
				n.awaitUpToDate()
				reached, err := replay(t, archive.Source{Objects: objects})
				require.NoError(t, err)
				require.Equal(t, n.meta().Digest.String(), reached.Digest)
			})
		})
	}
}

func TestAReplayReportsAnUnreadableSegmentAsCorrupt(t *testing.T) {
	forEachCorruption(t, func(t *testing.T, corruption error) {
		objects := newBucket()
		n := startOwner(t, objects, longWindow)
		n.archiveWrites(3)
		require.NoError(t, n.Close())
		keys := objects.keys(t, "/segments/")
		key := keys[len(keys)-2]
		objects.failDownloads(key, corruption)
		_, err := replay(t, archive.Source{Objects: objects})
		require.ErrorContains(t, err, key+" is damaged")

		objects.hook(func(verb, asked string) error {
			if verb == "get" && strings.Contains(asked, "/segments/") {
				return failure(objectstore.CauseEncryption)
			}
			return nil
		})
		_, err = replay(t, archive.Source{Objects: objects})
		require.Equal(t, objectstore.CauseEncryption, objectstore.CauseOf(err))
		require.NotContains(t, err.Error(), "is damaged")
	})
}

func TestALostObjectStopsCountingOnceItIsNoLongerNeeded(t *testing.T) {
	for name, isFoundBySweep := range map[string]bool{"found by the first copy": false, "found by a sweep": true} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				m := newMirrored(t, longWindow)
				m.remove(m.source, m.write(), m.write())
				if isFoundBySweep {
					m.mustOnce()
				}
				registry := prometheus.NewRegistry()
				c := m.config()
				c.Interval = time.Second
				c.Registerer = registry
				m.runWith(c)
				requireLost := func(want int64) {
					time.Sleep(30 * time.Second)
					families, err := registry.Gather()
					require.NoError(t, err)
					at := slices.IndexFunc(families, func(f *dto.MetricFamily) bool { return f.GetName() == "cpnode_mirror_lost_objects" })
					require.EqualValues(t, want, families[at].GetMetric()[0].GetGauge().GetValue())
					owners, err := archive.Inspect(t.Context(), m.target)
					require.NoError(t, err)
					require.Equal(t, want, owners[0].Copy.LostObjects)
				}
				requireLost(2)
				for offset := range int64(2) {
					m.owner.deleteRecordsBefore(offset + 1)
					m.owner.mustRun("archiver")
					requireLost(1 - offset)
				}
			})
		})
	}
}

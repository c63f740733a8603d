package archive_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// mirrored is a cluster's store and its copy, whose clock the test moves.
type mirrored struct {
	*testing.T
	owner          *node
	source, target *view
	elapsed        atomic.Int64
}

func newMirrored(t *testing.T, changes ...func(*server.Config)) *mirrored {
	m := &mirrored{T: t, source: newBucket()}
	m.owner = startOwner(t, m.source.another(), changes...)
	m.target = &view{Store: objectstore.NewMemory(func() time.Time { return time.Now().Add(time.Duration(m.elapsed.Load())) })}
	return m
}

func (m *mirrored) wait(d time.Duration) { m.elapsed.Add(int64(d)) }

func (m *mirrored) config() archive.MirrorConfig {
	readOnly := objectstore.Intercept(m.source, func(_ context.Context, kind objectstore.Request, do func() error) error {
		if kind == objectstore.RequestPut || kind == objectstore.RequestDelete {
			m.Errorf("the mirror has made a %s at the source", kind)
		}
		return do()
	})
	return archive.MirrorConfig{
		Source: readOnly, Target: m.target, TableFiles: tables.EachSizedFile, Window: 24 * time.Hour, Interval: time.Millisecond,
		ScratchDir: m.TempDir(),
	}
}

func (m *mirrored) once() (archive.MirrorReport, error) {
	c := m.config()
	c.Once = true
	return archive.Mirror(m.Context(), c)
}

func (m *mirrored) mustOnce() archive.MirrorReport {
	m.Helper()
	report, err := m.once()
	require.NoError(m, err)
	return report
}

// run starts a mirror, and returns a function that yields the mirror's error once the mirror has stopped.
func (m *mirrored) run(r prometheus.Registerer) (stopped func() error) {
	c := m.config()
	c.Registerer = r
	return m.runWith(c)
}

func (m *mirrored) runWith(c archive.MirrorConfig) (stopped func() error) {
	ctx, cancel := context.WithTimeout(m.Context(), 2*time.Minute)
	done := make(chan error, 1)
	go func() {
		_, err := archive.Mirror(ctx, c)
		done <- err
	}()
	stopped = sync.OnceValue(func() error { return <-done })
	m.Cleanup(func() {
		cancel()
		_ = stopped()
	})
	return stopped
}

// write archives a record.
func (m *mirrored) write() (key string) {
	key = m.owner.mustWrite()
	m.owner.mustRun("archiver")
	return key
}

// expire makes the cluster delete all its objects.
func (m *mirrored) expire() {
	m.owner.deleteRecords()
	m.owner.mustRun("file-cleaner")
	m.owner.mustRun("archiver")
}

// missing returns the objects that a state of the copy needs, and that the copy lacks.
func (m *mirrored) missing(index uint64) (keys []string, _ archive.Point, _ error) {
	path := m.TempDir() + "/state.db"
	copied := m.target.another()
	point, err := archive.Replay(context.Background(), archive.Source{Objects: copied, ToIndex: index}, path)
	if err != nil {
		return nil, point, err
	}
	_, err = store.ReadFiles(path, func(f store.File) bool {
		if _, err := copied.Stat(context.Background(), f.ObjectKey); err != nil && f.State == store.FileUploaded {
			keys = append(keys, f.ObjectKey)
		}
		return true
	})
	return keys, point, err
}

// requireWhole checks every state that the copy offers of its newest cluster, and returns the last.
func (m *mirrored) requireWhole() (newest archive.Point) {
	m.Helper()
	summaries, err := archive.Inspect(m.Context(), m.target)
	require.NoError(m, err)
	for _, r := range summaries[len(summaries)-1].Ranges {
		for index := r.First; index <= r.Last; index++ {
			var keys []string
			keys, newest, err = m.missing(index)
			require.NoError(m, err)
			require.Empty(m, keys, "at index %d", index)
		}
	}
	return newest
}

func (m *mirrored) requireCaughtUp() {
	m.Helper()
	want, err := replay(m, archive.Source{Objects: m.source})
	require.NoError(m, err)
	got := m.requireWhole()
	require.Equal(m, []any{want.ClusterID, want.Index, want.Digest}, []any{got.ClusterID, got.Index, got.Digest})
}

func (m *mirrored) awaitCopyOf(key string) {
	index := m.owner.meta().AppliedIndex
	eventually(m, func() bool {
		point, err := replay(m, archive.Source{Objects: m.target.another()})
		return err == nil && point.ClusterID == m.owner.id() && point.Index >= index && m.has(key)
	}, "the copy of "+key)
}

func (m *mirrored) has(key string) bool { return len(m.target.keys(m, key)) > 0 }

func (m *mirrored) remove(from *view, keys ...string) {
	for _, err := range from.Delete(m.Context(), keys) {
		require.NoError(m, err)
	}
}

func TestACopyRestoresTheCluster(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		m.write()
		require.Equal(t, m.owner.id(), m.mustOnce().ClusterID)
		m.write()
		m.write()
		require.EqualValues(t, 4, m.mustOnce().Objects, "two objects and two segments")
		m.requireCaughtUp()
		require.EqualValues(t, 3, startRestored(t, m.target.another(), archive.RestoreOptions{}).highWatermark())
	})
}

func TestTheCopyIsWholeAfterEveryPut(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		m.mustOnce()
		var mu sync.Mutex
		m.target.hook(func(verb, key string) error {
			mu.Lock()
			defer mu.Unlock()
			if verb != "put" {
				return nil
			}
			if keys, _, err := m.missing(0); len(keys) > 0 || (err != nil && m.Context().Err() == nil) {
				t.Errorf("before the put of %s the copy lacks %v: %v", key, keys, err)
			}
			return nil
		})
		m.run(nil)
		m.run(nil)
		for range 5 {
			m.owner.mustWrite()
			m.owner.deleteRecords()
			m.awaitCopyOf(m.write())
		}
		m.requireCaughtUp()
	})
}

func TestASegmentWaitsForItsObjects(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		before := m.mustOnce()
		key := m.write()
		m.source.refuse("get", key)
		_, err := m.once()
		require.ErrorIs(t, err, errRefused)
		require.Equal(t, before.Index, m.requireWhole().Index)
		m.source.hook(nil)
		m.mustOnce()
		m.requireCaughtUp()
	})
}

func TestAnObjectThatIsLostAtTheSourceIsReportedAndPassed(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		m.remove(m.source, m.write())
		require.EqualValues(t, 1, m.mustOnce().Lost)
		late := m.write()
		m.remove(m.source, late)
		last := m.write()
		require.EqualValues(t, 2, m.mustOnce().Lost)
		require.True(t, m.has(last))

		require.NoError(t, m.source.Store.Put(t.Context(), late, bytes.NewReader(record), recordBytes))
		m.remove(m.target, last)
		require.EqualValues(t, 1, m.mustOnce().Lost, "a sweep copies what the newest state lacks")
		require.True(t, m.has(late) && m.has(last))
	})
}

func TestTheFirstCopyEndsAlthoughTheSourceDeletes(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		first := m.write()
		var second string
		var once sync.Once
		m.source.hook(func(_, key string) error {
			if key == first {
				once.Do(func() {
					m.expire()
					second = m.write()
				})
			}
			return nil
		})
		require.Zero(t, m.mustOnce().Lost)
		require.True(t, m.has(second))
		m.requireCaughtUp()
	})
}

// commitTable gives a table a version with two files. The content of the first is the key of the second.
func (m *mirrored) commitTable(version int64) (metadata, data string) {
	const prefix = ops.ArchivePrefix + "tables/"
	config := map[string]string{"table.enable": "true"}
	topic := ops.CreateTopic{TopicID: store.TopicID{0xb}, TopicName: "events", NumPartitions: 1, Config: config}
	_, err := m.owner.Plane().CreateTopics(m.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}})
	require.NoError(m, err)
	table, err := m.owner.Plane().DescribeTable(m.Context(), &ops.DescribeTableRequest{TopicName: topic.TopicName})
	require.NoError(m, err)
	path := fmt.Sprint("metadata-", version)
	metadata = prefix + table.Folder + "/" + path
	data = fmt.Sprint(table.Folder, "/data-", version)
	require.NoError(m, m.source.Store.Put(m.Context(), prefix+data, strings.NewReader("rows"), 4))
	require.NoError(m, m.source.Store.Put(m.Context(), metadata, strings.NewReader(data), int64(len(data))))
	result, err := m.owner.Plane().CommitTable(m.Context(), &ops.CommitTableRequest{
		TableID: table.TableID, Version: version - 1, Location: "s3://records/" + prefix + table.Folder, Metadata: path,
	})
	require.NoError(m, err)
	require.NoError(m, result.Err())
	m.owner.mustRun("archiver")
	return metadata, prefix + data
}

// eachTableFile is tables.EachSizedFile for the format of commitTable.
func eachTableFile(ctx context.Context, objects objectstore.Store, t *store.Table, _ int64, visit func(string, int64) bool) (bool, error) {
	key := t.Folder + "/" + t.Metadata
	if !visit(key, 0) {
		return true, nil
	}
	body, err := objects.Get(ctx, key)
	if errors.Is(err, objectstore.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer body.Close()
	data, err := io.ReadAll(body)
	visit(string(data), 0)
	return true, err
}

func TestAStateIsNotPublishedIfTheSourceHasDeletedTheListOfItsFiles(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		tableStore := "file://" + t.TempDir() // a cluster without one has no tables; it stays empty
		m := newMirrored(t, func(c *server.Config) { c.Tables.StoreURL = tableStore })
		m.write()
		metadata, data := m.commitTable(1)
		c := m.config()
		c.Once = true
		c.TableFiles = eachTableFile
		m.target.refuse("put", data)
		_, err := archive.Mirror(t.Context(), c)
		require.ErrorIs(t, err, errRefused)
		require.True(t, m.has(metadata))
		m.target.hook(nil)

		var once sync.Once
		m.source.hook(func(_, key string) error {
			if key == metadata {
				once.Do(func() {
					m.commitTable(2)
					m.expire()
					m.remove(m.source, metadata, data)
				})
			}
			return nil
		})
		m.target.hook(func(verb, key string) error {
			if verb == "put" && strings.Contains(key, "/bases/") && !m.has("/data-") {
				t.Errorf("%s is put, and the table has no data file", key)
			}
			return nil
		})
		_, err = archive.Mirror(t.Context(), c)
		require.NoError(t, err)
		m.requireCaughtUp()
	})
}

func TestAStalledMirrorSparesWhatAnotherOneIsAboutToPublish(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		m.mustOnce()
		c := m.config()
		c.Once = true
		c.Window = time.Millisecond
		var pending string
		m.target.hook(func(verb, key string) error {
			if verb != "put" || key != ops.ArchivePrefix+"mirror" {
				return nil
			}
			pending = m.write()
			err := m.target.Store.Put(t.Context(), pending, bytes.NewReader(record), recordBytes)
			for range 3 { // more than the window
				m.owner.nextMillisecond()
			}
			return err
		})
		_, err := archive.Mirror(t.Context(), c)
		require.NoError(t, err)
		require.NotEmpty(t, pending)
		require.True(t, m.has(pending))
	})
}

func TestAFirstCopyResumes(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		var keys []string
		for range 5 {
			keys = append(keys, m.write())
		}
		m.target.refuse("put", "bases/")
		_, err := m.once()
		require.ErrorIs(t, err, errRefused)
		m.target.hook(nil)
		m.source.refuse("get", keys[0])
		require.Zero(t, m.mustOnce().Objects)
		m.requireCaughtUp()
	})
}

func TestAMirrorBehindTheWindowKeepsItsStateUntilItHasANewerOne(t *testing.T) {
	for name, baseSegments := range map[string]int{"objects are gone": 1000, "segments are gone too": 1} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				m := newMirrored(t, func(c *server.Config) { c.Archive.BaseSegments = baseSegments })
				old := m.write()
				before := m.mustOnce()
				m.write()
				m.expire()
				m.write()
				m.expire()
				needed := m.write()
				m.wait(48 * time.Hour)
				m.source.refuse("get", needed)
				_, err := m.once()
				require.ErrorIs(t, err, errRefused)
				require.Equal(t, before.Index, m.requireWhole().Index)

				m.source.hook(nil)
				require.Zero(t, m.mustOnce().Lost)
				m.requireCaughtUp()
				require.True(t, m.has(old), "the old state stays for a window")
				m.wait(25 * time.Hour)
				m.mustOnce()
				require.False(t, m.has(old))
				m.requireCaughtUp()
			})
		})
	}
}

func TestTheCopyHasAWindowOfItsOwn(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		expired := m.write()
		before := m.mustOnce()
		m.wait(time.Hour)
		m.expire()
		kept := m.write()
		require.False(t, m.owner.exists(expired))
		m.mustOnce()
		const foreign = "backups/state.cpnode"
		require.NoError(t, m.target.Put(t.Context(), foreign, strings.NewReader("x"), 1))
		m.remove(m.source, kept)

		m.wait(23*time.Hour + 30*time.Minute)
		m.mustOnce()
		require.True(t, m.has(expired))
		_, _, err := m.missing(before.Index)
		require.NoError(t, err)

		m.wait(time.Hour)
		m.mustOnce()
		require.False(t, m.has(expired))
		require.True(t, m.has(kept), "it is missing at the source, and still needed")
		require.True(t, m.has(foreign))
		_, _, err = m.missing(before.Index)
		require.Error(t, err)
		m.requireCaughtUp()
	})
}

func TestAHeldObjectIsCopiedAndKept(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		held := m.write()
		now := time.Now()
		_, err := m.owner.Node().Propose(t.Context(), &ops.UpdateHolds{NowMs: now.UnixMilli(), Until: now.Add(100 * time.Hour).UnixMilli()})
		require.NoError(t, err)
		m.expire()
		m.mustOnce()
		m.wait(48 * time.Hour)
		m.mustOnce()
		require.True(t, m.has(held))
		_, err = m.owner.Node().Propose(t.Context(), &ops.UpdateHolds{NowMs: time.Now().UnixMilli(), ReleaseAll: true})
		require.NoError(t, err)
		m.write()
		m.mustOnce()
		m.wait(25 * time.Hour)
		m.mustOnce()
		require.False(t, m.has(held))
	})
}

func TestARestoreFromTheCopyEndsASweepBeforeItDeletes(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		key := m.write()
		before := m.mustOnce()
		m.expire()
		m.mustOnce()
		m.wait(48 * time.Hour)
		var once sync.Once
		m.target.hook(func(verb, name string) error {
			if verb == "put" && strings.Contains(name, "/floors/") {
				once.Do(func() {
					earlier := archive.RestoreOptions{ToIndex: before.Index}
					if _, _, err := restore(t, m.target.another(), earlier); err != nil {
						t.Error(err)
					}
				})
			}
			return nil
		})
		_, err := m.once()
		require.ErrorIs(t, err, archive.ErrMirrorStopped)
		require.True(t, m.has(key))
	})
}

func TestAMirrorFollowsARestoredCluster(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		kept := m.write()
		earlier := m.owner.meta().AppliedIndex
		undone := m.write()
		m.run(nil)
		m.awaitCopyOf(undone)
		first := m.owner.id()
		require.NoError(t, m.owner.Close())
		m.owner = startRestored(t, m.source.another(), archive.RestoreOptions{ToIndex: earlier})
		m.awaitCopyOf(m.write())
		m.requireCaughtUp()
		_, err := replay(t, archive.Source{Objects: m.target, ClusterID: first})
		require.NoError(t, err)

		m.wait(25 * time.Hour)
		m.mustOnce()
		require.False(t, m.has(undone) || m.has(first+"/bases/"))
		require.True(t, m.has(kept))
		m.requireCaughtUp()
	})
}

func TestAMirrorStopsAndLeavesTheCopyWhole(t *testing.T) {
	marker := func(name string) func(*mirrored) {
		return func(m *mirrored) {
			require.NoError(m, m.source.Store.Put(m.Context(), ops.ArchivePrefix+m.owner.id()+"/"+name, strings.NewReader("\n"), 1))
		}
	}
	for want, happen := range map[string]func(*mirrored){
		"has abandoned its archive": marker("abandoned"),
		"two copies":                marker("forked"),
		"has no claim of the copied cluster": func(m *mirrored) {
			require.NoError(m, m.owner.Close())
			m.remove(m.source, m.source.keys(m, "")...)
			startOwner(m, m.source.another())
		},
		"was not restored from": func(m *mirrored) {
			require.NoError(m, m.owner.Close())
			other := startOwner(m, newBucket())
			require.NoError(m, other.Close())
			other.config.Objects = m.source.another()
			other = launch(m, other.config)
			eventually(m, func() bool {
				_, err := other.Plane().ArchiveClaim(m.Context(), &api.ArchiveClaimRequest{Force: true})
				return err == nil
			}, "the claim")
		},
		"has claimed the target": func(m *mirrored) { startRestored(m, m.target.another(), archive.RestoreOptions{}) },
	} {
		t.Run(want, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				m := newMirrored(t)
				key := m.write()
				cluster := m.owner.id()
				registry := prometheus.NewRegistry()
				stopped := m.run(registry)
				m.awaitCopyOf(key)
				happen(m)
				require.ErrorIs(t, stopped(), archive.ErrMirrorStopped)
				require.ErrorContains(t, stopped(), want)
				require.EqualValues(t, 1, gaugeOf(t, registry, "cpnode_mirror_stopped"))

				m.wait(48 * time.Hour)
				_, err := m.once()
				require.ErrorContains(t, err, want)
				require.True(t, m.has(key))
				_, err = replay(t, archive.Source{Objects: m.target, ClusterID: cluster})
				require.NoError(t, err)
			})
		})
	}
}

func gaugeOf(t *testing.T, registry *prometheus.Registry, name string) float64 {
	families, err := registry.Gather()
	require.NoError(t, err)
	for _, family := range families {
		if family.GetName() == name {
			return family.GetMetric()[0].GetGauge().GetValue()
		}
	}
	require.FailNow(t, "no metric "+name)
	return 0
}

func TestAMirrorStopsAtAnotherHistory(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		before := m.mustOnce()
		m.write()
		segments := m.source.keys(t, "segments/")
		last := segments[len(segments)-1]
		found, err := m.source.Stat(t.Context(), last)
		require.NoError(t, err)
		content, err := objectstore.GetRange(t.Context(), m.source, last, 0, found.Size)
		require.NoError(t, err)
		require.NoError(t, m.source.Store.Put(t.Context(), last, strings.NewReader(string(withOtherDigest(content))), found.Size))
		_, err = m.once()
		require.ErrorContains(t, err, "the source has another history")
		require.Equal(t, before.Index, m.requireWhole().Index)
	})
}

func TestAMirrorRefusesATargetOfSomeoneElse(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		require.NoError(t, m.target.Put(t.Context(), "notes.txt", strings.NewReader("x"), 1))
		_, err := m.once()
		require.ErrorContains(t, err, `is not empty, since it has "notes.txt"`)
		require.Len(t, m.target.keys(t, ""), 1)

		m.target = m.source
		_, err = m.once()
		require.ErrorContains(t, err, fmt.Sprintf("cluster %s has claimed the target", m.owner.id()))
	})
}

func TestTheWayBackIsAMirrorIntoAnEmptyPrefix(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		m.write()
		m.mustOnce()
		m.source = m.target
		m.target = newBucket()
		m.owner = startRestored(t, m.source.another(), archive.RestoreOptions{})
		m.write()
		m.mustOnce()
		m.requireCaughtUp()
		require.EqualValues(t, 2, startRestored(t, m.target.another(), archive.RestoreOptions{}).highWatermark())
	})
}

func TestTheRequestsForAChangeDoNotDependOnWhatIsStored(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		for range 200 {
			m.owner.mustWrite()
		}
		m.run(nil)
		m.awaitCopyOf(m.write())
		var touched sync.Map
		note := func(_, key string) error {
			if !ops.IsArchiveKey(key) {
				touched.Store(key, true)
			}
			return nil
		}
		m.source.hook(note)
		m.target.hook(note)
		key := m.write()
		m.awaitCopyOf(key)
		touched.Range(func(other, _ any) bool {
			require.Equal(t, key, other)
			return true
		})
	})
}

package archive_test

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/broker/merge"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
	"github.com/cpnode/cpnode/worker"
)

// rebuilding is a cluster whose copy has a base, and whose records the test merges.
type rebuilding struct {
	*mirrored
	metrics *prometheus.Registry
}

func runRebuilding(t *testing.T, test func(*rebuilding)) {
	simtime.Run(t, func(t *testing.T) {
		oneRowPerEntry := func(c *server.Config) { c.Node.Settings.MergeRows = 1 }
		m := &rebuilding{mirrored: newMirrored(t, oneRowPerEntry)}
		m.mustOnce()
		test(m)
	})
}

func (m *rebuilding) rebuildingConfig() archive.MirrorConfig {
	m.metrics = prometheus.NewRegistry()
	c := m.config()
	c.Rebuild = true
	c.Registerer = m.metrics
	return c
}

// rebuildOnce runs a new process, and requires that the copy then has the source's bytes of all merged objects.
func (m *rebuilding) rebuildOnce() archive.MirrorReport {
	m.owner.mustRun("archiver")
	c := m.rebuildingConfig()
	c.Once = true
	report, err := archive.Mirror(m.Context(), c)
	require.NoError(m, err)
	m.requireIdentical()
	return report
}

func (m *rebuilding) requireIdentical() {
	keys := slices.Concat(m.source.keys(m, "/merged/"), m.source.keys(m, "/gathered/"))
	require.NotEmpty(m, keys)
	for _, key := range keys {
		require.Equal(m, m.read(m.source, key), m.read(m.target, key), key)
	}
}

func (m *rebuilding) read(from *view, key string) []byte {
	body, err := from.Store.Get(m.Context(), key)
	require.NoError(m, err)
	defer body.Close()
	content, err := io.ReadAll(body)
	require.NoError(m, err)
	return content
}

func (m *rebuilding) metric(name string) int64 {
	families, err := m.metrics.Gather()
	require.NoError(m, err)
	for _, family := range families {
		if family.GetName() == "cpnode_mirror_"+name+"_total" {
			return int64(family.GetMetric()[0].GetCounter().GetValue())
		}
	}
	require.Fail(m, "unknown metric", name)
	return 0
}

func (m *rebuilding) nextKey(directory string) string {
	m.owner.files++
	return fmt.Sprintf("%s/%s%013d-%016x/%010d", m.owner.id(), directory, 1, 1, m.owner.files)
}

// distinctBatch differs from all other record batches, also in the bytes that the batch's checksum omits.
func (m *rebuilding) distinctBatch() []byte {
	return batchtest.Of(1, func(b *kmsg.RecordBatch) {
		b.FirstOffset = int64(m.owner.files)
		b.PartitionLeaderEpoch = int32(m.owner.files)
		b.FirstTimestamp = int64(m.owner.files)
	})
}

// commitRequest has one record batch. Every second request has the timestamp type LogAppendTime, which merging writes into the bytes.
func (m *rebuilding) commitRequest() (*ops.CommitFileRequest, []byte) {
	key := m.nextKey("")
	content := m.distinctBatch()
	size := int64(len(content))
	row := ops.PlainBatch(orders, 0, 1).At(0, size).Stamped(time.Now().UnixMilli())
	row.TimestampType = int8(m.owner.files % 2 * store.TimestampTypeLogAppend)
	return &ops.CommitFileRequest{ObjectKey: key, Format: 1, UploaderBrokerID: 1, FileSize: size, Batches: []ops.CommitBatch{row}}, content
}

// produce commits objects with one row each.
func (m *rebuilding) produce(objects int) (keys []string, size int64) {
	for range objects {
		request, content := m.commitRequest()
		require.NoError(m, m.source.Store.Put(m.Context(), request.ObjectKey, bytes.NewReader(content), request.FileSize))
		_, err := m.owner.Plane().CommitFile(m.Context(), request)
		require.NoError(m, err)
		keys = append(keys, request.ObjectKey)
		size += request.FileSize
	}
	return keys, size
}

// sweepObjects is how many objects make a merge due.
const sweepObjects = 32

// merge runs the brokers' merger.
func (m *rebuilding) merge() merge.Totals {
	time.Sleep(time.Millisecond)
	config := merge.DefaultConfig()
	config.MinAge = 0
	prefix := func() string { return m.owner.id() + "/" }
	totals, err := merge.NewShared(config, m.owner.Plane(), "", m.source.Store, prefix, worker.Deps{}).RunOnce(m.Context())
	require.NoError(m, err)
	require.NotZero(m, totals.Objects)
	return totals
}

func TestMirrorRebuildsEveryPassOfMerging(t *testing.T) {
	runRebuilding(t, func(m *rebuilding) {
		var produced, merged int64
		for merged <= produced { // until the second pass, whose inputs are rebuilt objects of the same batch
			_, size := m.produce(sweepObjects)
			produced += size
			merged += m.merge().Bytes
		}
		m.source.refuse("get", "/merged/")
		report := m.rebuildOnce()
		require.Equal(m, merged, report.RebuiltBytes)
		require.Equal(m, merged, m.metric("rebuilt_bytes"))
		require.Equal(m, report.Bytes, m.metric("copied_bytes"))
		require.Equal(m, report.Bytes-merged, m.metric("downloaded_bytes"))
		require.Less(m, m.metric("rebuild_gets"), report.Objects, "each input is read once")
	})
}

func TestMirrorDownloadsMergedObjectsByDefault(t *testing.T) {
	runRebuilding(t, func(m *rebuilding) {
		m.produce(sweepObjects)
		m.merge()
		m.owner.mustRun("archiver")
		m.target.refuse("get", m.owner.id()+"/0")
		require.Zero(m, m.mustOnce().RebuiltBytes)
		m.requireIdentical()
	})
}

func TestMirrorDoesNotRebuildFromACorruptInput(t *testing.T) {
	const baseOffsetByte, leaderEpochByte, recordByte = 7, 15, 62
	flip := func(position int) func(*rebuilding, []byte) []byte {
		return func(_ *rebuilding, content []byte) []byte {
			content[position] ^= 1
			return content
		}
	}
	for name, corrupt := range map[string]func(*rebuilding, []byte) []byte{
		"base offset": flip(baseOffsetByte), "leader epoch": flip(leaderEpochByte), "record": flip(recordByte),
		"another valid record batch": func(m *rebuilding, _ []byte) []byte { return m.distinctBatch() },
		"truncated":                  func(_ *rebuilding, content []byte) []byte { return content[:len(content)-1] },
		"missing":                    func(*rebuilding, []byte) []byte { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			runRebuilding(t, func(m *rebuilding) {
				keys, _ := m.produce(sweepObjects)
				m.merge()
				input := keys[2]
				content := corrupt(m, m.read(m.source, input))
				m.target.hook(func(verb, key string) error {
					switch {
					case verb != "get" || key != input:
						return nil
					case content == nil:
						return m.target.Store.Delete(m.Context(), []string{key})[0]
					}
					return m.target.Store.Put(m.Context(), key, bytes.NewReader(content), int64(len(content)))
				})
				require.Zero(m, m.rebuildOnce().RebuiltBytes)
				require.EqualValues(m, 1, m.metric("rebuild_failures"))
			})
		})
	}
}

func TestMirrorDoesNotRebuildFromObjectsOfAnEarlierProcess(t *testing.T) {
	runRebuilding(t, func(m *rebuilding) {
		m.produce(sweepObjects)
		m.owner.mustRun("archiver")
		m.mustOnce()
		m.merge()
		require.Zero(m, m.rebuildOnce().RebuiltBytes)
		require.Zero(m, m.metric("rebuild_gets"))
	})
}

func TestMirrorRebuildsFromItsFirstCopy(t *testing.T) {
	runRebuilding(t, func(m *rebuilding) {
		m.target = newBucket()
		keys, size := m.produce(sweepObjects)
		m.owner.mustRun("archiver")
		m.runWith(m.rebuildingConfig())
		m.awaitCopyOf(keys[0])
		m.merge()
		m.awaitCopyOf(m.write())
		m.requireIdentical()
		require.Equal(m, size, m.metric("rebuilt_bytes"))
	})
}

func TestMirrorRebuildsGatheredObjectsFromTheState(t *testing.T) {
	runRebuilding(t, func(m *rebuilding) {
		var size int64
		for range 4 {
			request, content := m.commitRequest()
			request.Bytes = ops.Bytes(content)
			_, err := m.owner.Plane().CommitFile(m.Context(), request)
			require.NoError(m, err)
			size += request.FileSize
		}
		m.owner.mustRun("gatherer")
		require.Equal(m, size, m.rebuildOnce().RebuiltBytes)
		require.Zero(m, m.metric("rebuild_gets"))
	})
}

// The log does not describe the rows of a rejected item, although the object contains the rows.
func TestMirrorDownloadsThePartThatTheLogDoesNotDescribe(t *testing.T) {
	runRebuilding(t, func(m *rebuilding) {
		m.owner.files = 1 // the first row has the timestamp type CreateTime
		keys, size := m.produce(1)
		content := slices.Concat(m.read(m.source, keys[0]), record)
		request := &ops.MergeBatchesRequest{ObjectKey: m.nextKey("merged/"), Format: 1, FileSize: int64(len(content))}
		request.Batches = []ops.MergeBatch{
			{TopicID: orders, FirstBatchID: 1, Replaced: 1, ByteSize: size},
			{TopicID: orders, FirstBatchID: 99, Replaced: 1, ByteOffset: size, ByteSize: recordBytes},
		}
		require.NoError(m, m.source.Store.Put(m.Context(), request.ObjectKey, bytes.NewReader(content), request.FileSize))
		_, err := m.owner.Plane().MergeBatches(m.Context(), request)
		require.NoError(m, err)
		require.Equal(m, size, m.rebuildOnce().RebuiltBytes)
	})
}

func TestASegmentWaitsForItsRebuiltObjects(t *testing.T) {
	runRebuilding(t, func(m *rebuilding) {
		before := m.requireWhole()
		m.produce(sweepObjects)
		m.merge()
		m.owner.mustRun("archiver")
		var refusal sync.Once
		m.target.hook(func(verb, key string) (err error) {
			if verb == "put" && strings.Contains(key, "/merged/") {
				refusal.Do(func() { err = errRefused })
				time.Sleep(time.Second)
				_, newest, _ := m.missing(0)
				if newest.Index != before.Index {
					m.Errorf("the copy has entry %d before the rebuilt object", newest.Index)
				}
			}
			return err
		})
		require.NotZero(m, m.rebuildOnce().RebuiltBytes)
	})
}

func TestMirrorReplacesAnInputThatItFindsMissing(t *testing.T) {
	runRebuilding(t, func(m *rebuilding) {
		keys, _ := m.produce(sweepObjects)
		m.owner.mustRun("archiver")
		m.runWith(m.rebuildingConfig())
		m.awaitCopyOf(m.write())
		require.NoError(m, m.target.Store.Delete(m.Context(), keys[2:3])[0])
		m.merge()
		m.awaitCopyOf(m.write())
		require.EqualValues(m, 1, m.metric("rebuild_failures"))
		require.Equal(m, m.read(m.source, keys[2]), m.read(m.target, keys[2]))
	})
}

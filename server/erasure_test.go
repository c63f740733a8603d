package server_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

var zstdMagic = []byte{0x28, 0xb5, 0x2f, 0xfd}

// holds reports whether content has the marker, also within zstd frames at any depth: a producer's batch lies in a log entry,
// which lies in a segment of the archive.
func holds(decoder *zstd.Decoder, content, marker []byte) bool {
	if bytes.Contains(content, marker) {
		return true
	}
	for rest := content; ; rest = rest[1:] {
		at := bytes.Index(rest, zstdMagic)
		if at < 0 {
			return false
		}
		rest = rest[at:]
		_ = decoder.Reset(struct{ io.Reader }{bytes.NewReader(rest)})
		plain, _ := io.ReadAll(decoder) // it fails at whatever follows the frames
		if holds(decoder, plain, marker) {
			return true
		}
	}
}

// copiesOf returns the files below the directories that hold a marker.
func copiesOf(t *testbed.Bed, marker []byte, dirs ...string) (paths []string) {
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	require.NoError(t, err)
	defer decoder.Close()
	for _, dir := range dirs {
		require.NoError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.Type().IsRegular() {
				return err
			}
			content, err := os.ReadFile(path)
			if holds(decoder, content, marker) {
				paths = append(paths, path)
			}
			if errors.Is(err, fs.ErrNotExist) { // its content may have moved to a file that the walk has missed
				paths, err = append(paths, "vanished: "+path), nil
			}
			return err
		}))
	}
	return paths
}

// lostResponses stores the objects of producers, but while losing is set their puts never return.
type lostResponses struct {
	objectstore.Store
	losing atomic.Bool
	lost   atomic.Int64
}

func (s *lostResponses) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	err := s.Store.Put(ctx, key, body, size)
	if s.losing.Load() && ops.IsBrokerKey(key) && strings.Count(key, "/") == 2 {
		s.lost.Add(1)
		<-ctx.Done()
		return ctx.Err()
	}
	return err
}

// erasure is a node with a short bound, and the markers that were written to it, by topic.
type erasure struct {
	*server.Server
	t       *testbed.Bed
	admin   *kadm.Client
	objects *lostResponses
	dirs    []string
	markers map[string][]byte
}

const erasureBound = 6 * time.Second

func startErasure(t *testbed.Bed, archive bool) (*erasure, server.Config) {
	c := t.NodeConfig()
	directory := t.OpenDirectory(c.ObjectStore.Directory)
	e := &erasure{
		t: t, objects: &lostResponses{Store: directory}, markers: map[string][]byte{},
		// Inline records move from the node to the store. In the other order, a search could miss them in both.
		dirs: []string{c.Node.DataDir, c.ObjectStore.Directory},
	}
	const often = 100 * time.Millisecond
	c.Objects, c.Archive.Enable, c.Merge.MaxDeadAge = e.objects, archive, erasureBound
	c.Node.ClockSettle, c.Node.StateSyncInterval, c.Archive.Interval = 0, often/10, often
	c.ArchiveWindow, c.FileCleaner.Retention, c.FileCleaner.Interval = time.Second, time.Second, often
	c.Merge.Interval, c.Merge.MinAge, c.TopicPurger.Interval, c.Compact.Interval = often, often, often, often
	e.Server = t.StartReadyNode(c)
	e.admin = kadm.NewClient(kafkaClient(t, e.Server))
	return e, c
}

// marked creates a topic, and returns a record for it whose value repeats a new marker up to a size.
func (e *erasure) marked(topic string, size int, config map[string]*string) *kgo.Record {
	_, err := e.admin.CreateTopic(e.t.Context(), 1, -1, config, topic)
	require.NoError(e.t, err)
	e.markers[topic] = []byte(rand.Text())
	return &kgo.Record{Topic: topic, Key: []byte("person"), Value: bytes.Repeat(e.markers[topic], size/len(e.markers[topic]))}
}

func (e *erasure) client(opts ...kgo.Opt) *kgo.Client {
	return kafkaClient(e.t, e.Server, append([]kgo.Opt{kgo.ProducerBatchCompression(kgo.NoCompression())}, opts...)...)
}

func (e *erasure) write(client *kgo.Client, records ...*kgo.Record) {
	require.NoError(e.t, client.ProduceSync(e.t.Context(), records...).FirstErr())
}

func (e *erasure) writeByEachPath() {
	ctx, plain := e.t.Context(), e.client()
	e.write(plain, e.marked("kept", 2000, nil))
	e.write(plain, e.marked("small", 2000, nil), &kgo.Record{Topic: "small", Value: []byte("stays")})
	e.write(plain, e.marked("bulk", 200_000, nil), &kgo.Record{Topic: "bulk", Value: []byte("stays")})
	e.write(e.client(kgo.ProducerBatchCompression(kgo.ZstdCompression())), e.marked("compressed", 200_000, nil))
	e.write(plain, e.marked("compacted", 2000, map[string]*string{"cleanup.policy": new("compact"), "max.compaction.lag.ms": new("100")}))

	for topic, end := range map[string]kgo.TransactionEndTry{"committed": kgo.TryCommit, "aborted": kgo.TryAbort} {
		transactional := e.client(kgo.TransactionalID(topic))
		require.NoError(e.t, transactional.BeginTransaction())
		e.write(transactional, e.marked(topic, 2000, nil))
		require.NoError(e.t, transactional.EndTransaction(ctx, end))
	}

	for topic, marker := range e.markers {
		require.NotEmpty(e.t, copiesOf(e.t, marker, e.dirs...), "the search must find the marker of %s", topic)
	}

	e.objects.losing.Store(true)
	impatient := e.client(kgo.DisableIdempotentWrite(), kgo.RecordRetries(0), kgo.ProduceRequestTimeout(time.Second))
	require.Error(e.t, impatient.ProduceSync(ctx, e.marked("timed-out", 200_000, nil)).FirstErr())
	require.Positive(e.t, e.objects.lost.Load())
}

func (e *erasure) deleteAllButKept() {
	ctx, offsets := e.t.Context(), kadm.Offsets{}
	for _, topic := range []string{"small", "bulk", "committed", "aborted"} {
		offsets.AddOffset(topic, 0, 1, -1)
	}
	deleted, err := e.admin.DeleteRecords(ctx, offsets)
	require.NoError(e.t, errors.Join(err, deleted.Error()))
	e.write(e.client(), &kgo.Record{Topic: "compacted", Key: []byte("person")})
	topics, err := e.admin.ListTopics(ctx, "compressed")
	require.NoError(e.t, err)
	_, err = e.Plane().DeleteTopics(ctx, &ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{store.TopicID(topics["compressed"].ID)}})
	require.NoError(e.t, err)
}

func TestErasureCoversEveryCopy(t *testing.T) {
	for name, archive := range map[string]bool{"with an archive": true, "without an archive": false} {
		t.Run(name, func(t *testing.T) {
			if !archive && testing.Short() {
				t.Skip("it takes several seconds")
			}
			testbed.Run(t, func(t *testbed.Bed) {
				e, config := startErasure(t, archive)
				e.writeByEachPath()
				kept := e.markers["kept"]
				delete(e.markers, "kept")

				e.deleteAllButKept()
				time.Sleep(erasureBound) // nothing is written meanwhile
				synctest.Wait()
				for topic, marker := range e.markers {
					require.Empty(t, copiesOf(t, marker, e.dirs...), topic)
				}

				require.NoError(t, e.Close())
				for topic, marker := range e.markers {
					require.Empty(t, copiesOf(t, marker, e.dirs...), topic)
				}
				reader := kafkaClient(t, t.StartReadyNode(config), kgo.ConsumeTopics("kept", "small", "bulk"))
				values := map[string][]byte{}
				for len(values) < 3 {
					fetches := reader.PollFetches(t.Context())
					require.NoError(t, fetches.Err())
					fetches.EachRecord(func(r *kgo.Record) { values[r.Topic] = r.Value[:min(len(r.Value), len(kept))] })
				}
				require.Equal(t, map[string][]byte{"kept": kept, "small": []byte("stays"), "bulk": []byte("stays")}, values)
			})
		})
	}
}

func TestSettingsThatKeepOrphansAreNamed(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.OrphanScanner.Interval, c.Node.Settings.ObjectFenceRetentionMs = 0, 1000
		require.Empty(t, c.Warnings())
		c.Merge.MaxDeadAge = 24 * time.Hour
		require.Len(t, c.Warnings(), 2)
		require.Contains(t, c.Warnings()[0], "orphan.scanner.interval.ms")
		require.Contains(t, c.Warnings()[1], "object.fence.retention.ms")
	})
}

package archive_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestMain(m *testing.M) {
	store.ChildMain()
	os.Exit(m.Run())
}

var (
	orders     = store.TopicID{0xa, 15: 1}
	errRefused = errors.New("refused by the test")
)

// record is the content of each object: a record batch of one offset, since a mirror verifies the batch's checksum.
var record = recordbatch.AppendGap(nil, 1)

const recordBytes = recordbatch.HeaderBytes

// view is one process's access to a shared store. A view records the archive's requests, and runs a hook before each put, get and stat.
type view struct {
	objectstore.Store
	mu     sync.Mutex
	keysOf map[string][]string // by verb
	before func(verb, key string) error
}

func newBucket() *view { return &view{Store: objectstore.NewMemory(nil)} }

// another is the same store without this view's hook.
func (v *view) another() *view { return &view{Store: v.Store} }

func (v *view) hook(before func(verb, key string) error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.before = before
}

func (v *view) refuse(verb, part string) {
	v.hook(func(is, key string) error {
		if is == verb && strings.Contains(key, part) {
			return errRefused
		}
		return nil
	})
}

func (v *view) allowed(verb, key string) error {
	v.mu.Lock()
	before := v.before
	if v.keysOf == nil {
		v.keysOf = map[string][]string{}
	}
	if strings.HasPrefix(key, ops.ArchivePrefix) {
		v.keysOf[verb] = append(v.keysOf[verb], key)
	}
	v.mu.Unlock()
	if before == nil {
		return nil
	}
	return before(verb, key)
}

func (v *view) putCount(part string) int { return v.count("put", part) }
func (v *view) getCount(part string) int { return v.count("get", part) }

func (v *view) count(verb, part string) (n int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, key := range v.keysOf[verb] {
		if strings.Contains(key, part) {
			n++
		}
	}
	return n
}

func (v *view) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	if err := v.allowed("put", key); err != nil {
		return err
	}
	return v.Store.Put(ctx, key, body, size)
}

func (v *view) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if err := v.allowed("get", key); err != nil {
		return nil, err
	}
	return v.Store.Get(ctx, key)
}

func (v *view) Stat(ctx context.Context, key string) (objectstore.Object, error) {
	if err := v.allowed("stat", key); err != nil {
		return objectstore.Object{}, err
	}
	return v.Store.Stat(ctx, key)
}

func (v *view) keys(t testing.TB, part string) (keys []string) {
	require.NoError(t, v.List(t.Context(), "", "", func(o objectstore.Object) bool {
		if strings.Contains(o.Key, part) {
			keys = append(keys, o.Key)
		}
		return true
	}))
	return keys
}

// node is a server with helper methods for the tests.
type node struct {
	*server.Server
	t       testing.TB
	config  server.Config
	objects *view
	files   int
}

// configOf archives only when a test asks, and has a window of zero.
func configOf(t testing.TB, objects *view) server.Config {
	c := server.DefaultConfig()
	c.Node.NodeID, c.Node.DataDir, c.Node.RaftAddr, c.Node.ClockSettle = "a", filepath.Join(t.TempDir(), "data"), simtime.FreeAddr(t), 0
	hostnet.Set(&c, simtime.Network(t))
	c.Node.Surroundings.Listen, c.Node.Surroundings.Dial = simtime.RaftNetwork(t)
	c.HTTPAddr, c.Objects, c.Logger = "", objects, slog.New(slog.DiscardHandler)
	c.Archive.Interval, c.ArchiveWindow, c.FileCleaner.Retention, c.FileCleaner.Interval = time.Hour, 0, 0, time.Hour
	return c
}

func launch(t testing.TB, c server.Config) *node {
	t.Helper()
	s, err := server.Start(t.Context(), c)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return &node{Server: s, t: t, config: c, objects: c.Objects.(*view)}
}

func start(t testing.TB, c server.Config) *node {
	t.Helper()
	n := launch(t, c)
	n.awaitReady()
	return n
}

func (n *node) awaitReady() {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Minute)
	defer cancel()
	require.NoError(n.t, n.WaitReady(ctx))
}

// startOwner starts a new cluster with a topic and a base.
func startOwner(t testing.TB, objects *view, changes ...func(*server.Config)) *node {
	t.Helper()
	c := configOf(t, objects)
	for _, change := range changes {
		change(&c)
	}
	c.Registry = prometheus.NewRegistry()
	n := start(t, c)
	n.awaitFirstCleaning()
	n.config.Registry = nil // a restart registers the metrics again
	n.createTopic()
	n.mustRun("archiver")
	return n
}

// awaitFirstCleaning waits for the cycle that the file cleaner of a new leader runs automatically. A late cycle would raise the floor in
// the middle of a test.
func (n *node) awaitFirstCleaning() {
	eventually(n.t, func() bool {
		families, err := n.config.Registry.Gather()
		for _, family := range families {
			if family.GetName() == "cpnode_file_cleaner_cycle_duration_seconds" {
				return err == nil && family.GetMetric()[0].GetHistogram().GetSampleCount() > 0
			}
		}
		return false
	}, "the file cleaner's first cycle")
}

func (n *node) createTopic() {
	_, err := n.Plane().CreateTopics(n.t.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: orders, TopicName: "orders", NumPartitions: 1}}})
	require.NoError(n.t, err)
}

func (n *node) id() string { return n.Node().Status().ClusterID }

func (n *node) state() store.ArchiveState { return n.Node().Lineage().Archive }

// write uploads and commits an object of one record, with a key like a broker's.
func (n *node) write() (key string, err error) {
	n.files++
	key = fmt.Sprintf("%s/%013d-%016x/%010d", n.id(), time.Now().UnixMilli(), 1, n.files)
	if err := n.objects.Store.Put(n.t.Context(), key, bytes.NewReader(record), recordBytes); err != nil {
		return "", err
	}
	_, err = n.Plane().CommitFile(n.t.Context(), &ops.CommitFileRequest{
		ObjectKey: key, Format: 1, UploaderBrokerID: 1, FileSize: recordBytes,
		Batches: []ops.CommitBatch{ops.PlainBatch(orders, 0, 1).At(0, recordBytes).Stamped(time.Now().UnixMilli())},
	})
	return key, err
}

func (n *node) mustWrite() string {
	n.t.Helper()
	key, err := n.write()
	require.NoError(n.t, err)
	return key
}

// deleteRecords marks every file for deletion, in an earlier millisecond than any later call.
func (n *node) deleteRecords() {
	n.t.Helper()
	_, err := n.Plane().DeleteRecords(n.t.Context(), &ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: orders, Offset: -1}}})
	require.NoError(n.t, err)
	n.nextMillisecond()
}

func (n *node) nextMillisecond() {
	for now := time.Now().UnixMilli(); time.Now().UnixMilli() == now; {
		time.Sleep(100 * time.Microsecond)
	}
}

// highWatermark does not count the offset gaps of restores.
func (n *node) highWatermark() int64 {
	n.t.Helper()
	info, err := n.Plane().GetLeaderEpochs(n.t.Context(), &api.GetLeaderEpochsRequest{Requests: []ops.LogRef{{TopicID: orders}}})
	require.NoError(n.t, err)
	log := info.Responses[0]
	return log.HighWatermark - log.LeaderEpochs.GapOffsets(0, log.HighWatermark)
}

func (n *node) meta() store.Meta {
	n.t.Helper()
	meta, err := n.Node().Committed(n.t.Context())
	require.NoError(n.t, err)
	return meta
}

func (n *node) run(worker string) error {
	response, err := n.Plane().RunWorker(n.t.Context(), &api.RunWorkerRequest{Worker: worker})
	if err == nil && response.Error != ops.None {
		return errors.New(response.Message)
	}
	return err
}

func (n *node) mustRun(worker string) {
	n.t.Helper()
	require.NoError(n.t, n.run(worker))
}

func (n *node) status() api.ArchiveStatus {
	n.t.Helper()
	status, err := n.Plane().ClusterStatus(n.t.Context(), &api.ClusterStatusRequest{})
	require.NoError(n.t, err)
	return status.Archive
}

func (n *node) claim() error {
	_, err := n.Plane().ArchiveClaim(n.t.Context(), &api.ArchiveClaimRequest{})
	return err
}

// forceClaim also ends an owner that is running.
func (n *node) forceClaim() error {
	_, err := n.Plane().ArchiveClaim(n.t.Context(), &api.ArchiveClaimRequest{Force: true})
	return err
}

func (n *node) exists(key string) bool {
	_, err := n.objects.Stat(n.t.Context(), key)
	return err == nil
}

func replay(t testing.TB, from archive.Source) (archive.Point, error) {
	return archive.Replay(t.Context(), from, filepath.Join(t.TempDir(), "state.db"))
}

// restore returns the configuration of the restored node.
func restore(t testing.TB, objects *view, o archive.RestoreOptions) (server.Config, archive.Point, error) {
	c := configOf(t, objects)
	o.Objects = objects
	_, point, err := archive.Restore(t.Context(), o, c.Node.DataDir, raftnode.Peer{ID: "a", Addr: c.Node.RaftAddr})
	return c, point, err
}

func startRestored(t testing.TB, objects *view, o archive.RestoreOptions) *node {
	t.Helper()
	c, _, err := restore(t, objects, o)
	require.NoError(t, err)
	return start(t, c)
}

func eventually(t testing.TB, holds func() bool, what string) {
	t.Helper()
	require.Eventually(t, holds, 30*time.Second, 2*time.Millisecond, what)
}

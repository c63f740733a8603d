package offsetsfeed

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/worker"
)

var feedID, ordersID = store.TopicID{1}, store.TopicID{2}

const nowMs = 1_800_000_000_000

// world is a state without Raft, with the topic orders, and a feed whose cycles the test runs.
type world struct {
	*testing.T
	state    *store.Store
	bucket   *countedBucket
	settings ops.Settings
	feed     *Feed
	watcher  func([]store.GroupChange)
	index    uint64
	lastID   uint64

	// intercept, if not nil, replaces the next commit.
	intercept func(*ops.CommitFileRequest) error
	appended  []string // the records since the last call of cycle
	reads     int      // transactions of the feed
	commits   int
}

type countedBucket struct {
	objectstore.Store
	puts, gets atomic.Int64
	down       bool
}

func (b *countedBucket) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	b.puts.Add(1)
	if b.down {
		return io.ErrUnexpectedEOF
	}
	return b.Store.Put(ctx, key, body, size)
}

func (b *countedBucket) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	b.gets.Add(1)
	if b.down {
		return nil, io.ErrUnexpectedEOF
	}
	return b.Store.Get(ctx, key)
}

func newWorld(t *testing.T) *world {
	state, err := store.Open(filepath.Join(t.TempDir(), "state.db"), store.Options{Sync: store.SyncNever})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, state.Close()) })
	w := &world{T: t, state: state, bucket: &countedBucket{Store: objectstore.NewMemory(nil)}, settings: ops.DefaultSettings()}
	w.settings.InlineBytes = ops.DefaultInlineBytes
	w.update(func(tx *store.WriteTx) error {
		tx.SetFeatureLevel(ops.FeatureLevel)
		return nil
	})
	w.createTopic(ordersID, "orders", 1, nil)
	w.newLeader()
	return w
}

// newLeader replaces the feed with a new feed that has no session.
func (w *world) newLeader() {
	w.watcher = nil
	w.feed = New(Config{
		State: func(fn func(*store.ReadTx) error) error {
			w.reads++
			return w.state.View(fn)
		},
		WatchGroups: func(changed func([]store.GroupChange)) func() {
			w.watcher = changed
			return func() { w.watcher = nil }
		},
		Commit: func(_ context.Context, r *ops.CommitFileRequest) (*ops.CommitFileResponse, error) {
			if intercept := w.intercept; intercept != nil {
				w.intercept = nil
				if err := intercept(r); err != nil {
					return nil, err
				}
			}
			return w.commitFile(r)
		},
		ReadOnly: func() error { return nil },
		Objects:  w.bucket, Prefix: func() string { return fmt.Sprintf("%032d/", 0) },
		Settings: w.settings, InlineMaxBytes: 64 << 10,
	}, worker.Deps{})
}

func (w *world) update(fn func(*store.WriteTx) error) {
	var changed []store.GroupChange
	require.NoError(w, w.state.Update(func(tx *store.WriteTx) error {
		require.NoError(w, fn(tx))
		changed = tx.ChangedGroups()
		w.index++
		return tx.SetApplied(w.index, 1)
	}))
	if w.watcher != nil {
		w.watcher(changed)
	}
}

func (w *world) run(r ops.Write) (any, error) {
	require.NoError(w, r.Validate(w.settings.Limits))
	out, err := ops.Run(r, w.settings, w.state.View, func() int64 { return nowMs }, func(cmd ops.Command) (result any, _ error) {
		w.update(func(tx *store.WriteTx) (err error) {
			result, err = cmd.Apply(tx, nowMs)
			return err
		})
		return result, nil
	})
	return out.Answer, err
}

func (w *world) do(r ops.Write) any {
	response, err := w.run(r)
	require.NoError(w, err)
	return response
}

func (w *world) createTopic(id store.TopicID, name string, partitions int32, config map[string]string) {
	topic := ops.CreateTopic{TopicID: id, TopicName: name, NumPartitions: partitions, Config: config}
	created := w.do(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}}).(*ops.CreateTopicsResponse).Topics[0]
	require.Equal(w, ops.None, created.Error, created.Message)
}

func (w *world) createFeed(partitions int32) {
	w.createTopic(feedID, topicname.Offsets, partitions, nil)
}

// commitFile also notes the records, as Kafka's clients would decode them.
func (w *world) commitFile(r *ops.CommitFileRequest) (*ops.CommitFileResponse, error) {
	require.True(w, ops.IsBrokerKey(r.ObjectKey), r.ObjectKey)
	response, err := w.run(r)
	if err != nil {
		return nil, err
	}
	w.commits++
	content := []byte(r.Bytes)
	if len(content) == 0 {
		content, err = objectstore.GetRange(w.Context(), w.bucket.Store, r.ObjectKey, 0, r.FileSize)
		require.NoError(w, err)
	}
	var walker recordbatch.Walker
	for _, b := range r.Batches {
		batch := recordbatch.Batch(content[b.ByteOffset:][:b.ByteSize])
		require.NoError(w, recordbatch.CheckRow(batch, b.LastOffset+1))
		require.NoError(w, walker.Each(batch, 0, func(e *recordbatch.Entry) bool {
			w.appended = append(w.appended, w.describe(e))
			return true
		}))
	}
	return response.(*ops.CommitFileResponse), nil
}

// describe returns "group topic/partition=offset" or "group=generation", with "-" as the value of a tombstone.
func (w *world) describe(e *recordbatch.Entry) string {
	k, ok := decodeKey(e.Key)
	require.True(w, ok)
	name := k.group
	if k.topic != "" {
		name = fmt.Sprintf("%s %s/%d", k.group, k.topic, k.partition)
	}
	var offset kmsg.OffsetCommitValue
	var group kmsg.GroupMetadataValue
	switch {
	case e.Tombstone:
		return name + "=-"
	case k.topic == "":
		require.NoError(w, group.ReadFrom(e.Value))
		return fmt.Sprint(name, "=", group.Generation)
	}
	require.NoError(w, offset.ReadFrom(e.Value))
	return fmt.Sprint(name, "=", offset.Offset)
}

// cycle returns the records that have been appended since the previous call.
func (w *world) cycle() []string {
	w.Helper()
	require.NoError(w, w.feed.update(w.Context()))
	appended := w.appended
	w.appended = nil
	return appended
}

// changeGroup creates the group if it is missing.
func (w *world) changeGroup(name string, change func(*store.WriteTx, *store.Group) error) {
	w.update(func(tx *store.WriteTx) error {
		g, exists, err := tx.Group(name)
		require.NoError(w, err)
		if !exists {
			w.lastID++
			g.ID = w.lastID
			require.NoError(w, tx.PutGroup(name, g))
		}
		return change(tx, &g)
	})
}

// commit stores the offsets of the partitions from 0 on.
func (w *world) commit(group string, topic store.TopicID, offsets ...int64) {
	w.changeGroup(group, func(tx *store.WriteTx, g *store.Group) error {
		for p, offset := range offsets {
			require.NoError(w, tx.PutGroupOffset(g.ID, store.LogKey{Topic: topic, Partition: int32(p)}, store.GroupOffset{Offset: offset}))
		}
		return nil
	})
}

func (w *world) deleteOffset(group string, partition int32) {
	w.changeGroup(group, func(tx *store.WriteTx, g *store.Group) error {
		return tx.DropGroupOffset(g.ID, store.LogKey{Topic: ordersID, Partition: partition})
	})
}

func (w *world) putGroup(name string, row store.Group) {
	w.changeGroup(name, func(tx *store.WriteTx, g *store.Group) error {
		row.ID = g.ID
		return tx.PutGroup(name, row)
	})
}

// deleteGroup is for a group without offsets.
func (w *world) deleteGroup(name string) {
	w.changeGroup(name, func(tx *store.WriteTx, g *store.Group) error { return tx.DropGroup(name, *g) })
}

package glue

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/fakeglue"
	"github.com/cpnode/cpnode/worker"
)

const (
	storeURL = "s3://lake/tables"
	metadata = `{"current-schema-id": 1, "schemas": [{"schema-id": 1, "fields": [{"id": 1, "name": "total", "type": "long"}]}]}`
)

// leader is a state file with a publisher, which uses the AWS SDK against a fake. Tests change the rows directly.
type leader struct {
	*testing.T
	id       string
	state    *store.Store
	glue     *fakeglue.Glue
	database string
	storeURL string
	metadata atomic.Pointer[string] // nil makes the object store fail
	entries  atomic.Int64
	stop     func()
	running  *Publisher
}

func simulate(t *testing.T, test func(*leader)) {
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	synctest.Test(t, func(t *testing.T) { test(newLeader(t, "first", fakeglue.New())) })
}

func newLeader(t *testing.T, id string, glue *fakeglue.Glue) *leader {
	state, err := store.Open(filepath.Join(t.TempDir(), "state.db"), store.Options{Sync: store.SyncNever})
	require.NoError(t, err)
	l := &leader{T: t, id: id, state: state, glue: glue, database: fakeglue.Database, storeURL: storeURL, stop: func() {}}
	l.metadata.Store(new(metadata))
	l.update(func(tx *store.WriteTx) error {
		tx.SetFeatureLevel(ops.FeatureLevel)
		return nil
	})
	t.Cleanup(func() {
		l.stop()
		require.NoError(t, state.Close())
	})
	return l
}

// restore returns a cluster with the rows that l has now, and a later leader epoch.
func (l *leader) restore(id string, lineage store.Lineage) *leader {
	restored := newLeader(l.T, id, l.glue)
	lineage.LeaderEpoch = 7
	restored.update(func(tx *store.WriteTx) error {
		for _, t := range l.tables() {
			require.NoError(l, tx.PutTable(t.id, t.Table))
		}
		return tx.SetLineage(lineage)
	})
	return restored
}

var tookOver = store.Lineage{Archive: store.ArchiveOwned, Claim: 2, Inherits: true}

// start begins a new term.
func (l *leader) start() {
	l.stop()
	view := func(_ context.Context, fn func(*store.ReadTx) error) error { return l.state.View(fn) }
	config := Config{
		StoreURL: l.storeURL, View: view, ViewCurrent: view, Propose: l.propose, ReadMetadata: l.readMetadata,
		ClusterID: func() string { return l.id }, CheckSoleCopy: func() error { return nil },
		Deps: worker.Deps{Logger: slog.New(slog.DiscardHandler)},
	}
	if l.database != "" {
		settings := Settings{Database: l.database, Region: "eu-west-1", Endpoint: "http://127.0.0.1:1", Transport: l.glue}
		catalog, err := NewAWS(l.Context(), settings)
		require.NoError(l, err)
		config.Catalog = catalog
		config.Target = catalog.Target()
	}
	publisher := NewPublisher(config)
	l.running = publisher
	ctx, cancel := context.WithCancel(l.Context())
	var running sync.WaitGroup
	running.Go(func() { publisher.Run(ctx) })
	l.stop = func() {
		cancel()
		running.Wait()
	}
}

func (l *leader) readMetadata(context.Context, *ops.TableInfo) ([]byte, error) {
	if content := l.metadata.Load(); content != nil {
		return []byte(*content), nil
	}
	return nil, context.DeadlineExceeded
}

func (l *leader) propose(_ context.Context, r *ops.RecordTableGlue) error {
	l.update(func(tx *store.WriteTx) error {
		command, err := r.Begin(ops.DefaultSettings()).Next(&tx.ReadTx, time.Now().UnixMilli())
		if command != nil && err == nil {
			l.entries.Add(1)
			_, err = command.Apply(tx, time.Now().UnixMilli())
		}
		return err
	})
	return nil
}

func (l *leader) update(change func(*store.WriteTx) error) {
	require.NoError(l, l.state.Update(func(tx *store.WriteTx) error {
		if err := change(tx); err != nil {
			return err
		}
		return tx.SetApplied(tx.Meta().AppliedIndex+1, 1)
	}))
}

func (l *leader) tables() (all []*table) {
	require.NoError(l, l.state.View(func(tx *store.ReadTx) (err error) {
		all, err = readTables(tx)
		return err
	}))
	return all
}

func idOf(number int) store.TableID { return store.TableID{1, byte(number >> 8), byte(number)} }

func (l *leader) table(number int) (t *table) {
	require.NoError(l, l.state.View(func(tx *store.ReadTx) (err error) {
		t, err = readTable(tx, idOf(number))
		return err
	}))
	return t
}

func (l *leader) change(number int, change func(*store.Table)) {
	l.update(func(tx *store.WriteTx) error {
		t, _, err := tx.Table(idOf(number))
		require.NoError(l, err)
		change(&t)
		return tx.PutTable(idOf(number), t)
	})
}

func (l *leader) create(number int, name string) {
	folder := fmt.Sprint(name, "-", number)
	l.change(number, func(t *store.Table) {
		*t = store.Table{Name: name, TopicID: idOf(number), Folder: folder, Location: l.storeURL + "/" + folder}
		commit(t)
	})
}

func commit(t *store.Table) {
	t.Version++
	t.Metadata = fmt.Sprintf("metadata/%d.json", t.Version)
	t.CommittedAt = time.Now().UnixMilli()
	if t.Glue.Name != "" && t.Glue.BehindSince == 0 {
		t.Glue.BehindSince = t.CommittedAt
	}
}

func erase(t *store.Table) {
	commit(t)
	t.Erased++
}

func drop(t *store.Table) { t.PurgeAt = 1 }

// await polls on simulated time.
func (l *leader) await(limit time.Duration, what string, holds func() bool) {
	l.Helper()
	for deadline := time.Now().Add(limit); !holds(); time.Sleep(100 * time.Millisecond) {
		require.True(l, time.Now().Before(deadline), "waited in vain for %s", what)
	}
}

func (l *leader) isCurrent(t *table) bool {
	return l.glue.Table(t.Name).Pointer() == t.pointer() && t.Glue.Version == t.Version && t.Glue.Name == t.Name && t.Glue.Problem == ""
}

func (l *leader) awaitCurrent(number int) {
	l.Helper()
	l.await(20*time.Second, "the pointer", func() bool { return l.isCurrent(l.table(number)) })
}

func (l *leader) awaitProblem(number int, text string) {
	l.Helper()
	l.await(time.Minute, "a problem", func() bool { return l.table(number).Glue.Problem != "" })
	require.Contains(l, l.table(number).Glue.Problem, text)
}

func (l *leader) awaitNames(names ...string) {
	l.Helper()
	l.await(20*time.Second, fmt.Sprint("the names ", names), func() bool { return fmt.Sprint(l.glue.Names()) == fmt.Sprint(names) })
}

// publish starts a term, and publishes the table orders with the number 1.
func (l *leader) publish() {
	l.Helper()
	l.create(1, "orders")
	l.start()
	l.awaitCurrent(1)
}

package server_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/scrub"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/tables"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// readOnlyCopy is a mirror's copy that fails its test if a node tries to change it. beforeGet may be set to delay or fail downloads.
type readOnlyCopy struct {
	objectstore.Store
	beforeGet atomic.Pointer[func(key string) error]
}

func newReadOnlyCopy(t *testbed.Bed, copied objectstore.Store) *readOnlyCopy {
	return &readOnlyCopy{Store: objectstore.Intercept(copied, func(_ context.Context, kind objectstore.Request, do func() error) error {
		if kind == objectstore.RequestPut || kind == objectstore.RequestDelete {
			t.Errorf("a node has sent a %s request to the copy", kind)
		}
		return do()
	})}
}

func (c *readOnlyCopy) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if before := c.beforeGet.Load(); before != nil {
		if err := (*before)(key); err != nil {
			return nil, err
		}
	}
	return c.Store.Get(ctx, key)
}

// mirroredNode is a damagedNode without a scrub, whose records "first", "second" and "third" are in its copy and not in its cache.
type mirroredNode struct {
	*damagedNode
	copied objectstore.Store
	access *readOnlyCopy
}

func startMirroredNode(t *testbed.Bed) *mirroredNode {
	n := &mirroredNode{damagedNode: startDamagedNode(t, 0), copied: objectstore.NewMemory(time.Now)}
	for _, value := range []string{"first", "second", "third"} {
		produce(t, n.Server, value)
	}
	_, err := runWorker(t, n.Server, "archiver")
	require.NoError(t, err)
	_, err = archive.Mirror(t.Context(), archive.MirrorConfig{
		Source: n.cluster.Place.Objects, Target: n.copied, Once: true, ScratchDir: t.TempDir(),
		Window: time.Hour, Interval: time.Second, TableFiles: tables.EachSizedFile,
	})
	require.NoError(t, err)
	n.access = newReadOnlyCopy(t, n.copied)
	n.config.RepairCopy = n.access
	n.config.AuditLogFile = filepath.Join(t.TempDir(), "audit.log")
	n.restart()
	return n
}

// keyOf returns the key of the object that has a value, and leaves the object intact.
func (n *damagedNode) keyOf(value string) string {
	key := n.spoil(value)
	n.spoil(string(value[0]^1) + value[1:])
	return key
}

func (n *damagedNode) delete(key string) {
	require.NoError(n, n.cluster.Place.Objects.Delete(n.Context(), []string{key})[0])
}

func (n *damagedNode) deleteRecords() {
	topic, err := n.Plane().DescribeTopic(n.Context(), &ops.DescribeTopicRequest{TopicName: "orders"})
	require.NoError(n, err)
	_, err = n.Plane().DeleteRecords(n.Context(), &ops.DeleteRecordsRequest{
		Requests: []ops.DeleteRecords{{TopicID: topic.TopicID, Offset: -1}},
	})
	require.NoError(n, err)
}

func (n *damagedNode) report(key string) {
	_, err := n.Plane().ReportObjects(n.Context(), &api.ReportObjectsRequest{ObjectKeys: []string{key}})
	require.NoError(n, err)
}

func (n *damagedNode) awaitLost(count int) (lost []api.Damage) {
	n.Eventually("the length of the list", func() bool {
		lost = n.status().Objects.Lost
		return len(lost) == count
	})
	return lost
}

// consumeWithRetries returns the first values of orders. It continues after storage errors, as Kafka's consumers do.
func consumeWithRetries(t *testbed.Bed, addr string, count int) (values []string) {
	consumer := t.Kafka(addr, kgo.ConsumeTopics("orders"))
	for len(values) < count {
		consumer.PollFetches(t.Context()).EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
		require.NoError(t, t.Context().Err())
	}
	return values
}

func TestAFetchOnAStatelessBrokerHasItsObjectsRepaired(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startMirroredNode(t)
		n.config.KafkaAddr = ""
		missing := n.keyOf("third")
		corrupt := n.spoil("second")
		n.delete(missing)
		brokerConfig := n.config
		n.restart()
		brokerConfig.KafkaAddr = t.FreeAddr()
		brokerConfig.AuditLogFile = ""
		broker := t.StartReadyBroker(t.BrokerConfig(brokerConfig, n.Server))

		require.Equal(t, []string{"first", "second", "third"}, consumeWithRetries(t, broker.Addresses().Kafka.Advertised, 3))
		t.Eventually("two repairs", func() bool { return len(n.status().Objects.Repairs) == 2 })
		objects := n.status().Objects
		require.Empty(t, objects.Lost)
		require.Empty(t, objects.CopyProblem)
		require.Equal(t, missing+" is missing (topic orders, partition 0, offsets 2 to 2)", objects.Repairs[0].Damage.String())
		require.Equal(t, corrupt, objects.Repairs[1].Damage.ObjectKey)
		t.Eventually("the audit log's events", func() bool {
			log, _ := os.ReadFile(n.config.AuditLogFile)
			return bytes.Count(log, []byte(`"action":"repair-object"`)) == 2
		})
	})
}

// The message of a restore that stops for a missing object promises this repair.
func TestAClusterThatWasRestoredWithoutAnObjectRepairsItFromTheCopy(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startMirroredNode(t)
		missing := n.keyOf("second")
		require.NoError(t, n.Close())
		n.delete(missing)
		n.config.Node.DataDir = t.TempDir()
		n.config.Node.RaftAddr = t.FreeAddr()
		options := archive.RestoreOptions{Objects: n.cluster.Place.Objects}
		self := raftnode.Peer{ID: n.config.Node.NodeID, Addr: n.config.Node.RaftAddr}
		_, _, err := archive.Restore(t.Context(), options, n.config.Node.DataDir, self)
		require.NoError(t, err)
		n.Server = t.StartReadyNode(n.config)

		require.Equal(t, []string{"first", "second", "third"}, consumeWithRetries(t, n.Addresses().Kafka.Advertised, 3))
		t.Eventually("the repair", func() bool { return len(n.status().Objects.Repairs) == 1 })
	})
}

func TestAMergeListsAnObjectUntilItsRecordsAreDeleted(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startDamagedNode(t, 0)
		for _, value := range []string{"first", "second", "third"} {
			produce(t, n.Server, value)
		}
		key := n.spoil("second")
		for range 200 { // enough objects for a merge
			produce(t, n.Server, "later")
		}
		totals, err := runWorker(t, n.Server, "merger")
		require.NoError(t, err)
		require.EqualValues(t, 1, totals["batches_damaged"])
		require.Equal(t, "topic orders, partition 0, offsets 1 to 1", n.awaitLost(1)[0].Affected())
		_, metrics := t.Get(testbed.URL(n.Server) + "/metrics")
		require.Contains(t, metrics, "cpnode_repairer_lost_objects 1")
		require.Contains(t, metrics, `{affected="topic orders, partition 0, offsets 1 to 1",key="`+key+`",kind="damaged"} 1`)

		time.Sleep(3 * time.Second) // until the list is saved
		n.restart()
		require.Equal(t, key, n.awaitLost(1)[0].ObjectKey)
		n.deleteRecords()
		time.Sleep(time.Minute)
		n.awaitLost(0)
	})
}

func TestAReportOfAnIntactOrUnknownObjectListsNothing(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startMirroredNode(t)
		n.report(n.keyOf("first"))
		n.report("no/such/object")
		n.report("cpnode-archive/tables/no-such-table/data/a.parquet")
		missing := n.keyOf("third")
		n.delete(missing)
		n.report(missing)
		t.Eventually("the last report", func() bool { return len(n.status().Objects.Repairs) > 0 })
		require.Len(t, n.status().Objects.Repairs, 1)
		require.Empty(t, n.status().Objects.Lost)
	})
}

func TestARepairWaitsForAnIntactCopy(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startMirroredNode(t)
		key := n.keyOf("second")
		stored, err := n.copied.Stat(t.Context(), key)
		require.NoError(t, err)
		intact, err := objectstore.GetRange(t.Context(), n.copied, key, 0, stored.Size)
		require.NoError(t, err)
		putCopy := func(content []byte) {
			require.NoError(t, n.copied.Put(t.Context(), key, bytes.NewReader(content), stored.Size))
		}
		putCopy(bytes.Replace(intact, []byte("second"), []byte("sekond"), 1))
		n.delete(key)
		n.report(key)
		t.Eventually("the obstacle", func() bool { return strings.HasPrefix(n.awaitLost(1)[0].Obstacle, "its copy is damaged") })
		_, err = n.cluster.Place.Objects.Stat(t.Context(), key)
		require.ErrorIs(t, err, objectstore.ErrNotFound)

		putCopy(intact)
		n.awaitLost(0)
		require.Equal(t, []string{"first", "second", "third"}, n.readThrough("third"))
	})
}

func TestARepairDoesNotRecreateADeletedObject(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startMirroredNode(t)
		key := n.keyOf("second")
		var isDownloaded atomic.Bool
		n.access.beforeGet.Store(new(func(requested string) error {
			if requested == key {
				n.deleteRecords()
				isDownloaded.Store(true)
			}
			return nil
		}))
		n.delete(key)
		n.report(key)
		t.Eventually("the download from the copy", isDownloaded.Load)
		t.Never("the object", 10*time.Second, func() bool {
			_, err := n.cluster.Place.Objects.Stat(t.Context(), key)
			return err == nil
		})
		require.Equal(t, api.ObjectsStatus{HasCopy: true}, n.status().Objects)
	})
}

func TestTheStatusReportsACopyOfAnotherCluster(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.RepairCopy = startMirroredNode(t).access
		n := &damagedNode{Bed: t, Server: t.StartReadyNode(c)}
		t.Eventually("the finding", func() bool {
			findings := n.status().Findings()
			return len(findings) > 0 && strings.Contains(findings[0].Cause, "not a mirror's copy of this cluster")
		})
	})
}

// moveObjects moves the objects with a matching key to another store, where their keys get a prefix. It returns their number.
func moveObjects(t *testbed.Bed, from, to objectstore.Store, prefix string, matches func(key string) bool) int {
	var objects []objectstore.Object
	require.NoError(t, from.List(t.Context(), "", "", func(o objectstore.Object) bool {
		if matches(o.Key) {
			objects = append(objects, o)
		}
		return true
	}))
	for _, o := range objects {
		content, err := objectstore.GetRange(t.Context(), from, o.Key, 0, o.Size)
		require.NoError(t, err)
		require.NoError(t, to.Put(t.Context(), prefix+o.Key, bytes.NewReader(content), o.Size))
		require.NoError(t, from.Delete(t.Context(), []string{o.Key})[0])
	}
	return len(objects)
}

func TestLostFilesOfATableAreRepairedAndLeaveItsDescription(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		copied := objectstore.NewMemory(time.Now)
		n := startTableNode(t, func(c *server.Config) { c.RepairCopy = newReadOnlyCopy(t, copied) })
		n.commit("one")
		n.commit("two")
		// A lost manifest hides the lost data files, so those are found only after its repair.
		moveObjects(t, n.store.Objects, copied, walk.TablesPrefix, func(key string) bool { return !strings.Contains(key, ".json") })
		n.findDamage()

		t.Eventually("the repairs", func() bool {
			damage, err := n.store.Check(t.Context(), &n.await(func(*ops.DescribeTableResponse) bool { return true }).TableInfo)
			return err == nil && len(damage) == 0
		})
		n.await(func(table *ops.DescribeTableResponse) bool { return table.Damage == "" })
		require.ElementsMatch(t, []any{"one", "two"}, column(n.rows(), "value"))
		status, err := n.Plane().ClusterStatus(t.Context(), &api.ClusterStatusRequest{})
		require.NoError(t, err)
		require.Equal(t, "orders", status.Objects.Repairs[0].Damage.Table)
	})
}

func TestTheScrubHasMoreObjectsRepairedThanTheListHolds(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		const period = time.Minute
		n := startDamagedNode(t, period)
		for range 120 {
			produce(t, n.Server, "record")
		}
		copied := objectstore.NewMemory(time.Now)
		require.Equal(t, 120, moveObjects(t, n.cluster.Place.Objects, copied, "", ops.IsBrokerKey))
		time.Sleep(period)
		require.Len(t, n.status().Objects.Lost, 100)
		require.Equal(t, "more than 100 objects cannot be read", n.status().Findings()[0].Title)

		n.config.RepairCopy = newReadOnlyCopy(t, copied)
		n.restart()
		time.Sleep(period)
		require.Empty(t, n.status().Objects.Lost)
		require.False(t, n.status().Objects.HasMore)
		survey := scrub.Survey{Cluster: n.cluster, ClusterID: n.status().ClusterID, ReadsAll: true}
		findings, err := survey.RunOnObjects(t.Context())
		require.NoError(t, err)
		require.Empty(t, findings)
	})
}

// awaitStatus waits for a status that meets a condition. It is more patient than the test bed, because the leader takes up to a second to
// confirm that an object is corrupt.
func (n *damagedNode) awaitStatus(what string, holds func(*api.ClusterStatusResponse) bool) {
	for deadline := time.Now().Add(15 * time.Minute); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		status, err := n.Plane().ClusterStatus(n.T.Context(), &api.ClusterStatusRequest{})
		require.NoError(n, err)
		if holds(status) {
			return
		}
	}
	require.FailNow(n, "waited in vain for "+what)
}

func hasOverflowed(s *api.ClusterStatusResponse) bool { return s.Objects.HasMore }

func reportsNoLoss(s *api.ClusterStatusResponse) bool {
	return !slices.ContainsFunc(s.Findings(), func(f api.Finding) bool { return f.Code == "objects_lost" })
}

// requireCopied requires that a store has every object of copied, whose keys have a prefix there.
func requireCopied(t *testbed.Bed, objects, copied objectstore.Store, prefix string) {
	ctx := t.T.Context()
	require.NoError(t, copied.List(ctx, "", "", func(o objectstore.Object) bool {
		want, err := objectstore.GetRange(ctx, copied, o.Key, 0, o.Size)
		require.NoError(t, err)
		got, err := objectstore.GetRange(ctx, objects, strings.TrimPrefix(o.Key, prefix), 0, o.Size)
		require.NoError(t, err)
		require.True(t, bytes.Equal(want, got), o.Key)
		return true
	}))
}

// overflowList makes the list overflow with the given objects, whose intact copies are in copied. It then gives the next leader that copy,
// and requires that the status reports a loss until all objects are repaired.
func (n *damagedNode) overflowList(keys []string, copied objectstore.Store) {
	for _, key := range keys {
		n.report(key)
	}
	n.awaitStatus("the overflow", hasOverflowed)
	time.Sleep(20 * time.Second) // the leader examines the remaining reports, and saves its checkpoint

	n.config.RepairCopy = newReadOnlyCopy(n.Bed, copied)
	n.restart()
	n.awaitStatus("the checkpoint", hasOverflowed)
	n.awaitStatus("the repairs", reportsNoLoss)
	requireCopied(n.Bed, n.cluster.Place.Objects, copied, "")
}

// zeroObjects overwrites the objects with a matching key with zeros, after copying them to another store under a prefix. It returns their
// keys with that prefix.
func zeroObjects(t *testbed.Bed, objects, copied objectstore.Store, prefix string, matches func(key string) bool) (keys []string) {
	moveObjects(t, objects, copied, prefix, matches)
	require.NoError(t, copied.List(t.Context(), "", "", func(o objectstore.Object) bool {
		keys = append(keys, o.Key)
		require.NoError(t, objects.Put(t.Context(), strings.TrimPrefix(o.Key, prefix), bytes.NewReader(make([]byte, o.Size)), o.Size))
		return true
	}))
	return keys
}

func startNodeWithObjects(t *testbed.Bed, count int) *damagedNode {
	n := startDamagedNode(t, 0)
	n.config.DisabledWorkers = []string{"merger"}
	n.restart()
	for i := range count {
		produce(t, n.Server, fmt.Sprintf("record %03d", i))
	}
	return n
}

func TestTheStatusReportsALossUntilTheObjectsBeyondTheListAreRepaired(t *testing.T) {
	t.Run("missing", func(t *testing.T) {
		testbed.Run(t, func(t *testbed.Bed) {
			n, copied := startNodeWithObjects(t, 150), objectstore.NewMemory(time.Now)
			reported := n.keyOf("record 050")
			moveObjects(t, n.cluster.Place.Objects, copied, "", ops.IsBrokerKey)
			n.overflowList([]string{reported}, copied)
		})
	})
	t.Run("corrupt", func(t *testing.T) {
		testbed.Run(t, func(t *testbed.Bed) {
			n, copied := startNodeWithObjects(t, 120), objectstore.NewMemory(time.Now)
			n.overflowList(zeroObjects(t, n.cluster.Place.Objects, copied, "", ops.IsBrokerKey), copied)
		})
	})
}

func TestTheFilesOfATableBeyondTheListAreRepaired(t *testing.T) {
	if testing.Short() {
		t.Skip("it commits to a table over a hundred times")
	}
	testbed.Run(t, func(t *testbed.Bed) {
		copied := objectstore.NewMemory(time.Now)
		access := newReadOnlyCopy(t, copied)
		var isMounted atomic.Bool
		access.beforeGet.Store(new(func(string) error {
			if !isMounted.Load() {
				return objectstore.ErrNotFound
			}
			return nil
		}))
		table := startTableNode(t, func(c *server.Config) { c.RepairCopy = access })
		for i := range 110 {
			table.commit(fmt.Sprint(i))
		}
		n := &damagedNode{Bed: t, Server: table.Server}
		isData := func(key string) bool { return strings.HasSuffix(key, ".parquet") }
		for _, key := range zeroObjects(t, table.store.Objects, copied, walk.TablesPrefix, isData) {
			n.report(key)
		}
		n.awaitStatus("the overflow", hasOverflowed)
		time.Sleep(20 * time.Second) // the leader examines the remaining reports
		isMounted.Store(true)
		n.awaitStatus("the repairs", reportsNoLoss)
		requireCopied(t, table.store.Objects, copied, walk.TablesPrefix)
	})
}

func TestTheSearchFindsScatteredLossesAfterAnOutage(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startNodeWithObjects(t, 450)
		first, last := n.keyOf("record 000"), n.keyOf("record 449")
		var isDown atomic.Bool
		var readsLeft atomic.Int64
		n.config.Objects = objectstore.Intercept(n.cluster.Place.Objects,
			func(_ context.Context, kind objectstore.Request, do func() error) error {
				if isDown.Load() || (kind == objectstore.RequestGet && readsLeft.Add(-1) == 0) {
					isDown.Store(true)
					return errors.New("the store is down")
				}
				return do()
			})
		n.restart()
		n.delete(first)
		n.delete(last)
		readsLeft.Store(50)
		n.report(first)
		t.Eventually("the outage", isDown.Load)
		time.Sleep(2 * time.Minute)
		isDown.Store(false)
		n.awaitStatus("both objects", func(s *api.ClusterStatusResponse) bool { return len(s.Objects.Lost) == 2 })
	})
}

func TestOneMissingObjectLeadsToTheOthersOfItsAccident(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n, copied := startNodeWithObjects(t, 450), objectstore.NewMemory(time.Now)
		n.config.RepairCopy = newReadOnlyCopy(t, copied)
		n.restart()
		reported := n.keyOf("record 120")
		require.Equal(t, 450, moveObjects(t, n.cluster.Place.Objects, copied, "", ops.IsBrokerKey))
		n.report(reported)
		time.Sleep(5 * time.Second)
		n.restart() // the next leader continues the search
		survey := scrub.Survey{Cluster: n.cluster, ClusterID: n.status().ClusterID}
		findings, err := survey.RunOnObjects(t.Context())
		require.NoError(t, err)
		require.Greater(t, len(findings), 200)
		time.Sleep(30 * time.Second)
		findings, err = survey.RunOnObjects(t.Context())
		require.NoError(t, err)
		require.Empty(t, findings)
		require.Contains(t, fmt.Sprint(n.status().Findings()), "archive repair --read-data")
	})
}

func TestDroppingATableRemovesItsFilesFromTheList(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		table := startTableNode(t, nil)
		committed := table.commit("one")
		n := &damagedNode{Bed: t, Server: table.Server}
		require.NoError(t, table.store.Objects.List(t.Context(), "", "", func(o objectstore.Object) bool {
			if strings.HasSuffix(o.Key, ".parquet") { // it keeps its size, so only reading it shows the corruption
				require.NoError(t, table.store.Objects.Put(t.Context(), o.Key, bytes.NewReader(make([]byte, o.Size)), o.Size))
			}
			return true
		}))
		_, err := n.Plane().CountTableRows(t.Context(), &api.CountTableRowsRequest{
			TableID: committed.TableID, Columns: []string{"value"}, Digests: make([]byte, 32),
		})
		require.ErrorContains(t, err, "cannot be read")
		require.Equal(t, "orders", n.awaitLost(1)[0].Table)
		require.Contains(t, n.status().Findings()[0].Cure, "drop the table")
		require.NotContains(t, n.status().Findings()[0].Cure, "give-up")

		_, err = n.Plane().DropTable(t.Context(), &ops.DropTableRequest{TableID: committed.TableID})
		require.NoError(t, err)
		time.Sleep(time.Minute)
		n.awaitLost(0)
	})
}

package server_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/purger"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables"
	"github.com/cpnode/cpnode/test/framework/tablerows"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// tableNode is a node whose topic orders is a table, in a store of its own.
type tableNode struct {
	*testbed.Bed
	*server.Server
	store tables.Store
}

func startTableNode(t *testbed.Bed, configure func(*server.Config)) *tableNode {
	c := t.NodeConfig()
	dir := t.TempDir()
	c.Tables.StoreURL = "file://" + dir
	c.Kafka.TableMaxLag = 200 * time.Millisecond
	if configure != nil {
		configure(&c)
	}
	objects := t.OpenDirectory(dir)
	n := &tableNode{t, t.StartReadyNode(c), tables.Store{Objects: objects, URL: c.Tables.StoreURL}}
	config := map[string]*string{"table.enable": new("true"), "table.format": new("text")}
	_, err := kadm.NewClient(kafkaClient(t, n.Server)).CreateTopic(t.Context(), 2, -1, config, "orders")
	require.NoError(t, err)
	return n
}

func (n *tableNode) produce(client *kgo.Client, records ...*kgo.Record) {
	for _, r := range records {
		r.Topic = "orders"
	}
	require.NoError(n, client.ProduceSync(n.Context(), records...).FirstErr())
}

func (n *tableNode) await(done func(*ops.DescribeTableResponse) bool) (t *ops.DescribeTableResponse) {
	n.Eventually("the table", func() bool {
		var err error
		t, err = n.Plane().DescribeTable(n.Context(), &ops.DescribeTableRequest{Name: "orders"})
		return err == nil && done(t)
	})
	return t
}

func (n *tableNode) folderOf(t *ops.DescribeTableResponse) *tablerows.Folder {
	return tablerows.Open(n.store.Objects, t.Folder)
}

// rows waits until the table has all committed records.
func (n *tableNode) rows() []tablerows.Row {
	t := n.await(func(t *ops.DescribeTableResponse) bool { return t.Version > 0 && tables.BacklogOf(t).Records == 0 })
	folder := n.folderOf(t)
	table, err := folder.Load(n.Context(), t.Metadata)
	require.NoError(n, err)
	rows, err := folder.Rows(n.Context(), table)
	require.NoError(n, err)
	require.EqualValues(n, len(rows), t.Totals.Rows)
	return rows
}

func column(rows []tablerows.Row, name string) (values []any) {
	for _, row := range rows {
		values = append(values, row[name])
	}
	return values
}

func TestATableHasOnlyCommittedRecords(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		client := kafkaClient(t, n.Server, kgo.TransactionalID("shop"))
		for _, value := range []string{"aborted", "one", "aborted", "two", "open"} {
			require.NoError(t, client.BeginTransaction())
			n.produce(client, &kgo.Record{Key: []byte("k"), Value: []byte(value)})
			if value != "open" {
				require.NoError(t, client.EndTransaction(t.Context(), value != "aborted"))
			}
		}
		require.ElementsMatch(t, []any{"one", "two"}, column(n.rows(), "value"))
	})
}

func TestRowsLieInTheirDaysWhateverTheirTimestamps(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		began := time.Now()
		records := []*kgo.Record{{Timestamp: time.UnixMilli(0)}, {Timestamp: time.UnixMilli(-1)}}
		for range 2000 {
			records = append(records, &kgo.Record{Timestamp: time.Unix(1e9+rand.Int64N(100)*30*86400, 0), Value: []byte("old")})
		}
		n.produce(kafkaClient(t, n.Server), records...)
		rows := n.rows()
		require.Len(t, rows, len(records))
		for _, row := range rows {
			isRecent := row["_timestamp"].(int64) >= began.UnixMilli()*1000
			require.Equal(t, row["value"] == nil, isRecent, "the append time replaces a missing one")
		}
	})
}

func TestATableWaitsForItsRegistryButNotForAnUnknownSchema(t *testing.T) {
	testbed.RunReal(t, func(t *testbed.Bed) {
		var isUp atomic.Bool
		registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case !isUp.Load():
				w.WriteHeader(http.StatusBadGateway)
			case r.URL.Path == "/schemas/ids/1":
				fmt.Fprint(w, `{"schema": "\"long\""}`)
			default:
				w.WriteHeader(http.StatusNotFound)
				fmt.Fprint(w, `{"error_code": 40403, "message": "Schema not found"}`)
			}
		}))
		t.Cleanup(registry.Close)
		n := startTableNode(t, func(c *server.Config) {
			c.Tables.RegistryClientFile = filepath.Join(t.TempDir(), "registry.properties")
			require.NoError(t, os.WriteFile(c.Tables.RegistryClientFile, []byte("schema.registry.url="+registry.URL), 0o600))
		})
		n.produce(kafkaClient(t, n.Server), &kgo.Record{Value: []byte{0, 0, 0, 0, 1, 14}}, &kgo.Record{Value: []byte{0, 0, 0, 0, 2, 14}})
		failing := n.await(func(t *ops.DescribeTableResponse) bool { return t.Problem != "" })
		require.Contains(t, failing.Problem, "HTTP 502")
		require.Zero(t, failing.Totals.Rows)
		isUp.Store(true)
		require.ElementsMatch(t, []any{int64(7), nil}, column(n.rows(), "value"))
		require.EqualValues(t, 1, n.await(func(t *ops.DescribeTableResponse) bool { return t.Problem == "" }).Totals.Undecoded)
	})
}

func TestATableWaitsWhileItsSchemasAreInTheTrash(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, func(c *server.Config) { c.SchemaRegistry.Addr = "127.0.0.1:0" })
		ctx := t.Context()
		registry, err := sr.NewClient(sr.HTTPClient(t.HTTP), sr.URLs("http://"+n.SchemaRegistryAddresses().HTTP.Advertised))
		require.NoError(t, err)
		schema, err := registry.CreateSchema(ctx, "orders-value", sr.Schema{Schema: `"long"`})
		require.NoError(t, err)
		found, err := n.Plane().FindTopics(ctx, &ops.FindTopicsRequest{TopicNames: []string{"_schemas"}})
		require.NoError(t, err)
		topic := found.Topics[0].TopicID
		trash := func(now bool) {
			_, err := n.Plane().TrashTopics(ctx, &ops.TrashTopicsRequest{TopicIDs: []store.TopicID{topic}, Now: now})
			require.NoError(t, err)
		}
		client := kafkaClient(t, n.Server)
		produceAndWait := func(id int, rows int64) {
			n.produce(client, &kgo.Record{Value: []byte{0, 0, 0, 0, byte(id), 14}})
			waiting := n.await(func(t *ops.DescribeTableResponse) bool { return t.Problem != "" || t.Totals.Rows > rows })
			require.Regexp(t, "_schemas, which is in the trash: .* delete [-0-9a-f]{36} --now", waiting.Problem)
		}

		trash(false)
		_, err = registry.Subjects(ctx) // the registry notices the deletion
		require.NoError(t, err)
		produceAndWait(schema.ID, 0)
		_, err = n.Plane().UndeleteTopic(ctx, &ops.UndeleteTopicRequest{TopicID: topic})
		require.NoError(t, err)
		require.Equal(t, []any{int64(7)}, column(n.rows(), "value"))
		n.await(func(t *ops.DescribeTableResponse) bool { return t.Problem == "" })

		trash(false)
		produceAndWait(schema.ID+1, 1)
		trash(true)
		require.ElementsMatch(t, []any{int64(7), nil}, column(n.rows(), "value"))
	})
}

func TestALostFileIsNamedAndNewRowsAreStillCommitted(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		produce(t, n.Server, "one")
		n.rows()
		var lost []string
		require.NoError(t, n.store.Objects.List(t.Context(), "", "", func(o objectstore.Object) bool {
			if filepath.Ext(o.Key) == ".parquet" {
				lost = append(lost, o.Key)
			}
			return true
		}))
		require.NoError(t, errors.Join(n.store.Objects.Delete(t.Context(), lost)...))
		totals, err := runWorker(t, n.Server, "table-sweeper")
		require.NoError(t, err)
		require.EqualValues(t, 1, totals["files_damaged"])
		produce(t, n.Server, "two")
		described := n.await(func(t *ops.DescribeTableResponse) bool { return t.Totals.Rows == 2 })
		require.Contains(t, described.Damage, filepath.Base(lost[0])+" is lost")
	})
}

func TestATableNeedsThePermissionsOfItsTopic(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		auditLog := filepath.Join(t.TempDir(), "audit.log")
		n := startTableNode(t, func(c *server.Config) { c.AuditLogFile = auditLog })
		id := n.await(func(t *ops.DescribeTableResponse) bool { return t.Version > 0 }).TableID
		ctx := t.Context()
		const password = "bob"
		allow(t, n.Server, "ada")
		_, err := n.Plane().PutUser(ctx, &ops.PutUserRequest{Name: "ada", Role: ops.RoleAdmin})
		require.NoError(t, err)
		allow(t, n.Server, "bob")
		header := map[string]string{"Authorization": "Bearer None"}
		status, _ := t.Request(http.MethodGet, testbed.URL(n.Server)+"/iceberg/v1/config", "", header)
		require.Equal(t, http.StatusOK, status, "PyIceberg without a token is anonymous")
		_, err = n.Plane().SetAccess(ctx, &ops.SetAccessRequest{On: true})
		require.NoError(t, err)
		grant := func(operation string) {
			_, err := n.Plane().CreateAcls(ctx, &ops.CreateAclsRequest{ACLs: []ops.ACL{{
				ResourceType: ops.ResourceTopic, ResourceName: "orders", PatternType: "PREFIXED", Principal: "User:bob", Host: "*",
				Operation: operation, Permission: ops.Allow,
			}}})
			require.NoError(t, err)
		}
		config := api.DefaultClientConfig(testbed.URL(n.Server))
		config.User = "bob"
		config.Password = password
		bob := t.API(config)
		load := func() error {
			_, err := bob.TableMetadata(ctx, "orders")
			return err
		}
		admin := kadm.NewClient(kafkaClient(t, n.Server, kgo.SASL(scram.Auth{User: "bob", Pass: password}.AsSha256Mechanism())))
		enable := func() error {
			_, err := admin.CreateTopic(ctx, 1, -1, map[string]*string{"table.enable": new("true")}, "orders-2")
			return err
		}

		require.ErrorContains(t, load(), "404")
		_, err = bob.DescribeTable(ctx, &ops.DescribeTableRequest{TableID: id})
		require.ErrorContains(t, err, "lacks the permission DESCRIBE on the table's TOPIC")
		grant("DESCRIBE")
		grant("CREATE")
		require.ErrorContains(t, load(), "403")
		require.ErrorIs(t, enable(), kerr.TopicAuthorizationFailed)
		_, err = bob.CreateTopics(ctx, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{
			{TopicID: id, TopicName: "orders-3", NumPartitions: 1, Config: map[string]string{"table.enable": "true"}},
		}})
		require.ErrorContains(t, err, "lacks the permission READ")
		grant("READ")
		require.NoError(t, load())
		require.NoError(t, enable())
		_, err = bob.DropTable(ctx, &ops.DropTableRequest{TableID: id})
		require.ErrorContains(t, err, "lacks the permission DELETE")
		grant("DELETE")
		_, err = bob.DropTable(ctx, &ops.DropTableRequest{TableID: id})
		require.NoError(t, err)
		require.ErrorContains(t, load(), "404")

		require.NoError(t, n.Close())
		lines, err := os.ReadFile(auditLog)
		require.NoError(t, err)
		unescaped := strings.ReplaceAll(string(lines), `\"`, `'`)
		for _, line := range []string{
			`"action":"DESCRIBE","resource":"TOPIC 'orders'","details":"load-table 'orders'","outcome":"denied"`,
			`"action":"READ","resource":"TOPIC 'orders'","details":"load-table 'orders'","outcome":"denied"`,
			`"action":"load-table","resource":"TABLE 'orders', TOPIC 'orders'","details":"table ` + id.String(),
			`"action":"DELETE","resource":"TOPIC 'orders'","details":"drop-table 'orders'","outcome":"denied"`,
			`"action":"drop-table","resource":"TABLE 'orders', TOPIC 'orders'","details":"{'table_id':'` + id.String(),
		} {
			require.Contains(t, unescaped, line)
		}
	})
}

func TestNoTableIsCreatedWhileABrokerHasAnotherStore(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.Tables.StoreURL = "file://" + t.TempDir()
		nodeConfig := c
		nodeConfig.KafkaAddr = ""
		n := &tableNode{Bed: t, Server: t.StartReadyNode(nodeConfig)}
		_, err := n.Plane().CreateTopics(t.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{
			{TopicID: store.TopicID{1}, TopicName: "orders", NumPartitions: 1, Config: map[string]string{"table.enable": "true"}},
		}})
		require.NoError(t, err)
		mistyped := t.BrokerConfig(c, n.Server)
		mistyped.Tables.StoreURL = "file://" + t.TempDir()
		wrong := t.StartBroker(mistyped)
		waiting := n.await(func(t *ops.DescribeTableResponse) bool { return t.Problem != "" || t.Version > 0 })
		require.Zero(t, waiting.Version)
		require.Contains(t, waiting.Problem, "the same table.store.url")
		awaitFinding(t, n.Server, "its table.store.url is")

		require.NoError(t, wrong.Close())
		t.StartBroker(t.BrokerConfig(c, n.Server))
		created := n.await(func(t *ops.DescribeTableResponse) bool { return t.Version > 0 && t.Problem == "" })
		require.Contains(t, created.Location, c.Tables.StoreURL)
	})
}

func TestTheFilesOfATableBelowThePrefixAreNoOrphans(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		produce(t, n.Server, "one")
		n.rows()
		table := n.await(func(*ops.DescribeTableResponse) bool { return true })
		require.NoError(t, n.store.Objects.Put(t.Context(), "stray", strings.NewReader("x"), 1))
		totals, err := purger.FindOrphans(t.Context(), n.store.Objects, n.Plane(), purger.OrphanOptions{
			ModifiedBefore: time.Now().Add(time.Hour), Delete: true, FormerClusters: []string{strings.TrimPrefix(table.Folder, "orders-")},
		})
		require.NoError(t, err)
		require.EqualValues(t, 1, totals.Deleted)
		require.Len(t, n.rows(), 1)
	})
}

func TestARebuiltFileIsNoLongerDamage(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		produce(t, n.Server, "one")
		n.rows()
		before := n.await(func(*ops.DescribeTableResponse) bool { return true })
		require.NoError(t, n.folderOf(before).Delete(t.Context(), []string{before.Metadata})[0])
		totals, err := runWorker(t, n.Server, "table-sweeper")
		require.NoError(t, err)
		require.EqualValues(t, 1, totals["files_damaged"])
		n.await(func(t *ops.DescribeTableResponse) bool { return t.Metadata != before.Metadata && t.Damage == "" })
	})
}

func TestNoSnapshotKeepsReferringToALostManifestList(t *testing.T) {
	for name, laterRows := range map[string][]string{"current": nil, "earlier": {"three"}} {
		t.Run(name, func(t *testing.T) {
			testbed.Run(t, func(t *testbed.Bed) {
				n := startTableNode(t, nil)
				damaged := n.commit("one", "two")
				before := n.commit(laterRows...)
				list := strings.TrimSuffix(damaged.Metadata, ".gz.metadata.json") + ".list.avro"
				require.NoError(t, n.folderOf(before).Delete(t.Context(), []string{list})[0])
				n.findDamage()
				after := n.await(func(t *ops.DescribeTableResponse) bool { return t.Metadata != before.Metadata && t.Damage == "" })
				table := &store.Table{Folder: after.Folder, Metadata: after.Metadata}
				isIntact, err := tables.EachSizedFile(t.Context(), n.store.Objects, table, 0, func(string, int64) bool { return true })
				require.NoError(t, err)
				require.True(t, isIntact)
				require.Len(t, n.rows(), 2+len(laterRows))
			})
		})
	}
}

func TestATableMovesWithItsFolder(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		var c server.Config
		n := startTableNode(t, func(first *server.Config) { c = *first })
		produce(t, n.Server, "one")
		n.rows()
		require.NoError(t, n.Close())
		dir := t.TempDir()
		require.NoError(t, os.CopyFS(dir, os.DirFS(strings.TrimPrefix(c.Tables.StoreURL, "file://"))))
		c.Tables.StoreURL = "file://" + dir
		n.Server = t.StartReadyNode(c)
		n.await(func(t *ops.DescribeTableResponse) bool { return strings.HasPrefix(t.Location, c.Tables.StoreURL) })
	})
}

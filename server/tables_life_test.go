package server_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/fakeglue"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func (n *tableNode) deleteTopic() {
	_, err := kadm.NewClient(kafkaClient(n.Bed, n.Server)).DeleteTopic(n.Context(), "orders")
	require.NoError(n, err)
}

func (n *tableNode) createTopicAgain() {
	config := map[string]*string{"table.enable": new("true"), "table.format": new("text")}
	_, err := kadm.NewClient(kafkaClient(n.Bed, n.Server)).CreateTopic(n.Context(), 1, -1, config, "orders")
	require.NoError(n, err)
}

func (n *tableNode) undeleteTopic(id store.TopicID) {
	restored, err := n.Plane().UndeleteTopic(n.Context(), &ops.UndeleteTopicRequest{TopicID: id})
	require.NoError(n, err)
	require.Equal(n, ops.None, restored.Error)
}

// awaitDetached returns the values of a table that has received the last records of its deleted topic.
func (n *tableNode) awaitDetached(id store.TableID) (t *ops.DescribeTableResponse, values []any) {
	n.Eventually("the table is detached", func() bool {
		var err error
		t, err = n.Plane().DescribeTable(n.Context(), &ops.DescribeTableRequest{TableID: id})
		return err == nil && t.State == ops.TableDetached
	})
	metadata, err := n.folderOf(t).Load(n.Context(), t.Metadata)
	require.NoError(n, err)
	rows, err := n.folderOf(t).Rows(n.Context(), metadata)
	require.NoError(n, err)
	return t, column(rows, "value")
}

func (n *tableNode) fetchError(topic store.TopicID) error {
	request := kmsg.NewPtrFetchRequest()
	request.Topics = []kmsg.FetchRequestTopic{{TopicID: topic, Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}}}
	response, err := request.RequestWith(n.Context(), kafkaClient(n.Bed, n.Server, kgo.ClientID("cpnode-tables")).SeedBrokers()[0])
	require.NoError(n, err)
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

func TestATableGetsTheLastRecordsOfADeletedTopic(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		old := n.commit("first")
		n.configure("table.max.lag.ms", "3600000")
		n.produce(kafkaClient(t, n.Server), &kgo.Record{Value: []byte("untimed"), Timestamp: time.UnixMilli(0)})
		shop := kafkaClient(t, n.Server, kgo.TransactionalID("shop"))
		require.NoError(t, shop.BeginTransaction())
		n.produce(shop, &kgo.Record{Value: []byte("open")})
		n.deleteTopic()
		n.createTopicAgain()
		produce(t, n.Server, "new")
		require.ErrorIs(t, n.fetchError(old.TopicID), kerr.UnknownTopicID)
		require.NoError(t, shop.EndTransaction(t.Context(), kgo.TryCommit))

		began := time.Now()
		detached, values := n.awaitDetached(old.TableID)
		require.Less(t, time.Since(began), 15*time.Second)
		require.ElementsMatch(t, []any{"first", "untimed", "open"}, values)
		require.Equal(t, "orders_old", detached.Name)
		require.Equal(t, []any{"new"}, column(n.rows(), "value"))
	})
}

func TestAStatelessBrokerReadsTheTrashForATable(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		var converting server.Config
		n := startTableNode(t, func(c *server.Config) {
			converting = *c
			converting.Kafka.NodeID = "converter"
			c.Tables.DisableConversion = true
		})
		t.StartBroker(t.BrokerConfig(converting, n.Server))
		n.recreate("table.mode=upsert")
		n.produceKeyed("ada 1", "bob 2")
		table := n.commit()
		n.configure("table.max.lag.ms", "3600000")
		n.produceKeyed("ada 3")
		n.deleteTopic()
		detached, values := n.awaitDetached(table.TableID)
		require.Equal(t, "converter", detached.Writer)
		require.ElementsMatch(t, []any{"2", "3"}, values)
	})
}

func TestTheNameInGlueLeadsToTheLiveTopic(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		glue := fakeglue.New()
		n := startGlueNode(t, glue)
		awaitEntry := func(name string, table *ops.DescribeTableResponse) {
			t.Eventually(name+" is in Glue", func() bool {
				entry := glue.Table(name)
				return entry != nil && entry.Pointer() == table.Location+"/"+table.Metadata
			})
		}
		first := n.commit("first")
		awaitEntry("orders", first)
		n.deleteTopic()
		n.createTopicAgain()
		second := n.commit("second")
		awaitEntry("orders", second)
		awaitEntry("orders_old", first)

		n.deleteTopic()
		n.undeleteTopic(first.TopicID)
		awaitEntry("orders", first)
		awaitEntry("orders_old_2", second)
		require.ElementsMatch(t, []string{"orders", "orders_old_2"}, glue.Names())
	})
}

func TestTheUsersOfANewTopicCannotReachTheOldTable(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		ctx := t.Context()
		old := n.commit("secret")
		n.deleteTopic()
		n.createTopicAgain()
		n.commit("new")
		allow(t, n.Server, "ada")
		_, err := n.Plane().PutUser(ctx, &ops.PutUserRequest{Name: "ada", Role: ops.RoleAdmin})
		require.NoError(t, err)
		allow(t, n.Server, "bob")
		_, err = n.Plane().SetAccess(ctx, &ops.SetAccessRequest{On: true})
		require.NoError(t, err)
		addACL := func(permission, pattern, topic string) {
			_, err := n.Plane().CreateAcls(ctx, &ops.CreateAclsRequest{ACLs: []ops.ACL{{
				ResourceType: ops.ResourceTopic, ResourceName: topic, PatternType: pattern, Principal: "User:bob", Host: "*",
				Operation: "ALL", Permission: permission,
			}}})
			require.NoError(t, err)
		}
		config := api.DefaultClientConfig(testbed.URL(n.Server))
		config.User, config.Password = "bob", "bob"
		bob := t.API(config)
		loadOld := func() error {
			_, err := bob.TableMetadata(ctx, "orders_old")
			return err
		}
		errorOf := func(_ any, err error) error { return err }

		addACL(ops.Allow, ops.PatternPrefixed, "orders")
		require.NoError(t, errorOf(bob.TableMetadata(ctx, "orders")))
		require.ErrorContains(t, loadOld(), "404")
		for name, err := range map[string]error{
			"describe":         errorOf(bob.DescribeTable(ctx, &ops.DescribeTableRequest{TableID: old.TableID})),
			"describe by name": errorOf(bob.DescribeTable(ctx, &ops.DescribeTableRequest{Name: "orders_old"})),
			"rename":           errorOf(bob.AlterTable(ctx, &ops.AlterTableRequest{TableID: old.TableID, Name: "mine"})),
			"drop":             errorOf(bob.DropTable(ctx, &ops.DropTableRequest{TableID: old.TableID})),
			"erase":            errorOf(bob.EraseTableRows(ctx, &ops.EraseTableRowsRequest{TableID: old.TableID, Digests: make(ops.Bytes, 16)})),
			"count":            errorOf(bob.CountTableRows(ctx, &api.CountTableRowsRequest{TableID: old.TableID, Digests: make(ops.Bytes, 16)})),
			"offsets": errorOf(bob.ListOffsets(ctx,
				&ops.ListOffsetsRequest{Requests: []ops.ListOffset{{TopicID: old.TopicID, Timestamp: -1}}, InTrash: true})),
		} {
			require.True(t, ops.HasCode(err, ops.Unauthorized), "%s: %v", name, err)
		}
		listed, err := bob.ListTables(ctx, &ops.ListTablesRequest{}, api.Visible())
		require.NoError(t, err)
		require.Len(t, listed.Tables, 1)
		require.Equal(t, "orders", listed.Tables[0].Name)
		_, body := t.Request("GET", testbed.URL(n.Server)+"/iceberg/v1/namespaces/kafka/tables", "", map[string]string{"Authorization": "Basic Ym9iOmJvYg=="})
		require.Contains(t, body, `"orders"`)
		require.NotContains(t, body, "orders_old")

		addACL(ops.Allow, ops.PatternLiteral, "@"+old.TableID.String())
		require.NoError(t, loadOld())
		addACL(ops.Deny, ops.PatternLiteral, "orders")
		require.ErrorContains(t, loadOld(), "404")
	})
}

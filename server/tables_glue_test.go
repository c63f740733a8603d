package server_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/server/tableoverride"
	"github.com/cpnode/cpnode/test/framework/fakeglue"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

var glueSettings = server.TableGlue{Database: fakeglue.Database, Region: "eu-west-1", Endpoint: "http://127.0.0.1:1"}

func startGlueNode(t *testbed.Bed, glue *fakeglue.Glue) *tableNode {
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	return startTableNode(t, func(c *server.Config) {
		c.Tables.Glue = glueSettings
		c.Archive.Enable = false
		c.FileCleaner.Retention = time.Second
		c.Node.ClockSettle = 0
		tableoverride.Set(c, tableoverride.Values{SnapshotRetention: time.Second, GlueTransport: glue})
	})
}

func isInGlue(t *ops.DescribeTableResponse) bool { return t.Version > 0 && t.Glue.Version == t.Version }

func TestAGlueOutageDelaysOnlyTheEndOfAnErasure(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		glue := fakeglue.New()
		n := startGlueNode(t, glue)
		n.configure("table.format", "json")
		n.commit(`{"id": 1}`, `{"id": 2}`)
		before := n.await(isInGlue)
		require.Equal(t, before.Location+"/"+before.Metadata, glue.Table("orders").Pointer())
		columns := glue.Table("orders").StorageDescriptor.Columns
		require.Equal(t, "id bigint", columns[len(columns)-1].Name+" "+columns[len(columns)-1].Type)

		glue.SetFault(fakeglue.Fault{Refused: true})
		n.requestErasure(before, "1", "id")
		n.commit(`{"id": 3}`)
		waiting := n.await(func(t *ops.DescribeTableResponse) bool { return t.Purged == 1 })
		require.Zero(t, waiting.Erased)
		require.EqualValues(t, 1, waiting.Glue.WaitingErasures)
		require.EqualValues(t, 2, waiting.Totals.Rows)
		require.Contains(t, waiting.Glue.Problem, "connection refused")
		t.Never("the broker serves the erasure again", 3*time.Second, func() bool { return n.commit().Version > waiting.Version+1 })

		glue.SetFault(fakeglue.Fault{})
		after := n.await(func(t *ops.DescribeTableResponse) bool { return t.Erased == 1 })
		require.Equal(t, after.Location+"/"+after.Metadata, glue.Table("orders").Pointer())
		require.Equal(t, ops.TableGlueInfo{Catalog: "eu-west-1", Database: "lake", Name: "orders", Version: after.Version}, after.Glue)
	})
}

func TestTheSweeperSparesTheFilesOfASlowGlue(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		glue := fakeglue.New()
		n := startGlueNode(t, glue)
		n.commit("one")
		published := n.await(isInGlue)
		glue.SetFault(fakeglue.Fault{Operation: "GetTable", Delay: 12 * time.Second})
		n.commit("two")
		isDeleted := func() bool {
			_, err := n.folderOf(published).Stat(t.Context(), published.Metadata)
			return err != nil
		}
		t.Eventually("the deletion of the earlier metadata file", isDeleted)
		require.NotContains(t, glue.Table("orders").Pointer(), published.Metadata)
	})
}

func TestTheStatusNamesANodeWithoutGlueSettings(t *testing.T) {
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	testbed.Run(t, func(t *testbed.Bed) {
		base := t.NodeConfig()
		tableoverride.Set(&base, tableoverride.Values{GlueTransport: fakeglue.New()})
		peers := t.ThreePeers()
		var nodes []*server.Server
		for i := range peers {
			c := t.MemberConfig(base, peers, i)
			if c.Node.NodeID != "c" {
				c.Tables.Glue = glueSettings
			}
			nodes = append(nodes, t.StartNode(c))
		}
		t.AwaitReady(nodes...)
		t.StartReadyBroker(t.BrokerConfig(base, nodes[0]))
		time.Sleep(5 * time.Second) // all processes report their health
		status, err := nodes[0].Plane().ClusterStatus(t.Context(), &api.ClusterStatusRequest{})
		require.NoError(t, err)
		const detail = `its table.glue.database is "", but others have "lake"`
		require.Equal(t, []api.BrokerProblem{{Name: "c", IsNode: true, Cause: "glue_settings", Detail: detail}}, status.BrokerProblems)
	})
}

func TestGlueSettingsAreValidated(t *testing.T) {
	for text, settings := range map[string]server.TableGlue{
		"table.glue.database: is required":   {Region: "eu-west-1"},
		"table.glue.database: must be":       {Database: "Lake"},
		"table.glue.region: must be":         {Database: "lake", Region: "EU West"},
		"table.glue.account.id: must be":     {Database: "lake", AccountID: "1234"},
		"table.glue.role.arn: must be":       {Database: "lake", RoleARN: "cpnode-glue"},
		"table.glue.endpoint: must be a URL": {Database: "lake", Endpoint: "127.0.0.1:1"},
		"must be a URL without credentials":  {Database: "lake", Endpoint: "http://user:secret@127.0.0.1:1"},
	} {
		testbed.Run(t, func(t *testbed.Bed) {
			c := t.NodeConfig()
			c.Tables.Glue = settings
			require.ErrorContains(t, c.Validate(), text)
		})
	}
}

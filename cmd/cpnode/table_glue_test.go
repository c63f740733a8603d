package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/server/tableoverride"
	"github.com/cpnode/cpnode/test/framework/fakeglue"
)

func TestAnErasureWaitsForGlueUntilThatIsForgotten(t *testing.T) {
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	glue := fakeglue.New()
	c := tableNodeConfig(t, t.TempDir())
	c.Tables.Glue = server.TableGlue{Database: fakeglue.Database, Region: "eu-west-1", Endpoint: "http://127.0.0.1:1"}
	tableoverride.Set(&c, tableoverride.Values{GlueTransport: glue})
	s, at := startErasingNode(t, c)
	runSteps(t, []step{
		{exitOK, "", "topic create orders --config table.enable=true" + at, ""},
		{exitOK, "k1=tea\nk2=milk\n", "topic produce orders -K =" + at, ""},
	})
	awaitTable(t, s, func(table *ops.DescribeTableResponse) bool {
		return table.Totals.Rows == 2 && table.Glue.Version == table.Version
	})
	runSteps(t, []step{
		{exitOK, "", "table describe orders" + at, "glue      lake.orders in eu-west-1, "},
		{exitOK, "", "table describe orders" + at, `SELECT \* FROM "lake"."orders" LIMIT 10;`},
	})

	glue.SetFault(fakeglue.Fault{Code: "AccessDeniedException", Operation: "UpdateTable"})
	runSteps(t, []step{{exitOK, "", "table erase orders --key k1 --yes --no-wait" + at, "they are being erased"}})
	awaitTable(t, s, func(table *ops.DescribeTableResponse) bool {
		return table.Glue.WaitingErasures == 1 && table.Glue.Problem != ""
	})
	runSteps(t, []step{
		{exitFailed, "", "table describe orders" + at, "erasing   1 request waiting for Glue"},
		{exitFailed, "", "table describe orders" + at, "check the IAM policy"},
		{exitOK, "", "table list" + at, "active, Glue failing, erasing"},
	})

	require.NoError(t, s.Close())
	c.Tables.Glue = server.TableGlue{}
	s, at = startErasingNode(t, c)
	waiting := awaitTable(t, s, func(table *ops.DescribeTableResponse) bool {
		return strings.Contains(table.Glue.Problem, "forget-glue")
	})
	require.Zero(t, waiting.Erased)
	runSteps(t, []step{
		{exitUsage, "", "table forget-glue" + at, "give either a table or --all"},
		{exitOK, "", "table forget-glue --all --yes" + at, "no longer tracks the Glue table lake.orders"},
		{exitOK, "", "table forget-glue orders" + at, "there is no Glue table to forget"},
		{exitOK, "", "table describe orders" + at, "erased    1 row by 1 erasure"},
	})
}

func TestDescribeShowsWhatGlueHasOfATable(t *testing.T) {
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	glue := fakeglue.New()
	c := tableNodeConfig(t, t.TempDir())
	c.Tables.Glue = server.TableGlue{Database: fakeglue.Database, Region: "eu-west-1", Endpoint: "http://127.0.0.1:1"}
	tableoverride.Set(&c, tableoverride.Values{GlueTransport: glue})
	s, at := startErasingNode(t, c)
	runSteps(t, []step{{exitOK, "", "topic create orders --config table.enable=true --config table.format.version=3" + at, ""}})
	published := awaitTable(t, s, func(table *ops.DescribeTableResponse) bool { return table.Glue.Version > 0 })
	runSteps(t, []step{
		{exitOK, "", "table describe orders" + at, "Athena cannot read this table"},
		{exitOK, "", "table describe orders" + at, "other_fields +string +The record's values that have no column"},
	})

	glue.SetFault(fakeglue.Fault{Code: "AccessDeniedException", Operation: "DeleteTable"})
	runSteps(t, []step{{exitOK, "", "table drop orders --yes" + at, ""}})
	require.Eventually(t, func() bool {
		dropped, err := s.Plane().DescribeTable(t.Context(), &ops.DescribeTableRequest{TableID: published.TableID})
		return err == nil && dropped.Glue.Problem != ""
	}, time.Minute, 20*time.Millisecond)
	runSteps(t, []step{
		{exitOK, "", "table list" + at, "dropped, Glue failing"},
		{exitFailed, "", "table describe orders" + at, "check the IAM policy"},
		{exitFailed, "", "table describe kafka.orders" + at, "to be removed"},
		{exitOK, "", "table forget-glue orders --yes" + at, "no longer tracks"},
	})
}

package server_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/tables"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// shownRows writes records, given as KEY=VALUE, and waits for their commit. It returns the cells of each row after the timestamp.
func shownRows(p page, records ...string) (shown console.TableRows, rows []string) {
	var batch []*kgo.Record
	for _, text := range records {
		key, value, _ := strings.Cut(text, "=")
		batch = append(batch, &kgo.Record{Topic: "sales", Key: []byte(key), Value: []byte(value)})
	}
	require.NoError(p, kafkaClient(p.Bed, p.server).ProduceSync(p.Context(), batch...).FirstErr())
	p.Eventually("the table has the records", func() bool {
		t, err := p.server.Plane().DescribeTable(p.Context(), &ops.DescribeTableRequest{Name: "sales"})
		return err == nil && t.Version > 0 && tables.BacklogOf(t).Records == 0
	})
	shown = askConsole[console.TableRows](p.Bed, p.server, "table-rows", console.TableRowsRequest{Topic: "sales"})
	for _, row := range shown.Rows {
		var cells []string
		for _, cell := range row[1:] {
			if cell == nil {
				cell = new("null")
			}
			cells = append(cells, *cell)
		}
		rows = append(rows, strings.Join(cells, " "))
	}
	return shown, rows
}

func startSales(t *testbed.Bed, mode string) page {
	p := page{Bed: t, server: startTableNode(t, nil).Server}
	config := fields{"table.enable": "true", "table.format": "json", "table.mode": mode}
	p.do("create-topic", fields{"name": "sales", "partitions": 1, "config": config}, "Topic")
	return p
}

func TestTheWebUIShowsRowsOfFilesWithDifferentColumns(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		p := startSales(t, "append")
		shownRows(p, `a={"item": "tea", "cents": 450}`)
		shown, rows := shownRows(p, `b={"cents": 325, "to": {"tags": ["x"]}}`)
		require.Equal(t, []string{"_timestamp", "item", "cents", "to"}, shown.Columns)
		require.ElementsMatch(t, []string{"tea 450 null", `null 325 {"tags":["x"]}`}, rows)

		shown, rows = shownRows(p, `c={'item': 1}`)
		require.Equal(t, "_kafka.error", shown.Columns[4])
		require.Regexp(t, `(?m)^null null null .*JSON`, strings.Join(rows, "\n"))
	})
}

func TestTheWebUIShowsNoReplacedRow(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		p := startSales(t, "upsert")
		shownRows(p, `a={"n": 1}`, `b={"n": 2}`, `c={"n": 3}`)
		_, rows := shownRows(p, `b={"n": 4}`)
		require.ElementsMatch(t, []string{"1 a", "3 c", "4 b"}, rows)
	})
}

func TestTheRowsOfTheWebUIAreBounded(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		record := `a={"long": "x` + strings.Repeat("é", 1000) + `"`
		for i := range 34 {
			record += fmt.Sprintf(`, "c%d": 1`, i)
		}
		shown, _ := shownRows(startSales(t, "append"), strings.Split(strings.Repeat(record+"}\n", 25), "\n")[:25]...)
		require.Len(t, shown.Rows, 20)
		require.Len(t, shown.Columns, 31)
		require.Equal(t, 5, shown.MoreColumns)
		require.Equal(t, "x"+strings.Repeat("é", 99)+"…", *shown.Rows[0][1])
	})
}

func TestTheRowsOfATableNeedReadOnItsTopic(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		auditLog := filepath.Join(t.TempDir(), "audit.log")
		n := startTableNode(t, func(c *server.Config) { c.AuditLogFile = auditLog })
		n.produce(kafkaClient(t, n.Server), kgo.StringRecord("secret"))
		n.rows()
		allow(t, n.Server, "ada")
		_, err := n.Plane().PutUser(t.Context(), &ops.PutUserRequest{Name: "ada", Role: ops.RoleAdmin})
		require.NoError(t, err)
		allow(t, n.Server, "bob")
		_, err = n.Plane().SetAccess(t.Context(), &ops.SetAccessRequest{On: true})
		require.NoError(t, err)
		askWith := func(operation, topic string) (int, string) {
			_, err := n.Plane().CreateAcls(t.Context(), &ops.CreateAclsRequest{ACLs: []ops.ACL{{
				ResourceType: ops.ResourceTopic, ResourceName: "orders", PatternType: "LITERAL", Principal: "User:bob", Host: "*",
				Operation: operation, Permission: ops.Allow,
			}}})
			require.NoError(t, err)
			login := func(r *http.Request) { r.SetBasicAuth("bob", "bob") }
			status, body := post(t, n.Server, "table-rows", console.TableRowsRequest{Topic: topic}, login)
			return status, string(body)
		}
		status, _ := askWith("DESCRIBE", "orders")
		require.Equal(t, http.StatusForbidden, status)
		status, _ = askWith("READ", "absent")
		require.Equal(t, http.StatusForbidden, status, "it does not tell whether another topic has a table")
		_, body := askWith("READ", "orders")
		require.Contains(t, body, `"secret"`)
		t.Eventually("the read is in the audit log", func() bool {
			lines, _ := os.ReadFile(auditLog)
			return strings.Contains(string(lines), `"action":"ui-table-rows"`)
		})
	})
}

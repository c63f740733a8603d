package main

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/tables"
)

func startErasingNode(t *testing.T, c server.Config) (s *server.Server, at string) {
	c.KafkaAddr = "127.0.0.1:0"
	c.Kafka.TableMaxLag = 100 * time.Millisecond
	s, err := server.Start(t.Context(), c)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	require.NoError(t, s.WaitReady(t.Context()))
	return s, " --endpoints http://" + s.Addresses().HTTP.Advertised
}

func TestErasingRows(t *testing.T) {
	t.Parallel()
	c := tableNodeConfig(t, t.TempDir())
	c.AuditLogFile = filepath.Join(t.TempDir(), "audit.log")
	c.Merge.MaxDeadAge = 24 * time.Hour
	s, at := startErasingNode(t, c)
	const records = `k1={"to": {"email": "ada@example.com"}}
k2={"to": {"email": "bob@example.com"}}
k3={"to": {"email": "ada@example.com"}}
k4=not JSON
k5={"to": {"email": "eve@example.com"}}
`
	runSteps(t, []step{
		{exitOK, "", "topic create orders --config table.enable=true --config table.format=json" + at, "age.ms does not cover the table"},
		{exitOK, records, "topic produce orders -K =" + at, ""},
	})
	table := awaitTable(t, s, func(table *ops.DescribeTableResponse) bool { return table.Totals.Rows == 5 })
	var many strings.Builder // more than may wait at once
	for i := range 20_000 {
		fmt.Fprintln(&many, i)
	}
	const ada = "table erase orders --column TO.email --value ada@example.com"
	runSteps(t, []step{
		{exitUsage, "", "table erase orders" + at, "is required"},
		{exitUsage, "", "table erase orders --value a" + at, "needs --column"},
		{exitUsage, "", "table erase orders --key a --column b" + at, "cannot be combined"},
		{exitFailed, "\r\n", "table erase orders -f - --yes" + at, "is empty"},
		{exitFailed, "", "table erase orders --column to.mail --value a --yes" + at, "has no column"},
		{exitOK, "", ada + " --dry-run" + at, "(?s)1 row could not be searched.*--key.*found 2 rows .* of to.email; .* expire"},
		{exitOK, "k1\n\nK2\nk3\n\"k5\"\n", "table erase orders -f - --dry-run" + at, "no row matches 2 lines of the file: 3, 5;"},
		{exitOK, "", "table erase orders --key 6b31 --key 00 --key-format hex --dry-run" + at, "(?s)--key number 2;.*found 1 row "},
		{exitOK, "", "table erase orders --key 7 --key-format long --dry-run" + at, "found 0 rows .* the history stays"},
		{exitUsage, "", "table erase orders --key k1 --key-format long" + at, "number 1 is not a 64-bit integer"},
		{exitOK, "", "table erase orders --key email --dry-run" + at, "has 1 column named like a key"},
		{exitOK, "\xff\xfek\x001\x00\r\x00\n\x00", "table erase orders -f - --dry-run" + at, "^found 1 row "},
		{exitOK, "\ufeffk1\r\n\r\nk2\r\nk1", "table erase orders -f - --dry-run" + at, "^found 2 rows .* 2 keys"},
		{exitOK, "k1 \n", "table erase orders -f - --dry-run" + at, "(?s)with a space.*no row matches now"},
		{exitFailed, "n\n", ada + at, "(?s)found 2 rows.*aborted"},
		{exitOK, "y\n", ada + at, "(?s)erased 2 rows.*one to two days.*topic orders still has.*restore points"},
		{exitOK, "", "table describe orders" + at, "(?s)mode +append.*erased +2 rows by 1 erasure; the files .* not deleted yet"},
		{exitOK, "", "table describe orders" + at, "missed +1 row .*\nwarning +some records are not decoded"},
		{exitOK, many.String() + "k4\n", "table erase orders -f - --yes -o json" + at, `(?s)"found": 1,.*"erasure": 4,.*"removed": 1,`},
		{exitOK, "", "topic alter orders --config table.enable=false" + at, ""},
		{exitOK, "", "table erase orders --key k1 --yes --no-wait" + at, "(?s)no row matches.*being erased"},
	})
	awaitTable(t, s, func(table *ops.DescribeTableResponse) bool { return table.Erased == 5 && table.Totals.Rows == 2 })

	var audit []byte
	require.Eventually(t, func() bool {
		audit, _ = os.ReadFile(c.AuditLogFile)
		return strings.Count(string(audit), "erase-table-rows") >= 5
	}, time.Minute, 10*time.Millisecond)
	require.Contains(t, string(audit), "to.email")
	require.NotContains(t, string(audit), "ada@")
	for _, value := range []string{"ada@example.com", "k1"} {
		require.NotContains(t, string(audit), base64.StdEncoding.EncodeToString(tables.Digests(table.TableID, []string{value})))
	}
}

func TestAnErasureReportsTheOtherTablesOfItsTopic(t *testing.T) {
	t.Parallel()
	s, at := startErasingNode(t, tableNodeConfig(t, t.TempDir()))
	const enable = " orders --config table.enable=true"
	runSteps(t, []step{
		{exitOK, "", "topic create" + enable + at, ""},
		{exitOK, "", "topic delete orders --yes" + at, ""},
		{exitOK, "", "topic create" + enable + at, ""},
		{exitOK, "ada=tea\n", "topic produce orders -K =" + at, ""},
	})
	dropped := awaitTable(t, s, func(table *ops.DescribeTableResponse) bool { return table.Totals.Rows == 1 }).TableID.String()
	runSteps(t, []step{
		{exitOK, "", "table drop orders --yes" + at, ""},
		{exitOK, "", "topic alter" + enable + at, ""},
		{exitOK, "", "table erase orders --key ada --dry-run" + at, "does not cover table kafka.orders_old "},
		{exitOK, "", "table erase orders --key ada --yes" + at, "permanently deletes the topic's earlier table .*" + dropped},
		{exitOK, "", "table drop orders --yes" + at, ""},
		{exitFailed, "", "table undelete " + dropped + at, "no such table in the trash"},
	})
}

func TestErasingNeedsReadAndDeleteOnTheTopic(t *testing.T) {
	t.Parallel()
	c := tableNodeConfig(t, t.TempDir())
	_, at := startErasingNode(t, c)
	password := secretFile(t, "a-long-password-of-all")
	declaration := fmt.Sprintf(`
topics: [{name: orders, config: {table.enable: true, table.mode: upsert}}]
users:
- {name: ada, role: admin, password_file: %[1]s}
- {name: reader, password_file: %[1]s}
- {name: deleter, password_file: %[1]s}
- {name: both, password_file: %[1]s}
acls:
- {user: reader, allow: [read], topics: [orders]}
- {user: deleter, allow: [delete], topics: [orders]}
- {user: both, allow: [read, delete], topics: [orders]}
require_login: true`, password)
	require.NotContains(t, typing(t, exitOK, declaration, "apply -f - --yes --data-dir "+c.Node.DataDir), "does not cover")
	erase := "table erase orders --key a --yes --password-file " + password + at + " --user "
	runSteps(t, []step{
		{exitFailed, "", erase + "reader", "lacks the permission (?i)delete"},
		{exitFailed, "", erase + "deleter", "lacks the permission (?i)read"},
		{exitOK, "", erase + "both", "(?s)deleted rows.*erased 0 rows"},
		{exitOK, "", erase + "ada", "erased 0 rows"},
	})
}

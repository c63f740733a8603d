package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/certs"
)

func TestCommandsSayWhatATableWillNotGet(t *testing.T) {
	t.Parallel()
	s, err := server.Start(t.Context(), tableNodeConfig(t, t.TempDir()))
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	require.NoError(t, s.WaitReady(t.Context()))
	topic := ops.CreateTopic{TopicID: store.TopicID{7}, TopicName: "orders", NumPartitions: 1}
	topic.Config = map[string]string{"table.enable": "true", "table.retention.ms": "172800000"}
	_, err = s.Plane().CreateTopics(t.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}})
	require.NoError(t, err)
	batch := ops.PlainBatch(topic.TopicID, 0, 10).At(0, 6)
	_, err = s.Plane().CommitFile(t.Context(), &ops.CommitFileRequest{ObjectKey: "one", FileSize: 6, Batches: []ops.CommitBatch{batch}})
	require.NoError(t, err)
	at := " --endpoints http://" + s.Addresses().HTTP.Advertised
	runSteps(t, []step{
		{exitOK, "", "topic delete-records orders --before 0=3 --yes" + at, "the table kafka.orders is missing 3 offsets of those"},
		{exitOK, "", "topic delete-records orders --before 0=-1 --yes" + at, "(?s)kafka.orders keeps its rows.*is missing 7 offsets"},
		{exitOK, "", "topic delete orders --yes" + at, "continues to drop the table's expired days"},
		{exitFailed, "", "table describe orders" + at, "(?s)retention partitions older than .* gets no commit while it is detached"},
		{exitOK, "", "topic create orders --config table.enable=true" + at, "table.format=json"},
		{exitOK, "", "table list" + at, `(?s)kafka.orders +orders +active.*kafka.orders_old +orders +detached`},
		{exitFailed, "", "table describe orders_old" + at, "topic     orders, an earlier topic with that name; ACLs name this table as the topic @"},
		{exitFailed, "", "table rename kafka.orders_old orders" + at, "another table is named orders"},
		{exitUsage, "", "table rename kafka.orders Old-orders" + at, "only lower-case letters"},
		{exitOK, "", "table rename kafka.orders_old archive" + at, "is now kafka.archive;"},
		{exitOK, "", "topic alter orders --config table.enable=true" + at, "^topic orders was updated"},
		{exitOK, "topics: [{name: Orders, config: {table.enable: true}}]", "apply -f - --dry-run" + at, "gets the table kafka.orders_2"},
		{
			exitOK, "topics: [{name: a.b, config: {table.enable: true}}, {name: a-b, config: {table.enable: true}}]", "apply -f -" + at,
			"topic a-b gets the table kafka.a_b_2",
		},
	})
}

func TestAPermanentDeletionStatesHowManyRowsItDrops(t *testing.T) {
	t.Parallel()
	s, err := server.Start(t.Context(), tableNodeConfig(t, t.TempDir()))
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	require.NoError(t, s.WaitReady(t.Context()))
	for i, name := range []string{"orders", "refunds"} {
		topic := ops.CreateTopic{TopicID: store.TopicID{7, byte(i)}, TopicName: name, NumPartitions: 1}
		topic.Config = map[string]string{"table.enable": "true"}
		_, err = s.Plane().CreateTopics(t.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}})
		require.NoError(t, err)
		batch := ops.PlainBatch(topic.TopicID, 0, 10).At(0, 6)
		_, err = s.Plane().CommitFile(t.Context(), &ops.CommitFileRequest{ObjectKey: name, FileSize: 6, Batches: []ops.CommitBatch{batch}})
		require.NoError(t, err)
	}
	at := " --endpoints http://" + s.Addresses().HTTP.Advertised
	runSteps(t, []step{
		{exitOK, "", "topic delete refunds --now --yes" + at, "this deletion drops up to 10 rows"},
		{exitOK, "", "topic delete orders --yes" + at, "deletes it\n$|deletes it\ntopic orders deleted"},
		{exitOK, "", "table describe orders" + at, "state     active until it has the last records of its deleted topic"},
		{exitOK, "", "topic delete orders --now --yes" + at, "this deletion drops up to 10 rows"},
	})
}

// startWithCommittedTable starts a node without a broker, whose table orders has its first commit.
func startWithCommittedTable(t *testing.T, c server.Config) (*server.Server, *ops.DescribeTableResponse) {
	withBroker := c
	withBroker.KafkaAddr = "127.0.0.1:0"
	s, err := server.Start(t.Context(), withBroker)
	require.NoError(t, err)
	require.NoError(t, s.WaitReady(t.Context()))
	mustRun(t, "topic", "create", "orders", "--config", "table.enable=true", "--endpoints=http://"+s.Addresses().HTTP.Advertised)
	table := awaitTable(t, s, func(table *ops.DescribeTableResponse) bool { return table.Version > 0 })
	require.NoError(t, s.Close())
	s, err = server.Start(t.Context(), c)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	require.NoError(t, s.WaitReady(t.Context()))
	return s, table
}

func awaitTable(t *testing.T, s *server.Server, done func(*ops.DescribeTableResponse) bool) (table *ops.DescribeTableResponse) {
	require.Eventually(t, func() bool {
		var err error
		table, err = s.Plane().DescribeTable(t.Context(), &ops.DescribeTableRequest{Name: "orders"})
		return err == nil && done(table)
	}, time.Minute, 10*time.Millisecond)
	return table
}

// The test makes the broker's requests itself, so that the commands see each stage.
func TestRewritingATable(t *testing.T) {
	t.Parallel()
	s, table := startWithCommittedTable(t, tableNodeConfig(t, t.TempDir()))
	report := func(r ops.ReportTableRequest) {
		r.TableID = table.TableID
		_, err := s.Plane().ReportTable(t.Context(), &r)
		require.NoError(t, err)
	}
	report(ops.ReportTableRequest{IsSplit: true, Text: "total is also in total_2\nid is also in id_2\n"})
	at := " --endpoints http://" + s.Addresses().HTTP.Advertised
	runSteps(t, []step{
		{exitOK, "", "table describe orders" + at, "\nwarning +total is .*; `.* table rewrite kafka.orders`.*\nwarning +id "},
		{exitFailed, "n\n", "table rewrite orders" + at, "(?s)total_2.*their types may change.*0 rows in 0 files.*aborted"},
		{exitOK, "", "table rewrite orders --yes --no-wait" + at, "is being rewritten"},
		{exitOK, "", "table describe orders" + at, "rewrite +under way"},
		{exitOK, "", "table list" + at, "active, needs a rewrite, rewriting"},
	})

	report(ops.ReportTableRequest{Text: "the bucket is full"})
	waited := make(chan string, 1)
	go func() {
		defer close(waited)
		waited <- typing(t, exitOK, "", "table rewrite orders --yes"+at)
	}()
	table = awaitTable(t, s, func(table *ops.DescribeTableResponse) bool { return table.Rewrites == 2 })
	for rewritten := range int64(3) {
		_, err := s.Plane().CommitTable(t.Context(), &ops.CommitTableRequest{
			TableID: table.TableID, Version: table.Version + rewritten, Location: table.Location, Metadata: table.Metadata,
			Rewritten: rewritten, Totals: store.TableTotals{Rows: rewritten},
		})
		require.NoError(t, err)
	}
	require.Contains(t, <-waited, "table kafka.orders rewritten: 2 rows")
}

func TestTheLinesForEnginesHaveTheCAAndTheUserButNoSecret(t *testing.T) {
	t.Parallel()
	c := tableNodeConfig(t, t.TempDir())
	files := certs.New(t).Issue(t.TempDir())
	c.HTTPSAddr = "127.0.0.1:0"
	c.TLS = server.TLS{CertFile: files.CertFile, KeyFile: files.KeyFile}
	s, _ := startWithCommittedTable(t, c)
	const password = "a-long-password-of-ada"
	owner := " --data-dir " + c.Node.DataDir
	typing(t, exitOK, "{users: [{name: ada, role: admin, password_file: "+certs.SecretFile(t, password)+"}], require_login: true}",
		"apply -f - --yes"+owner)
	url := "https://" + s.Addresses().HTTPS.Advertised
	described := typing(t, exitOK, "", "table describe orders --endpoints "+url+" --ca-file "+files.CAFile+
		" --user ada --password-file "+certs.SecretFile(t, password))
	require.NotContains(t, described, password)
	require.Contains(t, described, "SET ca_cert_file = '"+files.CAFile+"'")
	require.Contains(t, described, `uri="`+url+`/iceberg", credential="ada:<password>", ssl={"cabundle": "`+files.CAFile+`"}`)
	require.Contains(t, typing(t, exitOK, "", "table describe orders"+owner), `uri="`+url+`/iceberg", credential="<user>:<password>"`)
}

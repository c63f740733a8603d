package main

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
)

// tableNodeConfig has no Kafka listener, so its tables get no commit.
func tableNodeConfig(t *testing.T, objects string) server.Config {
	c := server.DefaultConfig()
	c.Node.NodeID = "a"
	c.Node.DataDir = t.TempDir()
	c.Node.RaftAddr = "127.0.0.1:0"
	c.HTTPAddr = "127.0.0.1:0"
	c.ObjectStore = objectstore.Config{Type: objectstore.TypeDirectory, Directory: objects}
	c.Logger = slog.New(slog.DiscardHandler)
	return c
}

// archiveTable leaves a stopped cluster's archive in objects, and returns a backup. Its topic orders is a table with one row.
func archiveTable(t *testing.T, objects, tableStoreURL string) (backup string) {
	c := tableNodeConfig(t, objects)
	c.KafkaAddr = "127.0.0.1:0"
	c.Kafka.TableMaxLag = 100 * time.Millisecond
	c.Tables.StoreURL = tableStoreURL
	s, err := server.Start(t.Context(), c)
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	require.NoError(t, s.WaitReady(t.Context()))
	endpoint := "--endpoints=http://" + s.Addresses().HTTP.Advertised
	mustRun(t, "topic", "create", "orders", "--config", "table.enable=true", endpoint)
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Addresses().Kafka.Advertised))
	require.NoError(t, err)
	defer client.Close()
	require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("one")}).FirstErr())
	require.Eventually(t, func() bool {
		table, err := s.Plane().DescribeTable(t.Context(), &ops.DescribeTableRequest{Name: "orders"})
		return err == nil && table.Totals.Rows == 1
	}, time.Minute, 10*time.Millisecond)
	mustRun(t, "worker", "run", "archiver", endpoint)
	backup = filepath.Join(t.TempDir(), "state.cpnode")
	mustRun(t, "backup", backup, endpoint)
	return backup
}

func removeMatching(t *testing.T, pattern string) {
	files, err := filepath.Glob(pattern)
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		require.NoError(t, os.Remove(file))
	}
}

func TestRestoreAndVerifyNameATableThatLacksItsMetadata(t *testing.T) {
	t.Parallel()
	objects := t.TempDir()
	backup := archiveTable(t, objects, "")
	run := func(args ...string) result {
		return cpnode(t, slices.Concat(args, []string{"--object.store.url", "file://" + objects})...)
	}
	require.Contains(t, run("archive", "verify").stdout, "tables: the metadata of 1 of 1 is intact\nthe archive is intact")

	for _, suffix := range []string{".open.avro", ".metadata.json", ".list.avro"} {
		removeMatching(t, filepath.Join(objects, ops.ArchivePrefix, "tables/*/metadata/*"+suffix))
		verified := run("archive", "verify")
		require.Equal(t, exitFailed, verified.code)
		require.Regexp(t, `table orders is DAMAGED: .*`+suffix+` is lost`, verified.stdout)
	}
	unconfirmed := run("restore", "--from-bucket", "--data-dir", t.TempDir(), "--node-id", "a")
	require.Regexp(t, `(?s)warning: table orders is DAMAGED.*Take over the prefix`, unconfirmed.stderr)
	for _, source := range [][]string{{backup}, {"--from-bucket", "--yes", "--force"}} {
		restored := run(slices.Concat([]string{"restore", "--data-dir", t.TempDir(), "--node-id", "a"}, source)...)
		require.Equal(t, exitOK, restored.code, restored.stderr)
		require.Contains(t, restored.stderr, "warning: table orders is DAMAGED")
	}
}

func TestVerifyNeedsTheStoreOfTables(t *testing.T) {
	t.Parallel()
	objects := t.TempDir()
	lake := "file://" + t.TempDir()
	archiveTable(t, objects, lake)
	verified := cpnode(t, "archive", "verify", "--object.store.url", "file://"+objects)
	require.Equal(t, exitFailed, verified.code)
	require.Contains(t, verified.stdout, "table orders is NOT CHECKED: it is stored in "+lake)

	file := filepath.Join(t.TempDir(), "cpnode.yaml")
	require.NoError(t, os.WriteFile(file, []byte("table.store.url: "+lake), 0o600))
	require.Contains(t, mustRun(t, "archive", "verify", "--object.store.url", "file://"+objects, "--config", file), "1 of 1 is intact")
	drill := mustRun(t, "restore", "--from-bucket", "--read-only", "--data-dir", t.TempDir(), "--node-id", "drill",
		"--object.store.url", "file://"+objects, "--config", file)
	require.Contains(t, drill, "--table.store.url "+lake)
}

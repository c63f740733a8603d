package main

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/avro/ocf"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/tables"
)

// failoverTables are the topics of the test, with their modes.
var failoverTables = map[string]string{
	"busy": "append", "idle": "append", "deleted": "append", "paused": "append", "keyed": "upsert", "idlekeyed": "upsert",
}

// tableCluster is a node that converts tables at once.
type tableCluster struct {
	*server.Server
	t *testing.T
}

func startTableCluster(t *testing.T, c server.Config) tableCluster {
	c.KafkaAddr = "127.0.0.1:0"
	c.Kafka.TableMaxLag = 100 * time.Millisecond
	s, err := server.Start(t.Context(), c)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	require.NoError(t, s.WaitReady(t.Context()))
	return tableCluster{s, t}
}

func (c tableCluster) url() string { return "http://" + c.Addresses().HTTP.Advertised }

func (c tableCluster) run(line string) { typing(c.t, exitOK, "", line+" --endpoints "+c.url()) }

// produce returns once the table has the records.
func (c tableCluster) produce(topic string, keys ...string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addresses().Kafka.Advertised))
	require.NoError(c.t, err)
	defer client.Close()
	var records []*kgo.Record
	for _, key := range keys {
		records = append(records, &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte("value")})
	}
	require.NoError(c.t, client.ProduceSync(c.t.Context(), records...).FirstErr())
	require.Eventually(c.t, func() bool {
		table, err := c.Plane().DescribeTable(c.t.Context(), &ops.DescribeTableRequest{Name: topic})
		return err == nil && table.Version > 0 && tables.BacklogOf(table).Records == 0
	}, time.Minute, 10*time.Millisecond, topic)
}

// avroEntry has the fields of a manifest list and of a manifest that name files.
type avroEntry struct {
	Manifest string `json:"manifest_path"`
	Status   int32  `json:"status"`
	File     struct {
		Content int32  `json:"content"`
		Path    string `json:"file_path"`
		Rows    int64  `json:"record_count"`
		Bounds  []struct {
			Value []byte `json:"value"`
		} `json:"lower_bounds"`
	} `json:"data_file"`
}

func readAvro(t require.TestingT, url string) (entries []avroEntry) {
	file, err := os.Open(strings.TrimPrefix(url, "file://"))
	require.NoError(t, err)
	defer file.Close()
	reader, err := ocf.NewReader(file)
	require.NoError(t, err)
	for {
		var generic map[string]any
		err := reader.Decode(&generic)
		if errors.Is(err, io.EOF) {
			return entries
		}
		require.NoError(t, err)
		var e avroEntry
		text, err := json.Marshal(generic)
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(text, &e))
		entries = append(entries, e)
	}
}

// scanAsAnEngine follows the catalog's response to all files. It returns their URLs, the rows, and the number of delete files.
func (c tableCluster) scanAsAnEngine(t require.TestingT, table string) (urls []string, rows, deletes int64) {
	response, err := http.Get(c.url() + "/iceberg/v1/namespaces/" + tables.Namespace + "/tables/" + table)
	require.NoError(t, err)
	defer response.Body.Close()
	require.Equal(t, http.StatusOK, response.StatusCode)
	var loaded struct {
		File     string `json:"metadata-location"`
		Metadata struct {
			Location  string
			Snapshots []struct {
				List string `json:"manifest-list"`
			}
		}
	}
	require.NoError(t, json.NewDecoder(response.Body).Decode(&loaded))
	urls = []string{loaded.File, loaded.Metadata.Location}
	for _, snapshot := range loaded.Metadata.Snapshots {
		urls = append(urls, snapshot.List)
		rows = 0
		deletes = 0
		for _, m := range readAvro(t, snapshot.List) {
			urls = append(urls, m.Manifest)
			for _, e := range readAvro(t, m.Manifest) {
				urls = append(urls, e.File.Path)
				switch {
				case e.Status == 2: // removed
				case e.File.Content == 0:
					rows += e.File.Rows
				default:
					urls = append(urls, string(e.File.Bounds[0].Value))
					rows = rows - e.File.Rows
					deletes = deletes + 1
				}
			}
		}
	}
	return urls, rows, deletes
}

// copyWithTables returns a mirror's copy of a cluster with failoverTables, each of which has had the keys a to j, and a again.
func copyWithTables(t *testing.T, objects, lake string) (copied string) {
	c := tableNodeConfig(t, objects)
	if lake != "" {
		c.Tables.StoreURL = "file://" + lake
	}
	old := startTableCluster(t, c)
	for topic, mode := range failoverTables {
		old.run("topic create " + topic + " --partitions 1 --config table.enable=true --config table.mode=" + mode)
	}
	for topic := range failoverTables {
		old.produce(topic, strings.Split("abcdefghij", "")...)
		old.produce(topic, "a")
	}
	old.run("topic delete deleted --now --yes")
	old.run("topic alter paused --config table.enable=false")
	require.NoError(t, old.Close())
	copied = mirrorByHand(t, objects)
	if lake != "" {
		require.NoError(t, os.CopyFS(filepath.Join(copied, tables.DefaultPrefix), os.DirFS(lake)))
	}
	return copied
}

func TestTablesWorkAfterAFailover(t *testing.T) {
	t.Parallel()
	for name, lake := range map[string]string{"in the bucket": "", "in a store of their own": t.TempDir()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			objects := t.TempDir()
			copied := copyWithTables(t, objects, lake)
			if lake != "" {
				line := restoreLine(t, copied) + " --read-only --config " + secretFile(t, "table.store.url: file://"+lake)
				require.Contains(t, typing(t, exitOK, "", line), "warning: table.store.url is set")
			}
			require.NoError(t, errors.Join(os.RemoveAll(objects), os.RemoveAll(lake)))
			require.Contains(t, mustRun(t, "archive", "verify", "--object.store.url", "file://"+copied), "6 of 6 is intact")
			c := tableNodeConfig(t, copied)
			require.Contains(t, mustRun(t, append(restoreArgs(copied, c.Node.DataDir), "--yes")...), "6 of 6 is intact")

			restored := startTableCluster(t, c)
			restored.produce("busy", "k")
			restored.produce("keyed", "k")
			for table, want := range map[string]int64{"busy": 12, "idle": 11, "deleted": 11, "paused": 11, "keyed": 11, "idlekeyed": 10} {
				require.EventuallyWithT(t, func(t *assert.CollectT) {
					urls, rows, deletes := restored.scanAsAnEngine(t, table)
					require.Equal(t, want, rows)
					require.Equal(t, failoverTables[table] == "upsert", deletes > 0)
					for _, url := range urls {
						require.True(t, strings.HasPrefix(url, "file://"+copied+"/"), url)
						_, err := os.Stat(strings.TrimPrefix(url, "file://"))
						require.NoError(t, err)
					}
				}, 45*time.Second, 50*time.Millisecond, table)
			}
		})
	}
}

package kafka

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/server/localcluster"
)

// sinkTuning gives the sink a task for each core, the large fetches that a bucket's latency needs, and commits that are frequent
// enough to time it by. Tasks read the control topic from its start: one that missed a commit would hold that up for 30 s.
func sinkTuning() map[string]string {
	return map[string]string{
		"tasks.max":                                   fmt.Sprint(runtime.NumCPU()),
		"iceberg.control.commit.interval-ms":          "2000",
		"iceberg.kafka.auto.offset.reset":             "earliest",
		"consumer.override.max.partition.fetch.bytes": "8388608",
		"consumer.override.receive.buffer.bytes":      "-1",
		"consumer.override.max.poll.records":          "5000",
	}
}

// sinkBacklog measures Iceberg's sink from the creation of its connector until its last row is committed. The worker has started
// before that, and has converted another topic to warm up. That also creates the table, over which tasks would race and back off for
// seconds. The CPU time is that of the worker and the brokers.
func (l *lake) sinkBacklog(ctx context.Context, s *stream) (conversion, error) {
	r := l.run
	r.setting("the sink runs on Kafka Connect " + sinkConnectVersion)
	r.setting("the sink has warmed up, writes to a local directory, and has `" + formatProperties(sinkTuning(), " ") + "`")
	warmUp, err := l.orderBacklog(ctx, size(r, 100.0, 2), l.orders.value)
	if err != nil {
		return conversion{}, err
	}
	if err := l.restart(ctx, append(slices.Clone(noMerging), "--group.initial.rebalance.delay.ms", "0")...); err != nil {
		return conversion{}, err
	}
	warehouse, err := os.MkdirTemp(r.objects, "cpnode-bench-sink-")
	if err != nil {
		return conversion{}, err
	}
	defer os.RemoveAll(warehouse)
	ctx, w, err := l.startConnect(ctx)
	if err != nil {
		return conversion{}, err
	}
	defer w.stop()
	if _, _, err := w.convert(ctx, "sink-warm-up", warehouse, warmUp); err != nil {
		return conversion{}, err
	}
	measured, table, err := w.convert(ctx, "sink", warehouse, s)
	if err != nil {
		return conversion{}, err
	}
	c := conversion{rate: measured.rate(s.sent), efficiency: measured.efficiency(s.sent)}
	r.withRequests(measured).note("the sink", c.rate, " MB/s")
	r.note("the sink, for a second of its CPU and the brokers'", c.efficiency, " MB")
	r.note("the sink, for a second of its CPU alone", ratio(megabytes(s.sent), measured.used[len(measured.used)-1].CPU.Seconds()), " MB")
	r.note("the sink's data files", float64(table.Bytes)/mega, " MB")
	return c, nil
}

// sinkTotals are those of a snapshot's summary.
type sinkTotals struct {
	Rows  int64 `json:"total-records,string"`
	Bytes int64 `json:"total-files-size,string"`
}

// convert runs a connector until its table has all records of a stream. That table is partitioned by day, as cpnode's is.
func (w *connectWorker) convert(ctx context.Context, name, warehouse string, s *stream) (measured phase, added sinkTotals, _ error) {
	control, err := s.peer.createTopic(ctx, 1, byDefault)
	if err != nil {
		return measured, added, err
	}
	metadataDir := filepath.Join(warehouse, "kafka", "orders", "metadata")
	before, err := readSinkTotals(metadataDir)
	if err != nil {
		return measured, added, err
	}
	config := sinkTuning()
	maps.Copy(config, map[string]string{
		"connector.class":                     "org.apache.iceberg.connect.IcebergSinkConnector",
		"topics":                              s.topic,
		"iceberg.control.topic":               control.Topic,
		"iceberg.catalog.type":                "hadoop",
		"iceberg.catalog.warehouse":           "file://" + warehouse,
		"iceberg.hadoop.fs.file.impl":         "org.apache.hadoop.fs.RawLocalFileSystem", // without files of checksums
		"iceberg.tables":                      "kafka.orders",
		"iceberg.tables.auto-create-enabled":  "true",
		"iceberg.tables.default-partition-by": "day(created_at)",
		"iceberg.kafka.bootstrap.servers":     strings.Join(s.peer.addrs, ","),
	})
	measured, err = s.peer.measure(ctx, name, func() error {
		if err := w.call(ctx, http.MethodPut, "/connectors/"+name+"/config", config); err != nil {
			return err
		}
		return localcluster.Within(ctx, conversionPatience, fmt.Sprintf("%d rows in the sink's table", s.sent), func() (bool, error) {
			after, err := readSinkTotals(metadataDir)
			added = sinkTotals{after.Rows - before.Rows, after.Bytes - before.Bytes}
			return added.Rows >= s.sent, err
		})
	})
	if err != nil {
		return measured, added, err
	}
	if added.Rows != s.sent {
		return measured, added, fmt.Errorf("the sink has added %d rows for %d records", added.Rows, s.sent)
	}
	return measured, added, w.call(ctx, http.MethodDelete, "/connectors/"+name, nil)
}

// readSinkTotals returns the totals of a table in a Hadoop catalog. They are zero while its version is unknown: before the first
// commit, and while the hint is replaced.
func readSinkTotals(metadataDir string) (totals sinkTotals, _ error) {
	hint, err := os.ReadFile(filepath.Join(metadataDir, "version-hint.text"))
	if errors.Is(err, fs.ErrNotExist) {
		return totals, nil
	}
	if err != nil {
		return totals, err
	}
	version, err := strconv.Atoi(strings.TrimSpace(string(hint)))
	if err != nil {
		return totals, fmt.Errorf("the version of the sink's table: %w", err)
	}
	content, err := os.ReadFile(filepath.Join(metadataDir, fmt.Sprintf("v%d.metadata.json", version)))
	if err != nil {
		return totals, err
	}
	var metadata struct {
		Snapshots []struct{ Summary sinkTotals }
	}
	if err := json.Unmarshal(content, &metadata); err != nil || len(metadata.Snapshots) == 0 {
		return totals, err
	}
	return metadata.Snapshots[len(metadata.Snapshots)-1].Summary, nil
}

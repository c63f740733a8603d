package kafka

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
)

var (
	// plainLogTable gives each label key a column, and has the default layout.
	plainLogTable = []string{"table.format=json", "table.column.types=timestamp:timestamptz"}
	// mappedLogTable has the labels in one column, and logLayout is the layout that the manual's guide for logs recommends.
	mappedLogTable = []string{"table.format=json", "table.column.types=timestamp:timestamptz,kubernetes.labels:map<string>"}
	logLayout      = []string{"table.partition.by=hour(timestamp)", "table.sort.by=service,timestamp", "table.bloom.filters=trace_id"}
)

// logTopic is a topic with three days of logs.
type logTopic struct {
	*lake
	*kubernetesLogs
	topic string
}

// tablesLogs measures the conversion of wide logs, and the bytes that DuckDB reads for three typical queries.
func tablesLogs(ctx context.Context, r *run) error {
	return r.onLogs(ctx, size(r, 2100.0, 40), func(ctx context.Context, l *logTopic) error {
		plain, t, err := l.convert(ctx, "conversion", plainLogTable)
		if err != nil {
			return err
		}
		efficiency := float64(l.bytes) / mega / plain.cpu.Seconds()
		r.atLeast("logs with 900 rare label keys become a table, for a second of CPU", efficiency, 35, " MB")
		if _, err := l.plane.DropTable(ctx, &ops.DropTableRequest{TableID: t.TableID}); err != nil {
			return err
		}
		return l.measureLayout(ctx)
	})
}

// tablesPartitions measures the memory of a broker whose table has far too many active partitions.
func tablesPartitions(ctx context.Context, r *run) error {
	for _, partitions := range []int{1000, 10_000} {
		r.peakMemory = 0
		err := r.onLogs(ctx, size(r, 1000.0, 20), func(ctx context.Context, l *logTopic) error {
			partitioning := fmt.Sprintf("table.partition.by=bucket(%d,trace_id)", partitions)
			_, t, err := l.convert(ctx, "partitions", append(slices.Clip(mappedLogTable), partitioning))
			if err == nil {
				t, err = l.awaitMaintenance(ctx)
			}
			if err == nil {
				r.note("data files", float64(t.Totals.Files), "")
			}
			return err
		})
		if err != nil {
			return err
		}
		peak := float64(r.peakMemory) / mebi
		figure := fmt.Sprintf("a broker's peak memory with %s active partitions of a table", number(partitions))
		r.atMost(figure, peak, 1024, " MiB")
	}
	return nil
}

// onLogs measures a new cluster with so many MB of logs. Each run has another seed, so that no tuning can depend on the records.
func (r *run) onLogs(ctx context.Context, megabytes float64, m func(context.Context, *logTopic) error) error {
	seed := rand.Uint64N(1e6)
	r.describe("%s MB of Kubernetes logs over three days, with the seed %d", number(megabytes), seed)
	return r.onLake(ctx, func(ctx context.Context, l *lake) error {
		logs := newKubernetesLogs(seed, int64(megabytes*mega/logBytes))
		s, err := l.stream(ctx, streamConfig{
			partitions: backlogPartitions, route: viaBucket, producers: inZone("a", 2), value: logs.value,
			timestamp: func(_ int32, n int64) time.Time { return logs.sentAt(n * backlogPartitions) },
			settings:  []clientSetting{linger(100 * time.Millisecond), {"50,000 buffered records", kgo.MaxBufferedRecords(50_000)}},
		})
		if err != nil {
			return err
		}
		err = l.withoutLatency(func() error { return s.fill(ctx, logs.records) })
		s.closeProducers()
		if err != nil {
			return err
		}
		r.note("records", float64(logs.bytes)/mega, " MB")
		return m(ctx, &logTopic{l, logs, s.topic})
	}, noMerging...)
}

// convert measures a new table from the change of the config until the last row is committed.
func (l *logTopic) convert(ctx context.Context, name string, settings []string) (_ phase, t *ops.DescribeTableResponse, _ error) {
	var configs []kadm.AlterConfig
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		configs = append(configs, kadm.AlterConfig{Name: key, Value: &value})
		l.run.setting("`" + setting + "`")
	}
	if err := l.emptyCaches(ctx); err != nil {
		return phase{}, nil, err
	}
	measured, err := l.measure(ctx, name, func() (err error) {
		if err = l.enableTables(ctx, time.Second, []string{l.topic}, configs...); err == nil {
			t, err = l.awaitTable(ctx, l.topic, l.records)
		}
		return err
	})
	if err == nil {
		l.run.withRequests(measured).note(name, float64(l.bytes)/mega/measured.took.Seconds(), " MB/s")
		l.run.note("the brokers' CPU", measured.cpu.Seconds(), " s")
	}
	return measured, t, err
}

// awaitMaintenance returns the table once the table has had no commit for some time, and no broker is in the middle of a long pass.
func (l *logTopic) awaitMaintenance(ctx context.Context) (t *ops.DescribeTableResponse, _ error) {
	const quiet = 30 * time.Second // more than the 12 lags after which staged rows are distributed, and partitions are merged
	const idlePercent = 15
	err := localcluster.Within(ctx, 20*time.Minute, "the end of the table's maintenance", func() (_ bool, err error) {
		before, beforeErr := l.usage()
		if err := cmp.Or(beforeErr, sleep.For(ctx, 5*time.Second)); err != nil {
			return false, err
		}
		after, err := l.usage()
		if err != nil {
			return false, err
		}
		for i := range after {
			if 100*ratio(after[i].CPU-before[i].CPU, 5*time.Second) > idlePercent {
				return false, nil
			}
		}
		t, err = l.plane.DescribeTable(ctx, &ops.DescribeTableRequest{TopicName: l.topic})
		return err == nil && time.Since(time.UnixMilli(t.CommittedAt)) >= quiet, err
	})
	return t, err
}

// measureLayout converts the topic with logLayout, and queries the table.
func (l *logTopic) measureLayout(ctx context.Context) error {
	_, t, err := l.convert(ctx, "conversion with a layout", slices.Concat(mappedLogTable, logLayout))
	if err != nil {
		return err
	}
	maintenance, err := l.measure(ctx, "maintenance", func() (err error) {
		t, err = l.awaitMaintenance(ctx)
		return err
	})
	if err != nil {
		return err
	}
	l.run.withRequests(maintenance).note("the brokers' CPU for the remaining maintenance", maintenance.cpu.Seconds(), " s")
	l.run.note(fmt.Sprintf("%d data files", t.Totals.Files), float64(t.Totals.Bytes)/mega, " MB")
	return l.measureQueries(ctx, t)
}

func (l *logTopic) measureQueries(ctx context.Context, t *ops.DescribeTableResponse) error {
	all, err := l.bytesRead(ctx, t, "true", l.records)
	if err != nil {
		return err
	}
	for _, q := range []struct {
		name, filter string
		rows         int64
		percent      float64
	}{
		{"the last hour by event time", fmt.Sprintf("timestamp >= '%s'", l.lastHour().Format(time.RFC3339)), l.ofLastHour, 3},
		{"one small service", fmt.Sprintf("service = '%s'", l.smallService), l.ofSmall, 5},
		{"one trace id", fmt.Sprintf("trace_id = '%s'", l.trace), l.ofTrace, 5},
	} {
		read, err := l.bytesRead(ctx, t, q.filter, q.rows)
		if err != nil {
			return err
		}
		share := 100 * ratio(read, all)
		l.run.atMost("bytes that DuckDB reads for "+q.name+", as a share of the query without its filter", share, q.percent, " %")
	}
	return nil
}

// bytesRead reads the whole matching rows in a new process of DuckDB, and returns the bytes of the bucket's responses,
// including the table's metadata.
func (l *logTopic) bytesRead(ctx context.Context, t *ops.DescribeTableResponse, filter string, rows int64) (int64, error) {
	query := fmt.Sprintf("SELECT count(*) AS n, max(hash(t)) FROM %s t WHERE %s", icebergScan(t.Location+"/"+t.Metadata), filter)
	var took scanTime
	measured, err := l.measure(ctx, "query", func() (err error) {
		took, err = l.queryDuckDB(ctx, query, rows)
		return err
	})
	l.run.note(fmt.Sprintf("WHERE %s: %.1f s, %d GETs", filter, took.elapsed.Seconds(), measured.Gets), float64(measured.GetBytes)/mega, " MB")
	return measured.GetBytes, err
}

package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/bench/internal/page"
	"github.com/cpnode/cpnode/ops"
)

const backlogPartitions = 12

// conversion is how fast a backlog has become a table.
type conversion struct {
	rate       float64 // MB/s
	efficiency float64 // MB for a second of CPU
	bytes      int64   // of the data files
}

func (c conversion) publish(r *run, system string) {
	const row = "conversion of a backlog in Avro"
	r.publish(page.Tables, row, system, number(c.rate)+" MB/s")
	r.publish(page.Tables, row+", per core", system, number(c.efficiency)+" MB/s")
}

// tablesBacklog has cpnode and then Iceberg's sink convert the same topic, each from the bucket with empty caches.
func tablesBacklog(ctx context.Context, r *run) error {
	total := size(r, 2000.0, 20)
	r.describe("a backlog of %s MB in %d partitions becomes a table", number(total), backlogPartitions)
	return r.onLake(ctx, func(ctx context.Context, l *lake) error {
		s, err := l.orderBacklog(ctx, total, l.orders.value)
		if err != nil {
			return err
		}
		own, err := l.convertBacklog(ctx, s)
		if err != nil {
			return err
		}
		if r.kafka == "" {
			r.report("the sink is not measured", "needs `--kafka`", target{})
			return nil
		}
		sink, err := l.sinkBacklog(ctx, s)
		if err != nil {
			return err
		}
		r.note("MB/s against the sink's", ratio(own.rate, sink.rate), " times")
		r.note("MB for a second of CPU against the sink's", ratio(own.efficiency, sink.efficiency), " times")
		own.publish(r, cpnodeName)
		sink.publish(r, "Iceberg's Kafka Connect sink")
		return nil
	}, noMerging...)
}

// orderBacklog creates a topic with so many MB of orders.
func (l *lake) orderBacklog(ctx context.Context, megabytes float64, value func(int64) []byte) (*stream, error) {
	buffer := clientSetting{"10,000 buffered records (the backlog)", kgo.MaxBufferedRecords(10_000)}
	s, err := l.stream(ctx, streamConfig{
		partitions: backlogPartitions, route: viaBucket, producers: inZone("a", 2), value: value,
		settings: []clientSetting{linger(100 * time.Millisecond), buffer},
	})
	if err != nil {
		return nil, err
	}
	defer s.closeProducers()
	return s, l.withoutLatency(func() error { return s.fill(ctx, recordsIn(megabytes)) })
}

// convertBacklog measures from the change of the config until the last row is committed.
func (l *lake) convertBacklog(ctx context.Context, s *stream, configs ...kadm.AlterConfig) (conversion, error) {
	if err := l.emptyCaches(ctx); err != nil {
		return conversion{}, err
	}
	var t *ops.DescribeTableResponse
	measured, err := l.measure(ctx, "cpnode", func() (err error) {
		// The last records of the backlog must not wait until they are due.
		if err := l.enableTables(ctx, time.Second, []string{s.topic}, configs...); err != nil {
			return err
		}
		t, err = l.awaitTable(ctx, s.topic, s.sent)
		return err
	})
	if err != nil {
		return conversion{}, err
	}
	r := l.run
	c := conversion{measured.rate(s.sent), measured.efficiency(s.sent), t.Totals.Bytes}
	r.withRequests(measured).note("cpnode", c.rate, " MB/s")
	r.note("cpnode, for a second of the brokers' CPU", c.efficiency, " MB")
	r.note("cpnode's data files", float64(t.Totals.Bytes)/mega, " MB")
	return c, nil
}

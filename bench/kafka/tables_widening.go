package kafka

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/registry/format"
	"github.com/cpnode/cpnode/server/localcluster"
)

// wideningPatience is how long the widening of one column may take.
const wideningPatience = 30 * time.Minute

// tablesWidening measures how long a record waits for its row, if the record brings the first fraction for a column of integers. Only the
// first thousand rows have the sparse column bonus, and all rows have the dense column quantity.
func tablesWidening(ctx context.Context, r *run) error {
	const rowsWithBonus = 1000
	tableMB := size(r, 2000.0, 30)
	r.describe("a sparse and a dense column widen, in a table of %s MB with orders in plain JSON", number(tableMB))
	schema, err := format.Parse(&format.Source{Type: format.Avro, Text: orderSchema})
	if err != nil {
		return err
	}
	return r.onLake(ctx, func(ctx context.Context, l *lake) error {
		var fraction []byte // replaces the orders once the table is full
		value := func(n int64) []byte {
			if fraction != nil {
				return fraction
			}
			text := l.orderAsJSON(schema, n)
			if n < rowsWithBonus {
				return slices.Concat([]byte(`{"bonus": 1,`), text[1:])
			}
			return text
		}
		s, err := l.fillTable(ctx, tableMB, value)
		if err != nil {
			return err
		}
		for _, c := range []struct{ kind, field string }{{"sparse", "bonus"}, {"dense", "quantity"}} {
			fraction = fmt.Appendf(nil, `{%q: 0.5}`, c.field)
			if err := l.measureWidening(ctx, s, c.kind); err != nil {
				return err
			}
		}
		return nil
	}, noMerging...)
}

// fillTable creates a table of plain JSON, and adds records until its data files have the given size.
func (l *lake) fillTable(ctx context.Context, tableMB float64, value func(int64) []byte) (*stream, error) {
	buffer := clientSetting{"10,000 buffered records", kgo.MaxBufferedRecords(10_000)}
	s, err := l.stream(ctx, streamConfig{
		partitions: backlogPartitions, route: viaBucket, producers: inZone("a", 2), value: value,
		settings: []clientSetting{linger(100 * time.Millisecond), buffer},
	})
	if err != nil {
		return nil, err
	}
	if err := l.enableTables(ctx, time.Second, []string{s.topic}, kadm.AlterConfig{Name: "table.format", Value: new("json")}); err != nil {
		return nil, err
	}
	return s, l.withoutLatency(func() error {
		for {
			if err := s.fill(ctx, recordsIn(tableMB/4)); err != nil {
				return err
			}
			t, err := l.awaitTable(ctx, s.topic, s.sent)
			if err != nil || float64(t.Totals.Bytes)/mega >= tableMB {
				return err
			}
		}
	})
}

// measureWidening sends one record, and reports the time until the table has its row.
func (l *lake) measureWidening(ctx context.Context, s *stream, kind string) error {
	if err := s.fill(ctx, 1); err != nil {
		return err
	}
	began := time.Now()
	var t *ops.DescribeTableResponse
	err := localcluster.Within(ctx, wideningPatience, "the widening of the "+kind+" column", func() (_ bool, err error) {
		t, err = l.plane.DescribeTable(ctx, &ops.DescribeTableRequest{TopicName: s.topic})
		if err == nil && (t.Split != "" || t.Missed.Rows > 0 || t.Problem != "") {
			err = fmt.Errorf("the %s column does not widen: %s %+v %s", kind, t.Split, t.Missed, t.Problem)
		}
		return err == nil && t.Totals.Rows == s.sent, err
	})
	if err != nil {
		return err
	}
	figure := fmt.Sprintf("lag for the %s column, with %s MB of data files", kind, number(float64(t.Totals.Bytes)/mega))
	l.run.note(figure, time.Since(began).Seconds(), " s")
	return nil
}

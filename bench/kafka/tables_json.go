package kafka

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/cpnode/cpnode/bench/internal/page"
	"github.com/cpnode/cpnode/registry/format"
)

// tablesJSON converts the same orders in Avro and in plain JSON. Both rates count the bytes of Avro, so they compare records.
func tablesJSON(ctx context.Context, r *run) error {
	total := size(r, 500.0, 20)
	r.describe("backlogs of the same %s records become tables, in Avro and in plain JSON", number(recordsIn(total)))
	schema, err := format.Parse(&format.Source{Type: format.Avro, Text: orderSchema})
	if err != nil {
		return err
	}
	return r.onLake(ctx, func(ctx context.Context, l *lake) error {
		asJSON := func(n int64) []byte { return l.orderAsJSON(schema, n) }
		avro, err := l.convertOrders(ctx, total, l.orders.value, "bytes")
		if err != nil {
			return err
		}
		plain, err := l.convertOrders(ctx, total, asJSON, "json")
		if err != nil {
			return err
		}
		if plain.bytes < avro.bytes/2 {
			return errors.New("the table of plain JSON lacks values")
		}
		r.atLeast("the rate of plain JSON against Avro's", ratio(plain.rate, avro.rate), 0.5, " times")
		r.publish(page.Tables, "CPU for the same records in plain JSON", cpnodeName, number(avro.efficiency/plain.efficiency)+" times as much")
		return nil
	}, noMerging...)
}

// orderAsJSON returns the nth order as plain JSON. schema is the parsed orderSchema.
func (l *lake) orderAsJSON(schema *format.Schema, n int64) []byte {
	const frameBytes = 5
	text, _ := schema.Decode(l.orders.value(n)[frameBytes:], nil) // every order fits the schema
	return text
}

func (l *lake) convertOrders(ctx context.Context, megabytes float64, value func(int64) []byte, tableFormat string) (conversion, error) {
	s, err := l.orderBacklog(ctx, megabytes, value)
	if err != nil {
		return conversion{}, err
	}
	return l.convertBacklog(ctx, s, kadm.AlterConfig{Name: "table.format", Value: &tableFormat})
}

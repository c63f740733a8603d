package convert

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/tables/internal/columns"
)

// BenchmarkRound converts 20,000 records into a table that already has their columns.
func BenchmarkRound(b *testing.B) {
	const order = `{"id": %d, "amount": %d.25, "status": "paid", "buyer": {"name": "Ada %d", "age": 36}, "tags": ["new", "gift"]}`
	const schema = `{"type": "record", "name": "v", "fields": [{"name": "id", "type": "long"}, {"name": "amount", "type": "double"},
		{"name": "status", "type": "string"}, {"name": "tags", "type": {"type": "array", "items": "string"}}, {"name": "buyer", "type":
		{"type": "record", "name": "b", "fields": [{"name": "name", "type": "string"}, {"name": "age", "type": "long"}]}}]}`
	for _, format := range []string{"json", "avro"} {
		b.Run(format, func(b *testing.B) {
			x := newTable(b, columns.New().Revised(), "json")
			encode := func(record string) []byte { return []byte(record) }
			if format == "avro" {
				encode = x.register("AVRO", schema)
			}
			values := make([][]byte, 200)
			for i := range values {
				values[i] = encode(fmt.Sprintf(order, i*7919, i, i))
			}
			x.convert(values[0])
			for b.Loop() {
				job := x.job()
				job.Schema = job.Schema.WithOneColumnPerField()
				r := newRound(job)
				for i := range 20_000 {
					if err := r.take(x.ctx, &cursor{}, &recordbatch.Entry{Value: values[i%len(values)], Timestamp: 1}); err != nil {
						b.Fatal(err)
					}
				}
				require.NoError(b, r.finish(x.ctx, &Result{}))
			}
		})
	}
}

package main

import (
	"bytes"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/test/framework/must"
)

const markup = `<img src=x onerror="document.title='injected'"><script>alert(1)</script>`

// writeSamples writes records that are hard to show to the topic samples.
func (c *clients) writeSamples(ctx context.Context) {
	producer := c.connect(kgo.DefaultProduceTopic("samples"), kgo.ProducerBatchMaxBytes(20<<20), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.TransactionalID("samples"))
	configs := map[string]*string{"max.message.bytes": new("20971520"), "retention.ms": new("604800000")}
	must.Get(kadm.NewClient(c.connect()).CreateTopic(ctx, 1, -1, configs, "samples"))
	write := func(commit kgo.TransactionEndTry, records ...*kgo.Record) {
		must.Do(producer.BeginTransaction())
		must.Do(producer.ProduceSync(ctx, records...).FirstErr())
		must.Do(producer.EndTransaction(ctx, commit))
	}
	write(kgo.TryAbort, kgo.KeyStringRecord("undone", "never committed"))
	write(kgo.TryCommit,
		kgo.KeySliceRecord([]byte("huge"), append(bytes.Repeat([]byte("Zwölf Boxkämpfer. "), 10<<20/20), "needle"...)),
		kgo.KeySliceRecord([]byte{0, 0, 0, 42}, []byte("\x00\x00\x00\x00\x07\x0eAvro\xff\xfe and more bytes than a line")),
		&kgo.Record{Key: []byte("deleted")},
		&kgo.Record{Key: []byte("<b>key</b>"), Value: []byte(markup), Headers: []kgo.RecordHeader{{Key: "<i>header</i>", Value: []byte(markup)}}},
		&kgo.Record{Key: []byte("order-1"), Value: []byte(`{"id":12345678901234567890,"total":19.90,"note":"a \"b\", {c}","items":[{"sku":"socks","count":2}],"coupons":[],"paid":true}`),
			Headers: []kgo.RecordHeader{{Key: "content-type", Value: []byte("application/json")}, {Key: "trace", Value: []byte{0xca, 0xfe, 0}}}})
}

// sale is the value of the shop's nth record.
func sale(n int) []byte {
	items := []string{"socks", "kettle", "lamp", "notebook", "umbrella"}
	return fmt.Appendf(nil, `{"id":%d,"customer":"c-%04d","item":%q,"count":%d,"total":%d.%02d,"currency":"EUR","status":"placed"}`, n, n*7919%10_000, items[n%len(items)], 1+n%3, 5+n*31%90, n*17%100)
}

package server_test

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// startRegistryNode starts a node with a schema registry, whose table has the default format.
func startRegistryNode(t *testbed.Bed) *tableNode {
	n := startTableNode(t, func(c *server.Config) { c.SchemaRegistry.Addr = "127.0.0.1:0" })
	n.configure("table.format", "bytes")
	return n
}

// register returns the prefix of the records with a schema.
func (n *tableNode) register(subject, format, text string, references ...sr.SchemaReference) []byte {
	registry, err := sr.NewClient(sr.HTTPClient(n.HTTP), sr.URLs("http://"+n.SchemaRegistryAddresses().HTTP.Advertised))
	require.NoError(n, err)
	schema := sr.Schema{Schema: text, References: references}
	require.NoError(n, schema.Type.UnmarshalText([]byte(format)))
	created, err := registry.CreateSchema(n.Context(), subject, schema)
	require.NoError(n, err)
	return slices.Clip(binary.BigEndian.AppendUint32([]byte{0}, uint32(created.ID)))
}

const paymentSchema = `{"type": "record", "name": "shop.Payment", "fields": [{"name": "payer", "type": "string"}]}`

// pay produces a record of paymentSchema, and returns the table's column payer.
func (n *tableNode) pay(prefix []byte, headers ...kgo.RecordHeader) []any {
	n.produce(kafkaClient(n.Bed, n.Server), &kgo.Record{Value: append(prefix, "\x06ada"...), Headers: headers})
	return column(n.rows(), "payer")
}

func TestALongValueIsNotTakenForASchemaID(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startRegistryNode(t)
		n.register("payments-value", "AVRO", paymentSchema)
		n.register("orders-key", "AVRO", `"long"`)
		var values []any
		for _, number := range []uint64{1<<24 - 1, 1 << 24, 1<<24 + 0x046162, 2 << 24, 3 << 24} {
			value := binary.BigEndian.AppendUint64(nil, number)
			n.produce(kafkaClient(t, n.Server), &kgo.Record{Value: value})
			values = append(values, string(value))
		}
		require.ElementsMatch(t, values, column(n.rows(), "value"))
		require.Zero(t, n.commit().Missed.Rows)
	})
}

func TestANewTableDecodesOnlyTheSchemasOfItsTopic(t *testing.T) {
	for _, subject := range []string{"orders-value", "orders-shop.Payment", "shop.Payment"} {
		t.Run(subject, func(t *testing.T) {
			testbed.Run(t, func(t *testbed.Bed) {
				n := startRegistryNode(t)
				prefix := n.register("payments-value", "AVRO", paymentSchema)
				require.Equal(t, []any{nil}, n.pay(prefix))
				require.Equal(t, "undecoded", n.commit().Missed.Fields[0].Cause)
				n.register(subject, "AVRO", paymentSchema)
				require.ElementsMatch(t, []any{nil, "ada"}, n.pay(prefix))
			})
		})
	}
}

func TestATableDecodesTheSchemasThatItsOwnReferTo(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startRegistryNode(t)
		prefix := n.register("payments-value", "AVRO", paymentSchema)
		n.register("orders-value", "AVRO", `["shop.Payment"]`, sr.SchemaReference{Name: "shop.Payment", Subject: "payments-value", Version: 1})
		require.Equal(t, []any{"ada"}, n.pay(prefix))
	})
}

func TestATableOfCopiedRecordsNeedsOneSettingAtMost(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startRegistryNode(t)
		prefix := n.register("payments-value", "AVRO", paymentSchema)
		require.Equal(t, []any{"ada"}, n.pay(prefix, kgo.RecordHeader{Key: "__dlq.errors.topic", Value: []byte("payments")}))
		require.ElementsMatch(t, []any{"ada", nil}, n.pay(prefix, kgo.RecordHeader{Key: "__dlq.errors.topic", Value: []byte("refunds")}))
		n.configure("table.value.subject", "payments-value")
		n.rewrite()
		require.Equal(t, []any{"ada", "ada", "ada"}, n.pay(prefix))
	})
}

func TestKeysWithDifferentFieldsHaveDifferentRows(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startJSONTable(t, true)
		n.produceKeyed(`{"user":7} {}`, `{"order":7} {}`, `{"of":{"user":7}} {}`, `{"of":{"order":7}} {}`, `{"user":7.0,"shop":null} {}`)
		require.ElementsMatch(t, []string{`{"order":7}`, `{"of":{"user":7}}`, `{"of":{"order":7}}`, `{"user":7.0,"shop":null}`}, n.keys())
	})
}

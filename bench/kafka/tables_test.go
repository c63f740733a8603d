package kafka

import (
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"github.com/twmb/avro"
)

func TestQuickTables(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: builds cpnode, and starts three nodes")
	}
	report, err := Run(t.Context(), Options{Quick: true, Only: "tables-backlog,tables-files", More: CheckoutWorks(), Objects: t.TempDir()})
	require.NoError(t, err)
	var out strings.Builder
	require.NoError(t, report.WriteMarkdown(&out))
	require.Regexp(t, `\| cpnode \| [\d.,]+ MB/s \|  \|  \| [1-9]\d* \| [1-9]\d* \|`, out.String(), "the backlog is read from the bucket")
	require.Contains(t, out.String(), "| needs `--kafka` |  |  |", "no target is met without a comparison")
	require.Regexp(t, `their data files \| [1-9]\d* \| ≤ [1-9]\d* \|`, out.String())
}

func TestAvroOrdersFitTheirSchemaAndCompressInPart(t *testing.T) {
	schema, err := avro.Parse(orderSchema)
	require.NoError(t, err)
	orders := newAvroOrders(7)
	var all []byte
	for n := range int64(1000) {
		value := orders.value(n)
		require.Len(t, value, recordBytes)
		require.Equal(t, []byte{0, 0, 0, 0, 7}, value[:5])
		var fields map[string]any
		rest, err := schema.Decode(value[5:], &fields)
		require.NoError(t, err)
		require.Empty(t, rest)
		require.Len(t, fields, 20)
		all = append(all, value...)
	}
	encoder, err := zstd.NewWriter(nil)
	require.NoError(t, err)
	require.InDelta(t, 3, ratio(len(all), len(encoder.EncodeAll(all, nil))), 0.5)
}

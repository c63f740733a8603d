package glue

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func metadataWith(fields ...string) string {
	const schemas = `{"current-schema-id": 1, "schemas": [{"schema-id": 1, "fields": [%s]}, {"schema-id": 0, "fields": []}]}`
	return fmt.Sprintf(schemas, strings.Join(fields, ","))
}

func wideMetadata(columns, nameBytes int) string {
	var fields []string
	doc := strings.Repeat("é", 200)
	for i := range columns {
		fields = append(fields, fmt.Sprintf(`{"id": %d, "name": "%0*d", "type": "int", "doc": %q}`, i, nameBytes, i, doc))
	}
	return metadataWith(fields...)
}

func TestColumnsHaveHivesTypes(t *testing.T) {
	const nested = `{"type": "struct", "fields": [
		{"name": "at", "type": "timestamptz"},
		{"name": "tags", "type": {"type": "map", "key": "string", "value": {"type": "list", "element": "decimal(9, 2)"}}}]}`
	columns, isComplete, err := columnsOf([]byte(metadataWith(`{"id": 4, "name": "order", "doc": "Its note", "type": `+nested+`}`)), nil)
	require.NoError(t, err)
	require.True(t, isComplete)
	require.Equal(t, []Column{{
		Name: "order", Type: "struct<at:timestamp,tags:map<string,array<decimal(9,2)>>>", Comment: "Its note",
		Parameters: map[string]string{"iceberg.field.id": "4", "iceberg.field.optional": "true", "iceberg.field.current": "true"},
	}}, columns)
}

func TestColumnsFitGluesLimits(t *testing.T) {
	columns, isComplete, err := columnsOf([]byte(wideMetadata(10, 10)), nil)
	require.NoError(t, err)
	require.True(t, isComplete)
	require.Len(t, columns[0].Comment, 254)
	require.True(t, utf8.ValidString(columns[0].Comment))

	columns, isComplete, _ = columnsOf([]byte(wideMetadata(1000, 100)), nil)
	require.True(t, isComplete, "comments are dropped before columns")
	require.Empty(t, columns[0].Comment)

	columns, isComplete, _ = columnsOf([]byte(wideMetadata(1000, 255)), nil)
	require.False(t, isComplete)
	require.Greater(t, len(columns), 500)

	columns, isComplete, _ = columnsOf([]byte(wideMetadata(1, 256)), nil)
	require.False(t, isComplete)
	require.Empty(t, columns)
}

func TestColumnsKeepWhatUsersHaveEntered(t *testing.T) {
	for _, count := range []int{2, 1000} { // the comments and parameters of 1,000 columns do not fit
		metadata := []byte(wideMetadata(count, 100))
		old, _, err := columnsOf(metadata, nil)
		require.NoError(t, err)
		untouched := old[1]
		old[0].Comment = "In cents"
		old[0].Parameters = map[string]string{"pii": "no", "iceberg.field.id": "77"}
		columns, isComplete, err := columnsOf(metadata, old)
		require.NoError(t, err)
		require.True(t, isComplete)
		require.Equal(t, "In cents", columns[0].Comment)
		require.Equal(t, "no", columns[0].Parameters["pii"])
		require.NotEqual(t, "77", columns[0].Parameters["iceberg.field.id"])
		require.Equal(t, untouched, columns[1])
	}
}

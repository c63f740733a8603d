package journal

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
)

func TestAResponseOfManyRecordsIsReadInParts(t *testing.T) {
	const records = 600_000
	response := bytes.Clone(batchtest.Of(records, nil))
	first, next, err := entriesOf(response, 0)
	require.NoError(t, err)
	require.Less(t, len(first), records)
	rest, next, err := entriesOf(response, next)
	require.NoError(t, err)
	require.Len(t, rest, records-len(first))
	require.EqualValues(t, records, next)
}

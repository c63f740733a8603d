package compact

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/merge/internal/mergetest"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
)

func TestABatchThatIsTooLargeToHoldIsCompactedInAStream(t *testing.T) {
	const zstd = 4
	w := newCompacted(t, 1, ampleTable, nil)
	large := strings.Repeat("x", recordbatch.MaxPartBytes+1)
	w.Send(mergetest.SendOptions{}, mergetest.Put("large", "old"))
	sent := w.Send(mergetest.SendOptions{Codec: zstd}, mergetest.Put("a", "1"), mergetest.Put("large", large), mergetest.Put("b", "1"))
	w.Send(mergetest.SendOptions{}, mergetest.Put("a", "2"), mergetest.Put("b", "2"))
	require.Zero(t, w.compact().Unreadable)
	left := w.Consume(0, true)
	require.Len(t, left, 3)
	require.Equal(t, []int64{sent[1].Offset, sent[1].Time}, []int64{left[0].Offset, left[0].Time})
	require.True(t, *left[0].Value == large)

	w.Send(mergetest.SendOptions{}, mergetest.Put("large", "new"))
	require.Zero(t, w.compact().Unreadable)
	w.RequireRecords("4:a=2 5:b=2 6:large=new")
}

package compact

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/merge/internal/mergetest"
	"github.com/cpnode/cpnode/objectstore"
)

func TestALostObjectIsTriedWithoutReadingItsPartition(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.Send(mergetest.SendOptions{}, mergetest.Put("a", "1"))
	w.Send(mergetest.SendOptions{}, mergetest.Put("b", "1"))
	w.Send(mergetest.SendOptions{}, mergetest.Put("a", "2"))
	w.Bucket.Fault = func(_ context.Context, key string, _ int) (io.ReadCloser, error) {
		if key == mergetest.SourceKey(0) {
			return nil, objectstore.ErrNotFound
		}
		return nil, nil
	}
	require.EqualValues(t, 1, w.compact().Passes)
	background := func(after time.Duration) Totals {
		w.Clock.Advance(after)
		totals, err := w.compactor.cycle(t.Context(), w.Clock.Now())
		require.NoError(t, err)
		return totals
	}
	clear(w.Bucket.Gets)
	for range 3 {
		require.Equal(t, Totals{Unreadable: 1}, background(retryEvery))
		require.Zero(t, background(time.Minute))
		require.Zero(t, w.compactor.Delay())
	}
	require.Len(t, w.Bucket.Gets, 1, "no other object is read")

	w.Bucket.Fault = nil
	require.EqualValues(t, 1, background(retryEvery).Passes)
	w.RequireRecords("1:b=1 2:a=2")
	require.Zero(t, background(retryEvery))
}

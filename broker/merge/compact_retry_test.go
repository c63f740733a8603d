package merge

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/worker"
)

func TestALostObjectIsTriedWithoutReadingItsPartition(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.send(sending{}, put("a", "1"))
	w.send(sending{}, put("b", "1"))
	w.send(sending{}, put("a", "2"))
	w.bucket.fault = func(_ context.Context, key string, _ int) (io.ReadCloser, error) {
		if key == sourceKey(0) {
			return nil, objectstore.ErrNotFound
		}
		return nil, nil
	}
	require.EqualValues(t, 1, w.compact().Passes)
	background := func(after time.Duration) CompactTotals {
		w.clock.Advance(after)
		totals, err := w.compactor.cycle(t.Context(), w.clock.Now())
		require.NoError(t, err)
		return totals
	}
	clear(w.bucket.gets)
	for range 3 {
		require.Equal(t, CompactTotals{Unreadable: 1}, background(retryEvery))
		require.Zero(t, background(time.Minute))
		require.Zero(t, w.compactor.Delay())
	}
	require.Len(t, w.bucket.gets, 1, "no other object is read")

	w.bucket.fault = nil
	require.EqualValues(t, 1, background(retryEvery).Passes)
	w.shows("1:b=1 2:a=2")
	require.Zero(t, background(retryEvery))
}

var errReadOnly = errors.New("read-only")

type readOnlyPlane struct{ *compacted }

func (readOnlyPlane) ReadOnly() error { return errReadOnly }

func TestWorkersRestInAReadOnlyCluster(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.send(sending{}, put("a", "1"), put("a", "2"))
	w.clock.Advance(time.Hour)
	plane, index := readOnlyPlane{w}, w.index
	w.compactor.plane, w.merger.plane = plane, plane
	gatherer := NewGatherer(DefaultGatherConfig(), nil, w.read, w.bucket, func() string { return prefix }, worker.Deps{Clock: w.clock})
	gatherer.plane = plane

	for _, run := range []func(context.Context){w.compactor.Run, w.merger.Run, gatherer.Run} {
		ctx, stop := context.WithCancel(t.Context())
		go func() {
			defer stop()
			_ = w.clock.BlockUntilContext(ctx, 1) // the first cycle has ended
		}()
		run(ctx)
	}
	_, compactErr := w.compactor.RunOnce(t.Context())
	_, mergeErr := w.merger.RunOnce(t.Context())
	_, gatherErr := gatherer.RunOnce(t.Context())
	require.Equal(t, []error{errReadOnly, errReadOnly, errReadOnly}, []error{compactErr, mergeErr, gatherErr})
	require.Empty(t, w.bucket.gets)
	require.Equal(t, index, w.index, "nothing is logged")
}

package merge

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/merge/internal/mergetest"
)

var errReadOnly = errors.New("read-only")

type readOnlyPlane struct {
	*compacted
	Planner
}

func (readOnlyPlane) ReadOnly() error { return errReadOnly }

func TestWorkersPauseInAReadOnlyCluster(t *testing.T) {
	w := newCompacted(t, 1, 1<<20, nil)
	w.Send(mergetest.SendOptions{}, mergetest.Put("a", "1"), mergetest.Put("a", "2"))
	w.Clock.Advance(time.Hour)
	plane, index := readOnlyPlane{w, w.planner()}, w.Index
	compactor := NewCompactor(DefaultCompactConfig(), plane, w.Bucket, w.KeyPrefix, w.Deps())
	merger := New(DefaultConfig(), plane, w.Read, w.Bucket, w.KeyPrefix, w.Deps())
	gatherer := NewGatherer(DefaultGatherConfig(), plane, w.Read, w.Bucket, w.KeyPrefix, w.Deps())

	for _, run := range []func(context.Context){compactor.Run, merger.Run, gatherer.Run} {
		ctx, stop := context.WithCancel(t.Context())
		go func() {
			defer stop()
			_ = w.Clock.BlockUntilContext(ctx, 1) // the first cycle has ended
		}()
		run(ctx)
	}
	_, compactErr := compactor.RunOnce(t.Context())
	_, mergeErr := merger.RunOnce(t.Context())
	_, gatherErr := gatherer.RunOnce(t.Context())
	require.Equal(t, []error{errReadOnly, errReadOnly, errReadOnly}, []error{compactErr, mergeErr, gatherErr})
	require.Empty(t, w.Bucket.Gets)
	require.Equal(t, index, w.Index, "nothing is logged")
}

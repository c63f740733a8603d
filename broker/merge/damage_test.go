package merge

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/merge/internal/mergetest"
	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// dueWorld has 40 objects that are old enough, each with 100 bytes of each of three partitions.
func dueWorld(t *testing.T) *world {
	w := newWorld(t, 3, nil)
	for i := range 40 {
		w.CommitTo(mergetest.SourceKey(i), 100, store.TimestampTypeLogAppend, 0, 1, 2)
	}
	w.Clock.Advance(time.Hour)
	return w
}

func TestDamagedRowStaysAlone(t *testing.T) {
	flip := func(at int) func([]byte) []byte {
		return func(b []byte) []byte {
			b[at] ^= 2
			return b
		}
	}
	for name, c := range map[string]struct {
		damage     func([]byte) []byte // nil: the object is gone
		partitions []int
	}{
		"a bit of a record":     {flip(170), []int{1}},
		"a bit of the delta":    {flip(126), []int{1}},
		"a bit of the length":   {flip(11), []int{0}},
		"zeroed":                {func(b []byte) []byte { return make([]byte, len(b)) }, []int{0, 1, 2}},
		"truncated":             {func(b []byte) []byte { return b[:150] }, []int{1, 2}},
		"truncated to nothing":  {func(b []byte) []byte { return b[:0] }, []int{0, 1, 2}},
		"the object is missing": {nil, []int{0, 1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, key := dueWorld(t), mergetest.SourceKey(5)
			sound := w.Content(key)
			require.NoError(t, w.Objects.Delete(t.Context(), []string{key})[0])
			if c.damage != nil {
				w.PutObject(key, c.damage(bytes.Clone(sound)))
			}
			totals := w.once()
			require.EqualValues(t, len(c.partitions), totals.Damaged)
			require.EqualValues(t, 120-len(c.partitions), totals.Replaced)
			w.PutObject(key, sound)
			for p := range 3 {
				found := w.Found(int32(p))
				if slices.Contains(c.partitions, p) {
					require.Len(t, found, 3)
					require.Equal(t, key, found[1].ObjectKey)
					require.Equal(t, store.TimestampTypeLogAppend, int(found[1].TimestampType))
				} else {
					require.Len(t, found, 1)
				}
				w.Verify(p, 0)
			}
		})
	}
}

func TestOneBadGetCostsARetry(t *testing.T) {
	answer := func(size int) func(context.Context) (io.ReadCloser, error) {
		return func(context.Context) (io.ReadCloser, error) {
			return io.NopCloser(bytes.NewReader(make([]byte, size))), nil
		}
	}
	for name, fault := range map[string]func(context.Context) (io.ReadCloser, error){
		"fails":       func(context.Context) (io.ReadCloser, error) { return nil, errors.New("connection reset") },
		"is short":    answer(10),
		"wrong bytes": answer(300),
		"stalls": func(ctx context.Context) (io.ReadCloser, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := dueWorld(t)
			w.merger.transfer.StallAfter = 100 * time.Millisecond
			w.Bucket.Fault = func(ctx context.Context, key string, n int) (io.ReadCloser, error) {
				if key == mergetest.SourceKey(5) && n == 1 {
					return fault(ctx)
				}
				return nil, nil
			}
			require.Equal(t, Totals{Objects: 1, Bytes: 12_000, Replaced: 120, Merged: 3}, w.once())
			require.Equal(t, 2, w.Bucket.Gets[mergetest.SourceKey(5)])
			w.Verify(0, 0)
		})
	}
}

func TestUnavailableStoreIsNoDamage(t *testing.T) {
	w := dueWorld(t)
	w.Bucket.Fault = func(context.Context, string, int) (io.ReadCloser, error) { return nil, errors.New("unavailable") }
	for range rewrite.UnreadableAfter + 1 {
		_, err := w.merger.RunOnce(t.Context())
		require.ErrorContains(t, err, "unavailable")
	}
	require.EqualValues(t, 120, w.RowsOfLevel(0))
	require.Equal(t, 59*time.Minute, w.merger.Lag())
	w.Bucket.Fault = nil
	require.EqualValues(t, 120, w.once().Replaced)
	require.Zero(t, w.merger.Lag())
}

func TestObjectThatIsAlwaysRefusedHoldsUpNoOthers(t *testing.T) {
	w := dueWorld(t)
	w.Bucket.Fault = func(_ context.Context, key string, _ int) (io.ReadCloser, error) {
		if key == mergetest.SourceKey(5) {
			return nil, errors.New("access denied")
		}
		return nil, nil
	}
	for range rewrite.UnreadableAfter - 1 {
		_, err := w.merger.RunOnce(t.Context())
		require.ErrorContains(t, err, "access denied")
	}
	require.Equal(t, Totals{Objects: 1, Bytes: 11_700, Replaced: 117, Merged: 6, Damaged: 3}, w.once())
}

// An object is also missing when its rows were deleted after the merger had listed them.
func TestRowsThatAreGoneAreNoDamage(t *testing.T) {
	w := dueWorld(t)
	require.NoError(t, w.Objects.Delete(t.Context(), []string{mergetest.SourceKey(0)})[0])
	w.merger.transfer.Objects = &mergetest.PutHook{Store: w.Objects, Before: func() {
		for p := range int32(3) {
			w.Do(&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: mergetest.Topic, Partition: p, Offset: 1}}})
		}
	}}
	require.Equal(t, Totals{Objects: 1, Bytes: 11_700, Replaced: 117, Merged: 3, Refused: 3}, w.once())
}

// Other programs may commit what no broker would.
func TestImpossibleRowsAndSizesHoldUpNoOthers(t *testing.T) {
	for name, change := range map[string]func(*ops.CommitFileRequest){
		"least offset":    func(r *ops.CommitFileRequest) { r.Batches[0].ByteOffset = math.MinInt64 },
		"negative offset": func(r *ops.CommitFileRequest) { r.Batches[0].ByteOffset = -4 << 20 },
		"negative size":   func(r *ops.CommitFileRequest) { r.FileSize = -200_000_000 },
	} {
		t.Run(name, func(t *testing.T) {
			w := dueWorld(t)
			odd := w.File(mergetest.SourceKey(1000), 100, 0, 0, 1)
			w.PutObject(odd.ObjectKey, odd.Bytes)
			odd.Bytes = nil
			change(odd)
			w.Do(odd)
			w.Clock.Advance(time.Hour)
			require.GreaterOrEqual(t, w.once().Replaced, int64(121))
			require.Zero(t, w.RowsOfLevel(0))
		})
	}
}

package read

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
)

// coldStore has the object "old" in an archive storage class until it is restored.
type coldStore struct {
	objectstore.Store
	refusals atomic.Int64
	restored atomic.Bool
}

func (s *coldStore) Get(_ context.Context, key string) (io.ReadCloser, error) {
	if key == "old" && !s.restored.Load() {
		s.refusals.Add(1)
		return nil, &objectstore.Error{Cause: objectstore.CauseArchived, Err: errors.New("InvalidObjectState")}
	}
	return io.NopCloser(strings.NewReader("x")), nil
}

func TestAnArchivedObjectIsRarelyAskedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &coldStore{}
		l := newLoader(store, newMetrics(nil, nil))
		for range 2 * archivedRetryAfter / retryAfter {
			_, err := l.load(t.Context(), "old", 0, 1)
			require.Equal(t, objectstore.CauseArchived, objectstore.CauseOf(err))
			_, err = l.load(t.Context(), "new", 0, 1)
			require.NoError(t, err)
			time.Sleep(retryAfter)
		}
		require.Equal(t, int64(2), store.refusals.Load())
		store.restored.Store(true)
		_, err := l.load(t.Context(), "old", 0, 1)
		require.NoError(t, err)
	})
}

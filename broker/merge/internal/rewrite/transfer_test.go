package rewrite

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/storeio/downlink"
	"github.com/cpnode/cpnode/internal/storeio/storestall"
	"github.com/cpnode/cpnode/objectstore"
)

// slowStore takes half a minute for each GET, and makes progress all the time.
type slowStore struct {
	objectstore.Store
	begun atomic.Int64
}

func (s *slowStore) FillRange(ctx context.Context, _ string, _ int64, _ []byte) error {
	s.begun.Add(1)
	for range 100 {
		if err := sleep.For(ctx, 300*time.Millisecond); err != nil {
			return err
		}
		storestall.ProgressOf(ctx).Note()
	}
	return nil
}

func TestSlowGetsTakeTurnsOnTheSharedLinkAndAreNotCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow, counter := &slowStore{}, prometheus.NewCounter(prometheus.CounterOpts{Name: "unused"})
		objects := objectstore.Intercept(slow, func(_ context.Context, _ objectstore.Request, do func() error) error { return do() })
		r := NewTransfer(objects, counter, counter)
		var gets errgroup.Group
		for range 6 {
			gets.Go(func() error { return r.ReadAt(t.Context(), "a", 0, make([]byte, 4<<20)) })
		}
		time.Sleep(20 * time.Second)
		require.EqualValues(t, 2, slow.begun.Load())
		require.True(t, downlink.Of(objects).IsBusy(), "the store's other users see the same link")
		require.NoError(t, gets.Wait())
		require.EqualValues(t, 6, slow.begun.Load())
	})
}

func TestObjectsThatAreAllRefusedAreGivenUp(t *testing.T) {
	r := &Transfer{failing: map[string]failures{}}
	for range GiveUpAfter - 1 {
		require.False(t, r.recordFailure("a@0"))
	}
	require.True(t, r.recordFailure("a@0"))
}

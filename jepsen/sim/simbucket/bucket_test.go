package simbucket

import (
	"bytes"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
)

func put(t *testing.T, c *Client, key string, size int) error {
	return c.Put(t.Context(), key, bytes.NewReader(make([]byte, size)), int64(size))
}

func TestWhichFailedPutsTakeEffect(t *testing.T) {
	for fault, isStored := range map[Fault]bool{{Errors: 1}: false, {Silence: 1}: false, {LostResponses: 1}: true} {
		synctest.Test(t, func(t *testing.T) {
			b := New("records", 1)
			sick := b.NewPath()
			end := sick.Inject(fault)
			require.Error(t, put(t, sick.NewClient(nil), "key", 1))
			_, err := b.NewPath().NewClient(nil).Stat(t.Context(), "key")
			require.Equal(t, isStored, err == nil, "%+v", fault)
			end()
			require.NoError(t, put(t, sick.NewClient(nil), "key", 1))
		})
	}
}

func TestTransfersShareTheBandwidth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := New("records", 1).NewPath()
		path.Inject(Fault{BytesPerSecond: 100 << 10})
		began := time.Now()
		var puts sync.WaitGroup
		for _, key := range []string{"a", "b"} {
			puts.Go(func() {
				_ = put(t, path.NewClient(nil), key, 1000<<10)
				require.InDelta(t, 20, time.Since(began).Seconds(), 2)
			})
		}
		puts.Wait()
	})
}

func TestANewObjectAppearsLateAndADeletedOneIsMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New("records", 1)
		path := b.NewPath()
		path.Inject(Fault{HiddenFor: time.Minute})
		c := path.NewClient(nil)
		read := func() error { return objectstore.ReadRange(t.Context(), c, "key", 1, make([]byte, 1)) }
		require.NoError(t, put(t, c, "key", 2))
		require.ErrorIs(t, read(), objectstore.ErrNotFound)
		time.Sleep(time.Minute)
		require.NoError(t, read())
		require.Empty(t, b.Missed())
		require.Equal(t, []error{nil}, c.Delete(t.Context(), []string{"key"}))
		require.ErrorIs(t, read(), objectstore.ErrNotFound)
		require.Equal(t, []string{"key"}, b.Missed())
	})
}

func TestACrashedProcessChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		crashed := make(chan struct{})
		c := New("records", 1).NewPath().NewClient(crashed)
		require.NoError(t, put(t, c, "old", 1))
		close(crashed)
		require.ErrorIs(t, put(t, c, "new", 1), errCrashed)
		require.Equal(t, []error{errCrashed}, c.Delete(t.Context(), []string{"old"}))
		require.False(t, c.bucket.WasDeleted("old"))
	})
}

package layout

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
)

func TestASegmentPassesANarrowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, bytesPerSecond = 4_000_000, 50_000
		memory := objectstore.NewMemory(nil)
		narrow := objectstore.Intercept(memory, func(ctx context.Context, _ objectstore.Request, do func() error) error {
			if err := sleep.For(ctx, size/bytesPerSecond*time.Second); err != nil {
				return err
			}
			return do()
		})
		require.NoError(t, Bucket{narrow}.Put(t.Context(), "segment", make([]byte, size)))
		_, err := Bucket{narrow}.Get(t.Context(), "segment", size)
		require.NoError(t, err)
	})
}

package kafka

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestStopWaitsForACloseThatHasBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		isClosed := false
		stop := CloseWhenDone(ctx, func() {
			<-time.After(time.Second)
			isClosed = true
		})
		cancel()
		stop()
		require.True(t, isClosed)
	})
}

func TestTheClientStaysOpenAfterStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		isClosed := false
		stop := CloseWhenDone(ctx, func() { isClosed = true })
		stop()
		cancel()
		synctest.Wait()
		require.False(t, isClosed)
	})
}

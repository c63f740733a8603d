package peer

import (
	"context"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A refusal starts the next attempt immediately, and silence starts it after dialStagger.
func TestDialAnyWaitsOnlyForSilentAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		dialedAfter := make(chan time.Duration, 4)
		nw := &Network{options: Options{Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			dialedAfter <- time.Since(began)
			if addr == "silent" {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return nil, syscall.ECONNREFUSED
		}}}
		_, err := nw.DialAny(t.Context(), "n1/a", []string{"closed", "silent", "closed", "closed"}, KindForward)
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		for _, want := range []time.Duration{0, 0, dialStagger, dialStagger} {
			require.Equal(t, want, <-dialedAfter)
		}
	})
}

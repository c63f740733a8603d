package broker

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestLastBrokerDrainsToAStandby(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 2, func(_ int, c *Config) { c.AdvertisedAddr = "" })
		last, standby := p.brokers[0], p.brokers[1]
		quiet := dialLine(t, p.direct[0])
		standby.Withdraw(t.Context())
		until(t, "one broker is left", func() bool { return len(quiet.brokers()) == 1 })

		ctx, cancel := context.WithCancel(t.Context())
		drained := make(chan struct{})
		last.ExpectStandby()
		go func() {
			defer close(drained)
			last.Drain(ctx)
		}()
		until(t, "the standby is needed", func() bool { return len(standby.brokers.List(t.Context())) == 0 })
		standby.Rejoin()
		quiet.requireDisconnected()
		listed := dialLine(t, p.direct[0]).brokers()
		require.Len(t, listed, 1)
		require.Equal(t, standby.ID(), listed[0].NodeID)
		cancel()
		<-drained
	})
}

func TestLastBrokerGivesUpOnAStandby(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		dialLine(t, b.addr).brokers()
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		b.ExpectStandby()
		b.Drain(ctx)
		require.NoError(t, ctx.Err())
		require.False(t, b.InService())
	})
}

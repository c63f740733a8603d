package broker

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// unfencingPlane cannot take a broker out of service.
type unfencingPlane struct{ *api.Embedded }

func (unfencingPlane) FenceBroker(context.Context, *ops.FenceBrokerRequest, ...api.Option) (*ops.FenceBrokerResponse, error) {
	return nil, ops.Errorf(ops.OutcomeUnknown, "no response")
}

func TestADrainThatWasNotAnnouncedBeginsLater(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		node := startCounted(t)
		config := brokerConfig(t)
		config.NodeID = "unannounced"
		config.DrainTime = time.Hour
		b, err := New(unfencingPlane{node.embedded}, node.bucket, config)
		require.NoError(t, err)
		t.Cleanup(func() { b.Close() })
		listener := simtime.Listen(t)
		go b.Serve(listener)
		client := dialLine(t, listener.Addr().String())
		until(t, "both brokers are in service", func() bool { return b.InService() && len(client.brokers()) == 2 })

		ctx, cancel := context.WithCancel(t.Context())
		drained, earliest := make(chan struct{}), time.Now().Add(unannouncedDelay)
		go func() {
			defer close(drained)
			b.Drain(ctx)
		}()
		until(t, "the drain is postponed", func() bool { return b.isDraining() && !b.drainBegan.Load().Before(earliest) })
		cancel()
		<-drained
	})
}

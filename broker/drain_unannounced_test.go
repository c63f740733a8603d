package broker

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// unfencingPlane cannot take a broker out of service.
type unfencingPlane struct{ *api.Embedded }

func (unfencingPlane) FenceBroker(context.Context, *ops.FenceBrokerRequest, ...api.Option) (*ops.FenceBrokerResponse, error) {
	return nil, ops.Errorf(ops.OutcomeUnknown, "no response")
}

func TestADrainThatWasNotAnnouncedBeginsLater(t *testing.T) {
	t.Parallel()
	node := startCounted(t)
	config := DefaultConfig()
	config.NodeID = "unannounced"
	config.DrainTime = time.Hour
	b, err := New(unfencingPlane{node.embedded}, node.bucket, config)
	require.NoError(t, err)
	t.Cleanup(func() { b.Close() })
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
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
}

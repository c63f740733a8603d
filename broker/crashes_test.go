package broker

import (
	"context"
	"fmt"
	"iter"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// blindPlane is a control plane whose watch can lose its events.
type blindPlane struct {
	ControlPlane
	isBlind atomic.Bool
}

func (p *blindPlane) Watch(ctx context.Context, from uint64) iter.Seq2[ops.WatchEvent, error] {
	return func(yield func(ops.WatchEvent, error) bool) {
		for event, err := range p.ControlPlane.Watch(ctx, from) {
			if !p.isBlind.Load() && !yield(event, err) {
				return
			}
		}
	}
}

// crashingListener closes its port and all its connections when ctx ends, as the kernel does for a process.
type crashingListener struct {
	net.Listener
	ctx context.Context
}

func (l crashingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		context.AfterFunc(l.ctx, func() {
			l.Close()
			conn.Close()
		})
	}
	return conn, err
}

// startNodeBrokers starts two brokers that are registered as the brokers of nodes. The first broker has the returned control plane, and
// crash makes it look crashed.
func startNodeBrokers(t *testing.T) (p *pool, first *blindPlane, crash func()) {
	node := startCounted(t)
	node.addTopics(t, 1, 2)
	require.NoError(t, node.Close())
	p = &pool{plane: node.embedded}
	alive, closePort := context.WithCancel(t.Context())
	lifetimes := []context.Context{alive, t.Context()}
	planes := []*blindPlane{{ControlPlane: node.embedded}, {ControlPlane: node.embedded}}
	for i, plane := range planes {
		l, config := simtime.Listen(t), brokerConfig(t)
		config.NodeID, config.PeerAddr, config.InitialRebalanceDelay = fmt.Sprint("node-", i), l.Addr().String(), 0
		b, err := New(plane, node.bucket, config)
		require.NoError(t, err)
		t.Cleanup(func() { b.Close() })
		go b.Serve(crashingListener{l, lifetimes[i]})
		p.brokers, p.direct = append(p.brokers, b), append(p.direct, l.Addr().String())
	}
	for _, b := range p.brokers {
		until(t, "both brokers are known", func() bool { return len(b.brokers.List(t.Context())) == 2 })
	}
	return p, planes[0], func() {
		planes[0].isBlind.Store(true)
		closePort()
		synctest.Wait() // the connections close in goroutines of their own
	}
}

func TestFencedBrokerStopsCoordinatingWithoutSeeingItsFencing(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p, plane, _ := startNodeBrokers(t)
		group := p.groupAt(t, 0)
		heartbeat := dialLine(t, p.direct[0]).joinAlone(group)

		plane.isBlind.Store(true)
		_, err := p.plane.FenceBroker(t.Context(), &ops.FenceBrokerRequest{BrokerID: p.brokers[0].ID()})
		require.NoError(t, err)
		synctest.Wait()
		next := dialLine(t, p.direct[1])
		require.Equal(t, p.brokers[1].ID(), next.coordinatorOf(group))
		require.NoError(t, next.beat(heartbeat), "the group does not rebalance")

		time.Sleep(3 * time.Second)
		require.Equal(t, kerr.NotCoordinator.Code, p.brokers[0].groups.Coordinates(t.Context(), group))
		require.NoError(t, next.beat(heartbeat))
		require.Len(t, p.brokers[1].brokers.List(t.Context()), 2, "the fenced broker has registered again")
	})
}

func TestRunningBrokerThatIsFencedKeepsAcceptingRecords(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p, _, _ := startNodeBrokers(t)
		fenced := p.brokers[0]
		time.Sleep(5 * time.Second)
		epoch := fenced.brokers.Own()[0].Epoch
		_, err := p.plane.FenceBroker(t.Context(), &ops.FenceBrokerRequest{BrokerID: fenced.ID()})
		require.NoError(t, err)
		for range 100 {
			require.True(t, fenced.InService())
			time.Sleep(time.Millisecond)
		}
		require.Greater(t, fenced.brokers.Own()[0].Epoch, epoch, "the broker does not wait for its next heartbeat")
	})
}

func TestLibrdkafkaGetsNewLeadersBeforeItLosesACrashedBroker(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p, _, crash := startNodeBrokers(t)
		time.Sleep(1300 * time.Millisecond) // between two heartbeats, at which the broker would register again
		crash()
		request := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t0")}}}
		response := dialWith(t, p.direct[1], "librdkafka").ask(request).(*kmsg.MetadataResponse)
		require.Len(t, response.Brokers, 2)
		require.Len(t, response.Topics[0].Partitions, 2)
		for _, partition := range response.Topics[0].Partitions {
			require.Equal(t, p.brokers[1].ID(), partition.Leader)
		}
		require.Len(t, dialWith(t, p.direct[1], "kgo").ask(request).(*kmsg.MetadataResponse).Brokers, 1)
	})
}

package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestDrainMovesAKafkajsTransactionAtProduce(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		pool := startPool(t, 2, func(_ int, c *Config) { c.DrainTime = time.Hour })
		leaving, other := &countedBroker{Broker: pool.brokers[0]}, dialLine(t, pool.direct[1])
		find := &kmsg.FindCoordinatorRequest{
			Version: kafkajsFindCoordinator, CoordinatorKey: "tx", CoordinatorType: coordinatesTransactions,
		}
		p := dialLine(t, pool.direct[0]).initTransactor("tx", protocol{produce: kafkajsProduce, offsets: 1, end: 1})
		require.NoError(t, p.errorOf(find))
		leaving.startDrain(t, other)
		until(t, "it has left", func() bool { return len(pool.brokers[1].brokers.List(t.Context())) == 1 })
		require.NoError(t, p.errorOf(p.addRequest(0)))
		require.NoError(t, p.errorOf(p.batchRequest(0, transactionalBit)), "the load balancer may not have noticed")
		p.sequences[0]++

		leaving.skipDrainTo(keepClientsFraction)
		for _, r := range []kmsg.Request{find, p.addGroupRequest(), p.endRequest(true), find, p.addRequest(0)} {
			require.NoError(t, p.errorOf(r), kmsg.NameForKey(r.Key()))
			bystander := dialLine(t, pool.direct[0]) // it shows that the pause was long enough for a disconnection
			bystander.brokers()
			bystander.requireDisconnected()
		}
		batch := p.batchRequest(0, transactionalBit)
		p.send(batch)
		p.requireDisconnected()
		leaving.hangUp(t, p.line)
		require.EqualValues(t, 2, other.highWatermark(0), "a record and its marker")
		require.NoError(t, other.errorOf(batch))
		require.NoError(t, other.errorOf(p.endRequest(true)))
	})
}

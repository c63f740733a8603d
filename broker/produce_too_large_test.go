package broker

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// lowerLimit returns once every batch is too large for t0. Its probes are invalid, so that they are never committed.
func (l line) lowerLimit(t *testing.T) {
	require.NoError(t, l.replace("t0", false, "max.message.bytes", "10"))
	probe := sequenced(1, -1, 0)
	records := probe.Topics[0].Partitions[0].Records
	records[len(records)-1]++
	until(t, "the limit applies", func() bool { return errors.Is(l.errorOf(probe), kerr.MessageTooLarge) })
}

func TestAStoredBatchIsAcknowledgedAfterTheLimitWasLowered(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		l := dialLine(t, b.addr)
		for sequence := range int32(2) {
			require.NoError(t, l.errorOf(sequenced(0, 7, sequence)))
		}
		l.lowerLimit(t)
		retried := l.ask(sequenced(0, 7, 1))
		require.NoError(t, firstError(retried))
		require.EqualValues(t, 1, produced(retried)[0].BaseOffset)
		require.Equal(t, kerr.MessageTooLarge, l.errorOf(sequenced(0, 7, 2)))
	})
}

func TestAnOversizedRetryWaitsForItsFirstAttempt(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		plane := heldPlane{b.embedded, make(chan *ops.CommitFileRequest, 1), make(chan struct{})}
		first := b.beside(t, plane, b.bucket, 0)
		request := sequenced(0, 7, 0)
		first.send(request)
		<-plane.held
		second := dialLine(t, first.RemoteAddr().String())
		second.lowerLimit(t)
		second.send(request)
		other := dialLine(t, first.RemoteAddr().String())
		require.Equal(t, kerr.MessageTooLarge, other.errorOf(sequenced(0, 8, 0)), "another producer does not wait")
		close(plane.release)
		require.NoError(t, firstError(second.receive(request)))
		require.EqualValues(t, 1, second.highWatermark(0))
	})
}

// planeWithoutProducers fails each read of a producer's state.
type planeWithoutProducers struct{ *api.Embedded }

func (planeWithoutProducers) GetProducerState(
	context.Context, *ops.GetProducerStateRequest, ...api.Option,
) (*ops.GetProducerStateResponse, error) {
	return nil, ops.Errorf(ops.NoLeader, "an election is running")
}

func TestAnOversizedBatchThatMayBeStoredIsRetried(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		l := b.beside(t, planeWithoutProducers{b.embedded}, b.bucket, 0)
		l.lowerLimit(t)
		require.Equal(t, kerr.RequestTimedOut, l.errorOf(sequenced(0, 7, 0)))
	})
}

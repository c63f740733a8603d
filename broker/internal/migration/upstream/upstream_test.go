package upstream

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/write"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

var began = time.Now()

// sent is a batch of five records, which was in flight before any failure of the test.
func sent(sequence int32) *batch {
	records := batchtest.Of(5, func(b *kmsg.RecordBatch) { b.ProducerID, b.ProducerEpoch, b.FirstSequence = 1, 0, sequence })
	return &batch{Batch: &write.Batch{Records: records}, received: began}
}

func TestNoBatchOvertakesOneThatFailed(t *testing.T) {
	var s sequences
	for range 3 {
		require.True(t, s.admit(sent(0)))
		s.failed(sent(0))
		require.False(t, s.admit(sent(5)))
	}
	later := sent(5) // another broker has taken the first
	later.received = time.Now().Add(time.Hour)
	require.False(t, s.admit(later))
	require.True(t, s.admit(later))
}

func TestProducerFromAnotherBrokerIsRefusedOnce(t *testing.T) {
	const first = math.MaxInt32 - 1
	var s sequences
	require.False(t, s.admit(sent(first)))
	require.False(t, s.admit(sent(3)))
	require.True(t, s.admit(sent(first)))
	s.accepted(sent(first))
	require.True(t, s.admit(sent(3)), "it follows, across the wrap")
	require.True(t, s.admit(sent(first)), "a repeat")
}

func TestAcknowledgmentNeedsEverySealToIncludeTheBatch(t *testing.T) {
	const waits = -1
	pending, sealed := ops.Migration{State: ops.StateSwitchPending}, ops.Migration{State: ops.StatePrefixWaitingForUpload}
	for name, c := range map[string]struct {
		migration ops.Migration
		end, seal int64
		want      int16
	}{
		"before the switch": {ops.Migration{State: ops.StateClassic}, 0, -1, 0},
		"not copied yet":    {pending, 10, -1, waits},
		"copied":            {pending, 15, -1, 0},
		"partly sealed":     {pending, 10, 10, waits},
		"below the seal":    {sealed, 20, 15, 0},
		"above the seal":    {sealed, 20, 10, kerr.NotEnoughReplicas.Code},
		"forced":            {ops.Migration{State: sealed.State, Abandoned: true}, 20, 15, kerr.RequestTimedOut.Code},
		"finished":          {ops.Migration{}, 20, 10, kerr.RequestTimedOut.Code},
	} {
		b := sent(0)
		b.result.BaseOffset = 10
		result, decided := copyState{
			logs:       map[ops.LogRef]ops.LogInfo{{}: {Error: ops.None, HighWatermark: c.end, Copy: ops.LogCopy{Seal: c.seal}}},
			migrations: map[store.TopicID]ops.Migration{{}: c.migration},
		}.decide(b)
		if !decided {
			result.Code = waits
		}
		require.Equal(t, c.want, result.Code, name)
	}
}

func TestOnlyErrorsAboutTheRecordsArePassedOn(t *testing.T) {
	require.Equal(t, kerr.InvalidRecord, clientError(kerr.InvalidRecord.Code))
	require.Equal(t, kerr.NotEnoughReplicas, clientError(kerr.MessageTooLarge.Code))
	require.Equal(t, kerr.NotEnoughReplicas, clientError(kerr.TopicAuthorizationFailed.Code))
}

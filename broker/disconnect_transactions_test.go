package broker

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestANewOffsetSenderDisplacesOnlyOneOther(t *testing.T) {
	var senders offsetSenders
	for id := range int64(maxOffsetSenders + 1) {
		require.Zero(t, senders.begin(id))
		senders.end(id, true)
	}
	require.Len(t, senders.byID, maxOffsetSenders)
	require.NotZero(t, senders.begin(maxOffsetSenders))
}

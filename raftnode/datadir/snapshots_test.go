package datadir

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// raft opened a snapshot that could not be sent again and again while it handed
// leadership over, which stops simulated time.
func TestSnapshotThatDoesNotOpenIsWaitedFor(t *testing.T) {
	t.Parallel()
	began := time.Now()
	s := &Snapshots{}
	for range 5 {
		s.abandonedID = "1-1"
		_, _, err := s.Open("1-1")
		require.ErrorIs(t, err, ErrGivenUp)
	}
	require.GreaterOrEqual(t, time.Since(began), 5*openRetry)
	require.Empty(t, s.abandonedID, "raft asks once")
}

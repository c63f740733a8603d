package writetrace

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTraceForgets(t *testing.T) {
	var tr Trace
	began := time.Now()
	for i := range uint64(3 * traceLength) {
		tr.Stored(10*(i+1), began.Add(time.Millisecond))
		tr.Applied(10*(i+1), began.Add(time.Hour))
	}
	_, _, _, _, ok := tr.Breakdown(30*traceLength+1, began)
	require.False(t, ok, "it is yet to come")
	_, _, _, _, ok = tr.Breakdown(5, began)
	require.False(t, ok, "it was long ago")
	queue, _, majority, _, ok := tr.Breakdown(30*traceLength-15, began)
	require.True(t, ok)
	require.Equal(t, time.Millisecond, queue)
	require.Greater(t, majority, 59*time.Minute)
}

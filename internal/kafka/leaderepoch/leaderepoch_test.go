package leaderepoch

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAnEpochHasTheTimeOfItsRestore(t *testing.T) {
	now := time.Date(2027, time.March, 1, 14, 30, 5, 0, time.UTC)
	require.Equal(t, now.UnixMilli(), BeganAt(Next(7, now)))
	require.EqualValues(t, -1, BeganAt(Next(7, time.Unix(0, 0))), "the clock was not set")
}

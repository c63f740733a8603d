package migration

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSightingsExpireAndAreBounded(t *testing.T) {
	var s sightings
	began := time.Now()
	for i := range maxSightings + 1 {
		s.record(fmt.Sprint(i), began)
	}
	require.Len(t, s.lastSeen, maxSightings)
	require.True(t, s.isRecent("0", began.Add(rejoinGrace-time.Millisecond)))
	require.False(t, s.isRecent("0", began.Add(rejoinGrace)))
	require.False(t, s.isRecent("other", began))

	s.record("later", began.Add(rejoinGrace))
	require.Len(t, s.lastSeen, 1)
}

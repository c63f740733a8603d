package kafka

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTransferOfKnownCounts(t *testing.T) {
	var s mirrorSamples
	for second := range 330 {
		at := time.Duration(second) * time.Second
		merged := 2 * max(second-60, 0) // two passes, which begin after a minute
		s.produced = append(s.produced, point{at, float64(second) * 10 * mega})
		s.copied = append(s.copied, point{at, float64(second+merged) * 10 * mega})
		s.crossed = append(s.crossed, point{at, float64(second) * 11 * mega})
	}
	r := &run{table: &table{}}
	f := &farRegion{peer: &peer{run: r}}
	f.reportTransfer(s, 90*time.Second, 330*time.Second)
	require.True(t, r.table.rows[0].target.missed, "no CPU time was sampled")
	require.Equal(t, "3", r.table.rows[2].measured)
	require.Equal(t, "1.1", r.table.rows[3].measured)
	require.Equal(t, "$570", r.table.rows[4].measured)
}

func TestTransferTargetAppliesOnlyToRebuilding(t *testing.T) {
	r := &run{table: &table{}}
	f := &farRegion{peer: &peer{run: r}}
	f.reportCrossed("downloading", 3)
	f.args = []string{rebuildFlag}
	f.reportCrossed("rebuilding", 3)
	require.False(t, r.table.rows[0].target.missed)
	require.True(t, r.table.rows[1].target.missed)
}

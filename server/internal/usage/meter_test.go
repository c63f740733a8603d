package usage

import (
	"errors"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/objectstore"
)

func TestReportsCoverTheirWindows(t *testing.T) {
	clock, traffic := clockwork.NewFakeClock(), broker.Traffic{Connections: 3}
	m := NewMeter(clock)
	m.SetTraffic(func() broker.Traffic { return traffic })
	m.SetMetadataByNode(func() map[string]int64 {
		return map[string]int64{"removed": 5, "down": -traffic.ProducedBytes, "leader": 3 * traffic.ProducedBytes}
	})
	outcomes := []error{nil, objectstore.ErrNotFound, errors.New("503"), nil, nil}
	for i := range int(time.Hour / sampleEvery) {
		traffic.ProducedBytes += 10
		outcome := outcomes[i%len(outcomes)]
		require.Equal(t, outcome, m.Observe(t.Context(), objectstore.RequestGet, func() error {
			clock.Advance(sampleEvery)
			return outcome
		}))
		m.sample()
	}
	require.Equal(t, console.Usage{
		Connections: 3,
		Recent:      console.Counts{Ms: 10_000, ProducedBytes: 50, Get: console.Requests{Count: 5, Failed: 1, Micros: 10e6}},
		Long:        console.Counts{Ms: 900_000, ProducedBytes: 4500, Get: console.Requests{Count: 450, Failed: 90, Micros: 900e6}},
		Metadata:    &console.MetadataTraffic{ByNode: map[string]int64{"leader": 13_500}},
	}, m.Report())
	require.Len(t, m.samples, 451)
}

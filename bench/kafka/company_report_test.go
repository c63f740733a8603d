package kafka

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore/s3sim"
)

func TestHourlyCostPricesOnlyTheInterval(t *testing.T) {
	before := billCounts{
		took: time.Hour, billed: s3sim.Stats{Puts: 40_000, Gets: 100_000},
		brokersAcross: 1e9,
	}
	after := billCounts{
		took: 90 * time.Minute, billed: s3sim.Stats{Puts: 49_000, Lists: 1000, Gets: 150_000},
		brokersAcross: 2e9, clientsAcross: 9e9,
	}
	hour := hourlyCost(before, after)
	require.InDelta(t, 0.10+0.04, hour.requests, 1e-9, "20,000 PUTs and 100,000 GETs")
	require.InDelta(t, 0.40, hour.zones, 1e-9, "20 GB")
	require.InDelta(t, 0.20+0.04+0.02, hourlyCost(billCounts{}, before).total(), 1e-9)
}

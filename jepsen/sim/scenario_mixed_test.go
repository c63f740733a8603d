package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/jepsen/sim/mix"
)

func TestAnyTwoFeaturesMeet(t *testing.T) {
	const seeds = 1000
	met := map[[2]mix.Feature]bool{}
	singleNodes := 0
	for seed := range uint64(seeds) {
		s := GenerateMixed(seed)
		require.Equal(t, s, GenerateMixed(seed))
		for _, a := range s.Mix.Features {
			for _, b := range s.Mix.Features {
				met[[2]mix.Feature{a, b}] = true
			}
		}
		for _, f := range s.Faults {
			require.Less(t, f.Node, s.Nodes+s.Diskless)
			require.Less(t, f.At, mixedLength)
		}
		if s.Nodes == 1 {
			singleNodes++
		}
	}
	require.Greater(t, singleNodes, seeds/2)
	for _, a := range mix.Features() {
		for _, b := range mix.Features() {
			isShare := func(f mix.Feature) bool { return f == mix.ShareGroups || f == mix.ShareMembers }
			excludeEachOther := (a == mix.Balancer && isShare(b)) || (b == mix.Balancer && isShare(a))
			require.Equal(t, !excludeEachOther, met[[2]mix.Feature{a, b}], "%s and %s", a, b)
		}
	}
}

func TestFeaturesCanBeAskedFor(t *testing.T) {
	for _, f := range mix.Features() {
		for seed := range uint64(20) {
			require.True(t, GenerateMixed(seed, f).Mix.Has(f), "seed %d lacks %s", seed, f)
		}
	}
}

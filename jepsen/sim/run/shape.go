package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/jepsen/sim"
	"github.com/cpnode/cpnode/jepsen/sim/mix"
)

// shape is the kind of scenario that a seed stands for.
type shape struct {
	Brokers bool // whole clusters
	Long    bool
	With    []mix.Feature
}

func (s *shape) scenario(seed uint64) *sim.Scenario {
	switch {
	case !s.Brokers:
		return sim.Generate(seed)
	case s.Long:
		return sim.GenerateLong(seed)
	case s.With != nil:
		return sim.GenerateMixed(seed, s.With...)
	}
	return sim.GenerateCluster(seed)
}

// addFeatures takes a list with commas.
func (s *shape) addFeatures(list string) error {
	for name := range strings.SplitSeq(list, ",") {
		if !slices.Contains(mix.Features(), mix.Feature(name)) {
			return fmt.Errorf("there is no feature %q", name)
		}
		s.With = append(s.With, mix.Feature(name))
	}
	hasShares := slices.Contains(s.With, mix.ShareGroups) || slices.Contains(s.With, mix.ShareMembers)
	if hasShares && slices.Contains(s.With, mix.Balancer) {
		return fmt.Errorf("share groups need an address for each broker, so leave out %s", mix.Balancer)
	}
	return nil
}

// flags select a shape of whole clusters.
func (s *shape) flags() string {
	switch {
	case s.Long:
		return " --brokers --long"
	case s.With != nil:
		return " --brokers --with " + featureList(s.With)
	}
	return " --brokers"
}

func featureList(features []mix.Feature) string {
	var names []string
	for _, f := range features {
		names = append(names, string(f))
	}
	return strings.Join(names, ",")
}

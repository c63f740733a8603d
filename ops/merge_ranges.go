package ops

import (
	"cmp"
	"slices"

	"github.com/cpnode/cpnode/store"
)

// merger is a broker that shares the merging.
type merger struct {
	node, zone string
	rank       int // in its zone, by broker id
}

// listMergers fills in who shares the merging, and how.
func listMergers(tx *store.ReadTx, answer *FindBatchesToMergeResponse) error {
	var mergers []merger
	zones := map[string]int{}
	err := tx.Brokers(func(_ int32, b *store.Broker) bool {
		if b.NodeID != "" && !b.Fenced && !slices.Contains(answer.NodeIDs, b.NodeID) { // two of one name do the same share
			answer.NodeIDs = append(answer.NodeIDs, b.NodeID)
			mergers = append(mergers, merger{b.NodeID, b.Rack, zones[b.Rack]})
			zones[b.Rack]++
		}
		return true
	})
	if err != nil || len(mergers) == 0 || tx.Meta().FeatureLevel < MergeRangesLevel {
		return err
	}
	// By the middle of the range that each leads in its zone, which is (rank + 1/2) / size.
	slices.SortFunc(mergers, func(a, b merger) int {
		return cmp.Or(cmp.Compare((2*a.rank+1)*zones[b.zone], (2*b.rank+1)*zones[a.zone]), cmp.Compare(a.zone, b.zone))
	})
	for i := range mergers {
		answer.NodeIDs[i] = mergers[i].node
	}
	// With the size of an average zone, an object lies in fewer than two ranges on average, however unequal the zones are.
	answer.Ranges = int32(len(mergers) / len(zones))
	return nil
}

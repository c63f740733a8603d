package ops

import (
	"cmp"
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/placement"
	"github.com/cpnode/cpnode/store"
)

// merger is a broker that takes part in merging.
type merger struct {
	node, zone string
	rank       int // its position among the mergers of its zone, by broker id
}

// listMergers fills in NodeIDs, the brokers that share the merging. With withRanges it also fills in Ranges, the number of ranges
// into which they divide the first merge.
func listMergers(tx *store.ReadTx, response *FindBatchesToMergeResponse, withRanges bool) error {
	var mergers []merger
	zones := map[string]int{}
	err := tx.Brokers(func(_ int32, b *store.Broker) bool {
		// Two brokers with the same name are listed once, and do the same share of the work.
		if b.NodeID != "" && !b.Fenced && !slices.Contains(response.NodeIDs, b.NodeID) {
			response.NodeIDs = append(response.NodeIDs, b.NodeID)
			mergers = append(mergers, merger{b.NodeID, b.Rack, zones[b.Rack]})
			zones[b.Rack]++
		}
		return true
	})
	if err != nil || !rulesOf(tx).mergesByRanges() {
		return err
	}
	// Each broker leads an equal range of the partitions in its zone. Sort by the middle of that range, (rank + 1/2) / size of
	// the zone, with the fractions cross-multiplied.
	slices.SortFunc(mergers, func(a, b merger) int {
		return cmp.Or(cmp.Compare((2*a.rank+1)*zones[b.zone], (2*b.rank+1)*zones[a.zone]), cmp.Compare(a.zone, b.zone))
	})
	for i := range mergers {
		response.NodeIDs[i] = mergers[i].node
	}
	if !withRanges {
		return nil
	}
	// Use as many ranges as an average zone has brokers. An object then spans fewer than two ranges on average, however unequal
	// the zones are.
	response.Ranges = int32(max(len(mergers)/max(len(zones), 1), 1))
	wide, err := objectsAreWide(tx, int(response.Ranges))
	if wide {
		response.Ranges = 1
	}
	return err
}

const (
	// maxRangesOfObject limits how many times, on average, merging reads one source object.
	maxRangesOfObject = 3
	// objectsAreWide samples the newest sampleFiles source objects among sampleIDs file ids. The sample moves in steps of
	// sampleStep ids, so that brokers that ask at about the same time get the same result.
	sampleFiles, sampleIDs, sampleStep = 16, 512, 64
)

// objectsAreWide reports whether recent objects span many ranges. That happens if producers do not send to the partitions'
// leaders, for example behind a load balancer. Merging by ranges would then read each object once for every range.
func objectsAreWide(tx *store.ReadTx, ranges int) (bool, error) {
	if ranges <= maxRangesOfObject {
		return false, nil
	}
	files := 0
	touched := 0
	newest := tx.Meta().LastFileID / sampleStep * sampleStep
	for id := newest; id > 0 && newest-id < sampleIDs && files < sampleFiles; id-- {
		n, err := rangesOfFile(tx, id, ranges)
		if err != nil {
			return false, err
		}
		files += min(n, 1)
		touched += n
	}
	return touched > maxRangesOfObject*files, nil
}

// rangesOfFile returns the number of ranges in which a produced object has had batches. It returns 0 for any other file.
func rangesOfFile(tx *store.ReadTx, id uint64, ranges int) (int, error) {
	if f, _, err := tx.File(id); err != nil || f.State != store.FileUploaded || f.Reason != store.FileReasonProduce {
		return 0, err
	}
	places, err := tx.Places(id)
	touched := map[int]bool{}
	var t store.Topic
	for i := 0; i < len(places) && err == nil; i++ {
		k := places[i].Log
		if i == 0 || k.Topic != places[i-1].Log.Topic {
			t, _, err = tx.Topic(k.Topic)
		}
		touched[placement.Range(placement.Position(k.Topic, k.Partition, max(t.Logs, t.Registrations)), ranges)] = true
	}
	return len(touched), err
}

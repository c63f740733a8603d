package ops

import (
	"cmp"
	"slices"

	"github.com/cpnode/cpnode/internal/placement"
	"github.com/cpnode/cpnode/store"
)

// merger is a broker that shares the merging.
type merger struct {
	node, zone string
	rank       int // in its zone, by broker id
}

// listMergers fills in who shares the merging, and how.
func listMergers(tx *store.ReadTx, answer *FindBatchesToMergeResponse, withRanges bool) error {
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
	if err != nil || tx.Meta().FeatureLevel < MergeRangesLevel {
		return err
	}
	// By the middle of the range that each leads in its zone, which is (rank + 1/2) / size.
	slices.SortFunc(mergers, func(a, b merger) int {
		return cmp.Or(cmp.Compare((2*a.rank+1)*zones[b.zone], (2*b.rank+1)*zones[a.zone]), cmp.Compare(a.zone, b.zone))
	})
	for i := range mergers {
		answer.NodeIDs[i] = mergers[i].node
	}
	if !withRanges {
		return nil
	}
	// With the size of an average zone, an object lies in fewer than two ranges on average, however unequal the zones are.
	answer.Ranges = int32(max(len(mergers)/max(len(zones), 1), 1))
	wide, err := objectsAreWide(tx, int(answer.Ranges))
	if wide {
		answer.Ranges = 1
	}
	return err
}

const (
	// maxRangesOfObject bounds how often merging reads a source object, on average.
	maxRangesOfObject = 3
	// The sample is the newest sampleFiles source objects among sampleIDs files. It moves in steps of sampleStep, so that
	// brokers that ask at about the same time get the same answer.
	sampleFiles, sampleIDs, sampleStep = 16, 512, 64
)

// objectsAreWide reports whether producers do not keep to the leaders' ranges, as behind a load balancer. Each object would
// then be read once for every range.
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
		files = files + min(n, 1)
		touched = touched + n
	}
	return touched > maxRangesOfObject*files, nil
}

// rangesOfFile is in how many ranges a source object has had batches; 0 for any other file.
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

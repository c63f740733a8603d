package sessions

import (
	"cmp"
	"encoding/json"
	"slices"
)

// BrokerRelease is what a broker without disks runs.
type BrokerRelease struct {
	BrokerID int32
	Name     string
	// Release and FeatureLevel are zero for a broker before release 0.7.0, which reports neither.
	Release      string
	FeatureLevel uint64
}

// reportedRelease is the part of a heartbeat's usage that names the broker's release.
type reportedRelease struct {
	Release      string `json:"release"`
	FeatureLevel uint64 `json:"feature_level"`
}

func releaseIn(usage string) *reportedRelease {
	var r reportedRelease
	_ = json.Unmarshal([]byte(usage), &r) // an older broker may send no usage
	return &r
}

// Releases returns the brokers without disks that this leader has heard from, by id. isComplete is false while others are in service, and
// unless this node is the leader.
func (s *Sessions) Releases() (all []BrokerRelease, isComplete bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isComplete = s.isReconciled
	for id, known := range s.brokers {
		switch {
		case !known.isReconciled, known.transientName != "" && known.release == nil:
			isComplete = false
		case known.transientName != "":
			all = append(all, BrokerRelease{id, known.transientName, known.release.Release, known.release.FeatureLevel})
		}
	}
	slices.SortFunc(all, func(x, y BrokerRelease) int { return cmp.Compare(x.BrokerID, y.BrokerID) })
	return all, isComplete
}

// NamesBelow returns the names of the brokers without disks that do not support a feature level, in order. It leaves out a name that a
// broker which does support it has too, as during a restart.
func (s *Sessions) NamesBelow(level uint64) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var older []string
	for _, known := range s.brokers {
		if known.transientName != "" && known.release != nil && known.release.FeatureLevel < level {
			older = append(older, known.transientName)
		}
	}
	if len(older) == 0 {
		return nil
	}
	slices.Sort(older)
	older = slices.Compact(older)
	for _, known := range s.brokers {
		supportsLevel := known.release != nil && known.release.FeatureLevel >= level
		if at, found := slices.BinarySearch(older, known.transientName); found && supportsLevel {
			older = slices.Delete(older, at, at+1)
		}
	}
	return older
}

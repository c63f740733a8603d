package ops

import "fmt"

// FeatureLevel is the highest feature level that this release supports.
//
// A cluster's level is stored in its state, and determines which operations and fields may be logged. The level keeps a leader from
// proposing an entry that a node of the previous release cannot apply during a rolling upgrade. raise-feature-level raises the level
// once all members support the new level. A new cluster starts at the level of its release.
const FeatureLevel = 13

// PreviousFeatureLevel is the feature level of the previous release, and the lowest level at which this release serves clients. A
// state of a lower level is only opened, replayed and raised, so code above this package can assume at least this level.
const PreviousFeatureLevel = 12

// FastFencingLevel is the first feature level at which a fencing retires the broker's epoch, and brokers fence a crashed broker
// without waiting for its session to time out.
const FastFencingLevel = 13

// Supported returns nil if this release can open a state at the given feature level. Otherwise the error tells the operator what to do.
func Supported(level uint64) error {
	if level > FeatureLevel {
		return fmt.Errorf("the cluster is at feature level %d, this version supports %d: run a newer version on this node",
			level, FeatureLevel)
	}
	return nil
}

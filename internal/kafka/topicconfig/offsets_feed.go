package topicconfig

import (
	"fmt"
	"maps"
)

// OfNewOffsetsFeed returns the config that the offsets feed gets if it is created with the given one. The control plane calls it when it
// applies an entry, so a released result must never change.
func OfNewOffsetsFeed(given map[string]string) map[string]string {
	// Each new leader, and each monitor that starts, reads the whole topic. Small segments keep its dirty part short.
	config := map[string]string{CleanupPolicy.Name: PolicyCompact, SegmentBytes.Name: "4194304"}
	maps.Copy(config, given)
	return config
}

// CheckOffsetsFeed returns an error if the offsets feed cannot have one of the given configs.
func CheckOffsetsFeed(given map[string]string) error {
	if policy, isGiven := given[CleanupPolicy.Name]; isGiven && policy != PolicyCompact {
		return fmt.Errorf("%s: must be %s for this internal topic, which keeps the last offset of each group", CleanupPolicy.Name,
			PolicyCompact)
	}
	if TableEnable.Of(given) {
		return fmt.Errorf("%s: an internal topic cannot be a table", TableEnable.Name)
	}
	return nil
}

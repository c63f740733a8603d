package switchover

import (
	"slices"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Registration is the control plane's view of one partition, as delivered by its watch, together with the topic's config.
// The State field tells where the classic prefix is.
type Registration struct {
	ops.WatchedPartition
	TopicConfig map[string]string
}

// Ref returns the partition's identifier.
func (r *Registration) Ref() ops.LogRef {
	return ops.LogRef{TopicID: r.TopicID, Partition: r.Partition}
}

// Seal returns the first offset that diskless storage owns, or a negative value if no seal is committed.
func (r *Registration) Seal() int64 { return r.ClassicToDisklessStartOffset }

// Sealed reports whether the seal is committed.
func (r *Registration) Sealed() bool { return r.Seal() >= 0 }

// Pending reports whether the switch has begun but the seal is not committed yet.
func (r *Registration) Pending() bool { return r.Seal() == store.SwitchPending }

// consolidationActive reports whether the partition's records are copied from diskless storage to local logs, from where
// they are uploaded to remote storage.
func (r *Registration) consolidationActive() bool {
	return ops.ConsolidationActiveFor(r.State, r.TopicConfig)
}

// ownedByDiskless reports whether diskless storage assigns the given offset.
func (r *Registration) ownedByDiskless(offset int64) bool {
	return r.State == ops.StateBornDiskless || (r.Sealed() && offset >= r.Seal())
}

// consolidationEpoch returns the leader epoch of all consolidated records. No classic record has that epoch, unless an
// operator sealed the partition without first beginning a switch.
func (r *Registration) consolidationEpoch() int32 { return max(r.DisklessLeaderEpoch, 0) }

// inISR reports whether a broker is in the ISR.
func (r *Registration) inISR(broker int32) bool { return slices.Contains(r.ISR, broker) }

// isAtLeastAsNewAs reports whether r has the same partition epoch as other, or a later one.
func (r *Registration) isAtLeastAsNewAs(other *Registration) bool {
	return r.PartitionEpoch >= other.PartitionEpoch
}

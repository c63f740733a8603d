package ops

import (
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/store"
)

// PartitionState is the state of a registered partition in the switch from classic to diskless storage. It says where the complete
// classic prefix is, which is the records that brokers wrote to their local logs. The seal is the offset at which that prefix ends
// and diskless records begin. The transitions are:
//
//	CLASSIC                   -> SWITCH_PENDING             begin-switch, or override-switch with -2
//	SWITCH_PENDING            -> CLASSIC                    override-switch with -1
//	SWITCH_PENDING            -> PREFIX_WAITING_FOR_UPLOAD  commit-seal, or override-switch with an offset
//	PREFIX_WAITING_FOR_UPLOAD -> PREFIX_IN_REMOTE_STORAGE   commit-prefix-in-remote-storage, which sets the phase flag
//
// override-switch can also seal a CLASSIC partition of a topic that is being switched. A seal is never removed, because diskless
// records may follow it. PREFIX_IN_REMOTE_STORAGE and BORN_DISKLESS are final.
type PartitionState string

// The states, in the order of a switch. The comments say where the complete prefix is.
const (
	StateClassic                PartitionState = "CLASSIC"                   // on local disks
	StateSwitchPending          PartitionState = "SWITCH_PENDING"            // only on local disks of the ISR; the seal is not known
	StatePrefixWaitingForUpload PartitionState = "PREFIX_WAITING_FOR_UPLOAD" // only on local disks of the ISR; sealed
	StatePrefixInRemoteStorage  PartitionState = "PREFIX_IN_REMOTE_STORAGE"  // in remote storage
	StateBornDiskless           PartitionState = "BORN_DISKLESS"             // there is none
)

// PartitionStates maps each store.Stage to its name.
var PartitionStates = [store.Stages]PartitionState{
	store.StageClassic:                StateClassic,
	store.StageSwitchPending:          StateSwitchPending,
	store.StagePrefixWaitingForUpload: StatePrefixWaitingForUpload,
	store.StagePrefixInRemoteStorage:  StatePrefixInRemoteStorage,
	store.StageBornDiskless:           StateBornDiskless,
}

// stateOf returns the state of the partition of t that has the registration r.
func stateOf(t *store.Topic, r *store.Registration) PartitionState {
	return PartitionStates[r.Stage(t.Origin)]
}

// ClassicPrefixOnlyOnLocalDisks reports whether a switch has begun, and only the local logs of the ISR hold the complete prefix.
func (s PartitionState) ClassicPrefixOnlyOnLocalDisks() bool {
	return s == StateSwitchPending || s == StatePrefixWaitingForUpload
}

// ClassicPrefixWaitingForUpload reports whether the prefix is sealed, but not yet known to be in remote storage.
func (s PartitionState) ClassicPrefixWaitingForUpload() bool {
	return s == StatePrefixWaitingForUpload
}

// Diskless reports whether the partition can be read without any local log. Its ISR is then the set of live replicas.
func (s PartitionState) Diskless() bool {
	return s == StatePrefixInRemoteStorage || s == StateBornDiskless
}

// ClassicPrefixOffsetInRemoteStorage reports whether offset is below the seal, and must be read from remote storage because the
// phase flag is set.
func (p *WatchedPartition) ClassicPrefixOffsetInRemoteStorage(offset int64) bool {
	return p.State == StatePrefixInRemoteStorage && offset < p.ClassicToDisklessStartOffset
}

// ConsolidationEnabledFor reports whether a topic's config allows its diskless records to be copied to remote storage. The
// partition's state must allow it too: see ConsolidationActiveFor.
func ConsolidationEnabledFor(config map[string]string) bool {
	return topicconfig.RemoteStorageEnable.Of(config)
}

// ConsolidationActiveFor reports whether the diskless records of a partition with this state and topic config are copied to
// remote storage.
func ConsolidationActiveFor(state PartitionState, config map[string]string) bool {
	switch state {
	case StatePrefixInRemoteStorage:
		return true
	case StateBornDiskless:
		return ConsolidationEnabledFor(config)
	}
	return false
}

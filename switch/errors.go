package switchover

import (
	"errors"
	"fmt"

	"github.com/cpnode/cpnode/ops"
)

// The methods of Gate return these errors, possibly wrapped. Test for them with errors.Is.
var (
	// ErrUnknownPartition means that the partition was never passed to Open or Apply, or was removed.
	ErrUnknownPartition = errors.New("switchover: unknown partition")
	// ErrNotLeaderOrFollower means that this broker cannot serve the request now. The client should refresh its metadata and
	// retry.
	ErrNotLeaderOrFollower = errors.New("switchover: not leader or follower")
	// ErrOffline means that this broker does not serve the partition. The returned error gives the reason, and also matches
	// ErrNotLeaderOrFollower.
	ErrOffline = errors.New("switchover: partition is offline")
	// ErrFencedLeaderEpoch means that the caller's leader epoch is not the partition's current one.
	ErrFencedLeaderEpoch = errors.New("switchover: leader epoch is not the current one")
	// ErrOffsetOutOfRange means that the offset is below the log start offset or above the log end offset.
	ErrOffsetOutOfRange = errors.New("switchover: offset out of range")
	// ErrClosed means that the gate was closed.
	ErrClosed = errors.New("switchover: closed")
	// ErrNotAboveSeal means that records are on the wrong side of the seal: consolidated records below it, or classic
	// records at or above it.
	ErrNotAboveSeal = errors.New("switchover: records are on the wrong side of the seal")
)

// offlineError says why a partition is offline. It matches both ErrOffline and ErrNotLeaderOrFollower.
type offlineError struct {
	ref    ops.LogRef
	reason string
}

func (e *offlineError) Error() string {
	return fmt.Sprintf("switchover: partition %s-%d is offline: %s", e.ref.TopicID, e.ref.Partition, e.reason)
}

func (e *offlineError) Is(target error) bool {
	return target == ErrOffline || target == ErrNotLeaderOrFollower
}

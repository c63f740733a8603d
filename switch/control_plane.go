package switchover

import (
	"context"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// ControlPlane holds the control plane operations that the gate calls. Both *api.Embedded and *api.Client implement it.
type ControlPlane interface {
	CommitSeal(context.Context, *ops.CommitSealRequest, ...api.Option) (*ops.CommitSealResponse, error)
	CommitPrefixInRemoteStorage(
		context.Context, *ops.CommitPrefixInRemoteStorageRequest, ...api.Option,
	) (*ops.CommitPrefixInRemoteStorageResponse, error)
	AlterPartition(context.Context, *ops.AlterPartitionRequest, ...api.Option) (*ops.AlterPartitionResponse, error)
}

var (
	_ ControlPlane = (*api.Embedded)(nil)
	_ ControlPlane = (*api.Client)(nil)
)

// Brokers provides the control plane's view of the brokers. The gate calls it with locks held, so it must respond from
// memory and must not call the gate.
type Brokers interface {
	// Epoch returns a broker's current epoch, and whether the broker is registered and not fenced.
	Epoch(broker int32) (epoch int64, alive bool)
}

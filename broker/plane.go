package broker

import (
	"cmp"
	"context"
	"iter"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/ops"
)

// ControlPlane is what a broker needs of the control plane.
type ControlPlane interface {
	CommitFile(context.Context, *ops.CommitFileRequest, ...api.Option) (*ops.CommitFileResponse, error)
	FindBatches(context.Context, *ops.FindBatchesRequest, ...api.Option) (*ops.FindBatchesResponse, error)
	ListOffsets(context.Context, *ops.ListOffsetsRequest, ...api.Option) (*ops.ListOffsetsResponse, error)
	ListTopics(context.Context, *ops.ListTopicsRequest, ...api.Option) (*ops.ListTopicsResponse, error)
	DescribeTopic(context.Context, *ops.DescribeTopicRequest, ...api.Option) (*ops.DescribeTopicResponse, error)
	CreateTopics(context.Context, *ops.CreateTopicsRequest, ...api.Option) (*ops.CreateTopicsResponse, error)
	DeleteTopics(context.Context, *ops.DeleteTopicsRequest, ...api.Option) (*ops.DeleteTopicsResponse, error)
	DeleteRecords(context.Context, *ops.DeleteRecordsRequest, ...api.Option) (*ops.DeleteRecordsResponse, error)
	GetLogInfo(context.Context, *ops.GetLogInfoRequest, ...api.Option) (*ops.GetLogInfoResponse, error)
	GetProducerState(context.Context, *ops.GetProducerStateRequest, ...api.Option) (*ops.GetProducerStateResponse, error)
	RegisterNodeBroker(context.Context, *ops.RegisterNodeBrokerRequest, ...api.Option) (*ops.RegisterNodeBrokerResponse, error)
	BrokerHeartbeat(context.Context, *ops.BrokerHeartbeatRequest, ...api.Option) (*ops.BrokerHeartbeatResponse, error)
	FenceBroker(context.Context, *ops.FenceBrokerRequest, ...api.Option) (*ops.FenceBrokerResponse, error)
	ClaimGroups(context.Context, *ops.ClaimGroupsRequest, ...api.Option) (*ops.ClaimGroupsResponse, error)
	group.Plane
	Watch(ctx context.Context, from uint64) iter.Seq2[ops.WatchEvent, error]
	// Moved is closed when this node's state has changed.
	Moved() <-chan struct{}
}

var _ ControlPlane = (*api.Embedded)(nil)

// A broker without disks does all that a node's broker does.
var _ interface {
	ControlPlane
	InlinePlane
	TransactionPlane
	Accounts
	Trash
	quorumPlane
	read.LogFollower
	LeaderEpoch() int32
	ReadOnly() error
} = (*api.Remote)(nil)

// InlinePlane is a ControlPlane through which a broker can write and read records that lie in the state.
// With any other it writes objects only, and reads inline records once they are gathered.
type InlinePlane interface {
	FeatureLevel() uint64
	Settings() ops.Settings
	IsSafeToDeleteFile(context.Context, *ops.IsSafeToDeleteFileRequest, ...api.Option) (*ops.IsSafeToDeleteFileResponse, error)
}

var _ InlinePlane = (*api.Embedded)(nil)

// readsInline reports whether every node understands requests for inline records.
func (b *Broker) readsInline() bool {
	plane, ok := b.plane.(InlinePlane)
	return ok && plane.FeatureLevel() >= ops.InlineLevel
}

// planeLimits are what the control plane accepts in one request.
func (b *Broker) planeLimits() ops.Limits {
	if plane, ok := b.plane.(interface{ Settings() ops.Settings }); ok {
		return cmp.Or(plane.Settings().Limits, ops.DefaultLimits())
	}
	return ops.DefaultLimits()
}

// topicDefaults are the configs that a new topic gets, if the leader is configured like this broker's node.
func (b *Broker) topicDefaults() map[string]string {
	if plane, ok := b.plane.(interface{ Settings() ops.Settings }); ok && b.featureLevel() >= ops.TopicDefaultsLevel {
		return plane.Settings().NewTopics.Config()
	}
	return nil
}

// featureLevel is the cluster's; 0 if the control plane does not tell.
func (b *Broker) featureLevel() uint64 {
	if plane, ok := b.plane.(interface{ FeatureLevel() uint64 }); ok {
		return plane.FeatureLevel()
	}
	return 0
}

// leaderEpoch is the current epoch of all partitions. Only a restore or a recovery raises it: a change of leader moves
// no records.
func (b *Broker) leaderEpoch() int32 {
	if plane, ok := b.plane.(interface{ LeaderEpoch() int32 }); ok {
		return plane.LeaderEpoch()
	}
	return 0
}

// readOnly is why the cluster accepts no records, or nil.
func (b *Broker) readOnly() error {
	if plane, ok := b.plane.(interface{ ReadOnly() error }); ok {
		return plane.ReadOnly()
	}
	return nil
}

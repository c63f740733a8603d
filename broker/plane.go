package broker

import (
	"cmp"
	"context"
	"iter"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/ops"
)

// ControlPlane is the least that a broker needs of the control plane. Transactions, quotas, access control and more take
// further methods, and New logs a warning for those that are missing. To wrap a plane, embed *api.Embedded or *api.Remote,
// which have them all, and not this interface.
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

// fullPlane is all that a broker's handlers call. A new call belongs here and in adaptPlane, since the exported
// interfaces cannot gain methods.
type fullPlane interface {
	ControlPlane
	InlinePlane
	TransactionPlane
	QuotaPlane
	Accounts
	Trash
	quorumPlane
	groupConfigPlane
	migrationPlane
	sharePlane
	LeaderEpoch() int32
	ReadOnly() error
}

// A broker without disks does all that a node's broker does.
var _, _ fullPlane = (*api.Embedded)(nil), (*api.Remote)(nil)

// InlinePlane is a ControlPlane through which a broker can write and read inline records, which are stored in the state. With
// any other it writes objects only, and reads inline records once they are flushed to an object.
type InlinePlane interface {
	FeatureLevel() uint64
	Settings() ops.Settings
	IsSafeToDeleteFile(context.Context, *ops.IsSafeToDeleteFileRequest, ...api.Option) (*ops.IsSafeToDeleteFileResponse, error)
}

// migrationPlane is what a broker needs to copy topics from another cluster, and to forward their writes.
type migrationPlane interface {
	CommitCopy(context.Context, *ops.CommitCopyRequest, ...api.Option) (*ops.CommitCopyResponse, error)
	CopyOffsets(context.Context, *ops.CopyOffsetsRequest, ...api.Option) (*ops.CopyOffsetsResponse, error)
	UpdateMigration(context.Context, *ops.UpdateMigrationRequest, ...api.Option) (*ops.UpdateMigrationResponse, error)
	FindTopics(context.Context, *ops.FindTopicsRequest, ...api.Option) (*ops.FindTopicsResponse, error)
}

// readsInline reports whether every node understands requests for inline records.
func (b *Broker) readsInline() bool { return b.planeHas.inline && b.featureLevel() >= ops.InlineLevel }

// inlinePlane is nil if the broker writes objects only.
func (b *Broker) inlinePlane() InlinePlane {
	if !b.planeHas.inline {
		return nil
	}
	return b.plane
}

// planeLimits are what the control plane accepts in one request.
func (b *Broker) planeLimits() ops.Limits {
	return cmp.Or(b.plane.Settings().Limits, ops.DefaultLimits())
}

// topicDefaults are the configs that a new topic gets, if the leader is configured like this broker's node.
func (b *Broker) topicDefaults() map[string]string {
	if b.featureLevel() < ops.TopicDefaultsLevel {
		return nil
	}
	return b.plane.Settings().NewTopics.Config()
}

// featureLevel is the cluster's; 0 if the control plane does not tell.
func (b *Broker) featureLevel() uint64 { return b.plane.FeatureLevel() }

// leaderEpoch is the current epoch of all partitions. Only a restore or a recovery raises it: a change of leader moves
// no records.
func (b *Broker) leaderEpoch() int32 { return b.plane.LeaderEpoch() }

// readOnly is why the cluster accepts no records, or nil.
func (b *Broker) readOnly() error { return b.plane.ReadOnly() }

// readsTransactions reports whether every node understands requests for last stable offsets.
func (b *Broker) readsTransactions() bool { return b.featureLevel() >= ops.TransactionsLevel }

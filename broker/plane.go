package broker

import (
	"context"
	"iter"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/read"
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

// Accounts is the optional part of a ControlPlane through which Kafka's tools change users and ACLs.
type Accounts interface {
	Guarded
	ListUsers(context.Context, *ops.ListUsersRequest, ...api.Option) (*ops.ListUsersResponse, error)
	PutUser(context.Context, *ops.PutUserRequest, ...api.Option) (*ops.PutUserResponse, error)
	DescribeAcls(context.Context, *ops.DescribeAclsRequest, ...api.Option) (*ops.DescribeAclsResponse, error)
	CreateAcls(context.Context, *ops.CreateAclsRequest, ...api.Option) (*ops.CreateAclsResponse, error)
	DeleteAcls(context.Context, *ops.DeleteAclsRequest, ...api.Option) (*ops.DeleteAclsResponse, error)
}

// Guarded is the optional part of a ControlPlane for authentication and authorization. Without it every client may do everything.
type Guarded interface{ Guard() *access.Guard }

// QuotaPlane is the optional part of a ControlPlane that stores client quotas.
type QuotaPlane interface {
	AlterQuota(context.Context, *ops.AlterQuotaRequest, ...api.Option) (*ops.AlterQuotaResponse, error)
	ListQuotas(context.Context, *ops.ListQuotasRequest, ...api.Option) (*ops.ListQuotasResponse, error)
	// QuotaVersion is that of ListQuotas, without a call to a node.
	QuotaVersion() int64
}

// TransactionPlane is a ControlPlane that supports transactions. With any other, a broker refuses them.
type TransactionPlane interface {
	FeatureLevel() uint64
	InitProducer(context.Context, *ops.InitProducerRequest, ...api.Option) (*ops.InitProducerResponse, error)
	AddToTransaction(context.Context, *ops.AddToTransactionRequest, ...api.Option) (*ops.AddToTransactionResponse, error)
	EndTransaction(context.Context, *ops.EndTransactionRequest, ...api.Option) (*ops.EndTransactionResponse, error)
	DescribeTransactions(context.Context, *ops.DescribeTransactionsRequest, ...api.Option) (*ops.DescribeTransactionsResponse, error)
	ListTransactions(context.Context, *ops.ListTransactionsRequest, ...api.Option) (*ops.ListTransactionsResponse, error)
}

// Trash is the optional part of a ControlPlane with which deleted topics can be undeleted.
type Trash interface {
	TrashTopics(context.Context, *ops.TrashTopicsRequest, ...api.Option) (*ops.TrashTopicsResponse, error)
}

// quorumPlane is the optional part of a ControlPlane that shows its Raft group to Kafka's tools.
type quorumPlane interface {
	ClusterStatus(context.Context, *api.ClusterStatusRequest, ...api.Option) (*api.ClusterStatusResponse, error)
}

// groupConfigPlane is a ControlPlane that keeps the configs of groups.
type groupConfigPlane interface {
	ListGroupConfigs(context.Context, *ops.ListGroupConfigsRequest, ...api.Option) (*ops.ListGroupConfigsResponse, error)
	PutGroupConfig(context.Context, *ops.PutGroupConfigRequest, ...api.Option) (*ops.PutGroupConfigResponse, error)
}

// sharePlane is what a broker needs to serve share groups (KIP-932).
type sharePlane interface {
	ClaimSharePartitions(context.Context, *ops.ClaimSharePartitionsRequest, ...api.Option) (*ops.ClaimSharePartitionsResponse, error)
	PutSharePartitions(context.Context, *ops.PutSharePartitionsRequest, ...api.Option) (*ops.PutSharePartitionsResponse, error)
	GetSharePartitions(context.Context, *ops.GetSharePartitionsRequest, ...api.Option) (*ops.GetSharePartitionsResponse, error)
	ListSharePartitions(context.Context, *ops.ListSharePartitionsRequest, ...api.Option) (*ops.ListSharePartitionsResponse, error)
	AlterSharePartitions(context.Context, *ops.AlterSharePartitionsRequest, ...api.Option) (*ops.AlterSharePartitionsResponse, error)
	cluster.ShareClientsPlane
}

// planeFeatures tells which optional parts the caller's ControlPlane has. A part that is false here has no fallback:
// a handler checks it, and rejects the request instead of calling the plane.
type planeFeatures struct {
	transactions, quotas, accounts, quorum, groupConfigs, inline, migration, shares bool

	// A plane on a node has the state at hand and reports changes of all logs.
	logWatcher read.LogWatcher
	// A stateless plane reports changes of the logs that it is asked for, and topics are looked up on demand.
	stateless   bool
	logFollower read.LogFollower
	topicFinder cluster.TopicFinder
}
